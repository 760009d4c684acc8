package kb

import (
	"fmt"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/settings"
)

// Phase is the lifecycle state of a knowledge base.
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
	config        settings.Config
	configVersion int64  // rises with each Updated
	workspace     string // "": DefaultWorkspace
	labels        map[string]string
	idle          time.Duration // idle time after which it is deleted; 0 means never
	idleFrom      time.Time     // when that was set
	retention     Retention
	listed        bool  // registered with the tenant
	revision      int64 // sequence number of the last applied event
	created       time.Time
	updated       time.Time
	changed       time.Time // last change to a document

	docs     []*Document // by creation
	lookup   *lookup     // nil while there are few documents
	counts   [StateDeleting + 1]int32
	needs    [PendingVectors + 1]int32 // documents per pending stage; the first entry is not maintained
	bytes    int64                     // total source size of the newest versions, excluding tenant files
	chunks   int64                     // sum of live chunks
	retrying int32                     // documents waiting for a retry

	fileBytes  int64             // total size of the tenant files that documents use
	batches    map[string]*batch // nil until a batch is added
	members    map[string]int32  // number of members by archive; nil while there are none
	tombstones []tombstone       // recently deleted documents, for pagination; not in snapshots

	versions       versionRetention
	formerVersions int64 // retained previous versions
	formerBytes    int64 // total size of their sources

	initialLoad InitialLoad
	feedback    []FeedbackMark // by seq
	tests       *testSet       // nil until there is a question
	remarks     int64          // events since ContentRevision

	generations generations
	importing   string       // hash of the archive, until its import is complete
	firstSeq    int64        // of the event that created this incarnation
	erasure     *Erasure     // deletion of the whole knowledge base
	expiring    expiries     // documents by expiry time
	sites       []*Site      // by id
	access      *accessState // nil until there is an access rule
	viewer      *viewer      // nil outside of [KB.As]
}

// New returns the empty state of a knowledge base name.
func New(id string) *KB { return &KB{id: id} }

// ID is the name within the tenant.
func (k *KB) ID() string { return k.id }

// UID is unique over time: a recreated knowledge base has another.
func (k *KB) UID() string { return k.uid }

// Phase returns the lifecycle state.
func (k *KB) Phase() Phase { return k.phase }

// DisplayName returns the human-readable name.
func (k *KB) DisplayName() string { return k.name }

// Description returns the user's description.
func (k *KB) Description() string { return k.descr }

// Labels returns the user's labels. The caller must not modify the result.
func (k *KB) Labels() map[string]string { return k.labels }

// Config is the knowledge base's own layer of settings.
func (k *KB) Config() settings.Config { return k.config }

// ConfigVersion rises with each change of name, description or settings; 1 at creation.
func (k *KB) ConfigVersion() int64 { return k.configVersion }

// Workspace is the group the knowledge base is in.
func (k *KB) Workspace() string { return WorkspaceOr(k.workspace) }

// Model is the embedding model of the generation that serves, "" if it is that of the first release.
func (k *KB) Model() string { return k.generations.Serving.Model }

// Importing reports whether an archive is still being read into it.
func (k *KB) Importing() bool { return k.importing != "" && k.phase == PhaseActive }

// EndImport decides that the archive import is complete.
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

// Listed reports whether the tenant's entry for the knowledge base is known to be up to date.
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

// SourceBytes returns the total source size of the newest versions, excluding tenant files.
func (k *KB) SourceBytes() int64 { return k.bytes }

// FileBytes returns the total source size of the documents created from tenant files.
func (k *KB) FileBytes() int64 { return k.fileBytes }

// Chunks counts the chunks searches see.
func (k *KB) Chunks() int64 { return k.chunks }

// Len counts documents, those being deleted included.
func (k *KB) Len() int { return len(k.docs) }

// Count counts documents in a state.
func (k *KB) Count(s DocumentState) int { return int(k.counts[s]) }

// Etag changes with every change of name, description or settings.
func (k *KB) Etag() string { return fmt.Sprintf("%s-%d", k.uid, k.configVersion) }

// Pending counts the documents that are queued or being processed.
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
	for _, d := range k.docs[k.indexAtSeq(seq+1):] {
		if !yield(d) {
			return
		}
	}
}

// Before visits the documents created before a sequence number, the newest first, until
// yield says stop.
func (k *KB) Before(seq int64, yield func(*Document) bool) {
	for _, d := range slices.Backward(k.docs[:k.indexAtSeq(seq)]) {
		if !yield(d) {
			return
		}
	}
}

// tombstone keeps the list position of a deleted document.
type tombstone struct {
	id  string
	seq int64 // of its creation
}

// maxTombstones is the number of deleted entries whose list position is kept.
const maxTombstones = 1000

// CreatedSeq is the sequence number of a document's creation, also if it was deleted a
// short time ago; 0 when it is not known.
func (k *KB) CreatedSeq(id string) int64 {
	if d := k.Document(id); d != nil && !k.Hides(d) {
		return d.CreatedSeq
	}
	for _, g := range slices.Backward(k.tombstones) {
		if g.id == id && k.HistoryFilter()(id, g.seq) {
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
		k.listed = k.listed && k.name == e.DisplayName // otherwise the tenant's entry has the old name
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
	case *AccessRuleSet:
		k.applyNamedRule(seq, e.Rule.id(), e.Rule)
	case *AccessRuleDeleted:
		k.applyNamedRule(seq, e.ID, nil)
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
	k.trackInitialLoad(at)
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
	k.versions = versionRetention{For: e.KeepVersions, Oldest: seq}
	k.labels = cloneOrNil(e.Labels)
	k.setIdle(e.Idle, at)
	return nil
}

func (k *KB) applyUpdated(e *Updated, at time.Time) {
	k.name, k.descr, k.config, k.configVersion, k.updated = e.DisplayName, e.Description, e.Config, e.ConfigVersion, at
	k.versions.For = e.KeepVersions
	k.labels = cloneOrNil(e.Labels)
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

// RestoreMarker is [Created.Importing] of a knowledge base that is being restored from a backup.
const RestoreMarker = "backup"

// Restoring reports whether the journal ends within a restore from a backup.
func (k *KB) Restoring() bool { return k.Importing() && k.importing == RestoreMarker }
