package kb

import (
	"fmt"
	"slices"
	"time"
)

// Phase is where a knowledge base stands.
type Phase uint8

// The phases. A name whose knowledge base was deleted is PhaseNone again.
const (
	PhaseNone Phase = iota
	PhaseActive
	PhaseDeleting
	PhaseDeleted // erased, but its journal is not yet
)

// KB is the state of one knowledge base name: the fold of its events. It is
// not safe for concurrent use; the documents it hands out are immutable.
type KB struct {
	id            string
	phase         Phase
	uid           string
	name          string
	descr         string
	config        Config
	configVersion int64  // rises with each Updated
	workspace     string // "": DefaultWorkspace
	labels        map[string]string
	idle          time.Duration // it ends after so long without use; 0: never
	idleFrom      time.Time     // when that was set
	retention     Retention
	listed        bool  // registered with the tenant
	revision      int64 // sequence number of the last applied event
	created       time.Time
	updated       time.Time
	changed       time.Time // of documents

	docs   []*Document // by creation
	lookup *lookup     // nil while they are few
	counts [StateDeleting + 1]int32
	needs  [NeedVectors + 1]int32 // documents by what they lack; the first is not kept
	bytes  int64                  // sum of the newest versions' source sizes, but for those of the tenant's files
	chunks int64                  // sum of live chunks
	again  int32                  // documents that wait for their next try

	fileBytes int64             // sum of the sizes of files that documents are made of
	batches   map[string]*batch // nil when nothing was added in one
	gone      []goneDocument    // that were deleted last; a help for lists, and in no snapshot

	keeping        keeping
	formerVersions int64 // that documents keep
	formerBytes    int64 // of their sources

	filling  Filling
	feedback []FeedbackMark // by seq
	tests    *testSet       // nil until there is a question
	remarks  int64          // events since ContentRevision

	generations generations
	importing   string   // hash of the archive it is made of, until all of it is in
	firstSeq    int64    // of the event that created this incarnation
	erasure     *Erasure // the deletion of the whole
	expiring    expiries // documents by the end of their time
	sites       []*Site  // by id
}

// New makes the state of a knowledge base name nothing is known of.
func New(id string) *KB { return &KB{id: id} }

// ID is the name within the tenant.
func (k *KB) ID() string { return k.id }

// UID is unique over time: a recreated knowledge base has another.
func (k *KB) UID() string { return k.uid }

// Phase is where the knowledge base stands.
func (k *KB) Phase() Phase { return k.phase }

// DisplayName is for people.
func (k *KB) DisplayName() string { return k.name }

// Description is for people.
func (k *KB) Description() string { return k.descr }

// Labels are what people noted of it. They are read only.
func (k *KB) Labels() map[string]string { return k.labels }

// Config is the knowledge base's own layer of settings.
func (k *KB) Config() Config { return k.config }

// ConfigVersion rises with each change of name, description or settings; 1 at creation.
func (k *KB) ConfigVersion() int64 { return k.configVersion }

// Workspace is the group the knowledge base is in.
func (k *KB) Workspace() string { return WorkspaceOr(k.workspace) }

// Model is the embedding model of the generation that serves, "" if it is that of the first release.
func (k *KB) Model() string { return k.generations.Serving.Model }

// Importing reports whether an archive is still being read into it.
func (k *KB) Importing() bool { return k.importing != "" && k.phase == PhaseActive }

// EndImport decides that all of the archive is in.
func (k *KB) EndImport(uid string) ([]Event, error) {
	if err := k.Exists(); err != nil {
		return nil, err
	}
	switch {
	case k.uid != uid:
		return nil, k.NoKnowledgeBase()
	case k.importing == "":
		return nil, nil
	}
	return []Event{&Imported{}}, nil
}

// Listed reports whether the tenant is known to list it as it is.
func (k *KB) Listed() bool { return k.listed }

// Revision is the sequence number of the last applied event.
func (k *KB) Revision() int64 { return k.revision }

// CreatedAt is when this incarnation was created.
func (k *KB) CreatedAt() time.Time { return k.created }

// UpdatedAt is when name, description or settings last changed.
func (k *KB) UpdatedAt() time.Time { return k.updated }

// ChangedAt is the time of the last change of the knowledge base or of one of its documents.
func (k *KB) ChangedAt() time.Time {
	if k.changed.After(k.updated) {
		return k.changed
	}
	return k.updated
}

// SourceBytes is the sum of the newest versions' source sizes, but for files of the tenant.
func (k *KB) SourceBytes() int64 { return k.bytes }

// FileBytes is the same of documents that are made of files of the tenant.
func (k *KB) FileBytes() int64 { return k.fileBytes }

// Chunks counts the chunks searches see.
func (k *KB) Chunks() int64 { return k.chunks }

// Len counts documents, those being deleted included.
func (k *KB) Len() int { return len(k.docs) }

// Count counts documents in a state.
func (k *KB) Count(s DocumentState) int { return int(k.counts[s]) }

// Etag changes with every change of name, description or settings.
func (k *KB) Etag() string { return fmt.Sprintf("%s-%d", k.uid, k.configVersion) }

// Pending counts documents that are owed work.
func (k *KB) Pending() int {
	n := 0
	for s := StateQueued; s <= StateIndexing; s++ {
		n += int(k.counts[s])
	}
	return n
}

// All visits every document in order of creation until yield says stop.
func (k *KB) All(yield func(*Document) bool) {
	for _, d := range k.docs {
		if d != nil && !yield(d) { // nil: deleted meanwhile
			return
		}
	}
}

// After visits the documents created after a sequence number, in order, until
// yield says stop.
func (k *KB) After(seq int64, yield func(*Document) bool) {
	for _, d := range k.docs[k.place(seq+1):] {
		if !yield(d) {
			return
		}
	}
}

// Before visits the documents created before a sequence number, the newest first, until
// yield says stop.
func (k *KB) Before(seq int64, yield func(*Document) bool) {
	for _, d := range slices.Backward(k.docs[:k.place(seq)]) {
		if !yield(d) {
			return
		}
	}
}

// goneDocument is a document that was deleted.
type goneDocument struct {
	id  string
	seq int64 // of its creation
}

// maxGone is of how many deleted documents lists know the place.
const maxGone = 1000

// CreatedSeq is the sequence number of a document's creation, also if it was deleted a
// short time ago; 0 when it is not known.
func (k *KB) CreatedSeq(id string) int64 {
	if d := k.Document(id); d != nil {
		return d.CreatedSeq
	}
	for _, g := range slices.Backward(k.gone) {
		if g.id == id {
			return g.seq
		}
	}
	return 0
}

// Apply folds one event into the state. An error means that the journal and
// this release disagree; the grain must not go on.
func (k *KB) Apply(seq int64, at time.Time, e Event) error {
	if seq != k.revision+1 {
		return fmt.Errorf("kb: event %d (%s) after revision %d: the journal has a gap", seq, e.Type(), k.revision)
	}
	var err error
	switch e := e.(type) {
	case *Created:
		err = k.applyCreated(seq, e, at)
	case *Registered:
		k.listed = true
	case *Imported:
		k.importing = ""
	case *Updated:
		k.listed = k.listed && k.name == e.DisplayName // else the tenant lists it under the former name
		k.applyUpdated(e, at)
	case *Placed:
		k.listed = k.listed && k.Workspace() == e.Workspace
		k.workspace, k.updated = e.Workspace, at
	case *DeleteRequested:
		k.phase, k.erasure = PhaseDeleting, &Erasure{By: e.By, At: at, Seq: seq, Expired: e.Expired}
	case *Erasing:
		err = k.applyErasing(e)
	case *Deleted:
		uid, first, erasure := k.uid, k.firstSeq, k.erasure
		k.clear()
		k.phase, k.uid, k.firstSeq, k.erasure = PhaseDeleted, uid, first, erasure
	case *VersionsExpired:
		k.applyVersionsExpired(at)
	case *FeedbackGiven:
		k.applyFeedback(seq, e)
	case *TestQuestionsChanged:
		k.tests = k.testSet().changed(e)
	case *TestRunRecorded:
		k.tests = k.testSet().withRun(TestRunMark{e.TestRun, seq, at})
	case *SiteSet, *SiteRemoved, *SiteRunBegun, *SiteRunEnded:
		k.applySite(at, e)
	default:
		var mine bool
		if mine, err = k.applyGeneration(at, e); !mine {
			k.changed = at
			err = k.applyDocument(seq, at, e)
		}
	}
	if err != nil {
		return fmt.Errorf("kb: apply event %d (%s): %w", seq, e.Type(), err)
	}
	k.fill(at)
	k.countRemarks(e)
	k.revision = seq
	return nil
}

func (k *KB) applyCreated(seq int64, e *Created, at time.Time) error {
	if k.phase == PhaseActive || k.phase == PhaseDeleting {
		return fmt.Errorf("created in phase %d", k.phase)
	}
	k.clear()
	k.phase, k.uid, k.name, k.descr = PhaseActive, e.UID, e.DisplayName, e.Description
	k.config, k.configVersion, k.created, k.updated = e.Config, 1, at, at
	k.retention, k.firstSeq, k.importing, k.generations = e.Retention, seq, e.Importing, firstGeneration(e.Model, e.Vectors)
	k.keeping = keeping{For: e.KeepVersions, Oldest: seq}
	k.labels = ownMap(e.Labels)
	k.setIdle(e.Idle, at)
	return nil
}

func (k *KB) applyUpdated(e *Updated, at time.Time) {
	k.name, k.descr, k.config, k.configVersion, k.updated = e.DisplayName, e.Description, e.Config, e.ConfigVersion, at
	k.keeping.For = e.KeepVersions
	k.labels = ownMap(e.Labels)
	k.setIdle(e.Idle, at)
	if e.Model != "" {
		k.generations.Serving.Model = e.Model
	}
	if k.retention != e.Retention {
		k.retention = e.Retention
		k.reschedule()
	}
}

// clear forgets everything but the name and the revision.
func (k *KB) clear() {
	*k = KB{id: k.id, revision: k.revision}
}

// Reset forgets everything but the name and the revision.
func (k *KB) Reset() { k.clear() }

// ResetTo makes this the state of an erased name: nothing but its revision.
func (k *KB) ResetTo(revision int64) {
	k.clear()
	k.revision = revision
}
