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

// KB is the state of one knowledge base name: the fold of its events. It is an aggregate of parts that own their
// fields and rules. KB itself holds identity and settings, routes events, and has the rules that span parts.
// It is not safe for concurrent use and must not be copied; the documents it hands out are immutable.
type KB struct {
	identity
	Documents   Documents
	Generations Generations
	Connectors  Connectors
	Access      Access
	Folders     Folders
	Versions    Versions
	Evaluation  Evaluation
	Tables      Tables
	Verified    VerifiedAnswers

	name          string
	descr         string
	config        settings.Config
	configVersion int64  // rises with each Updated
	workspace     string // "": DefaultWorkspace
	labels        map[string]string
	replicas      int
	idle          time.Duration // idle time after which it is deleted; 0 means never
	idleFrom      time.Time     // when that was set
	listed        bool          // registered with the tenant
	outdated      bool          // see [KB.Outdated]
	paged         bool          // see [KB.IsPaged]
	erasedArchive bool          // see [KB.ErasedArchive]
	sweptAt       int64         // see [KB.WasSwept]
	created       time.Time
	updated       time.Time
	changed       time.Time // last change to a document
	initialLoad   InitialLoad
	importing     string   // hash of the archive, until its import is complete
	erasure       *Erasure // deletion of the whole knowledge base
}

// identity is what the parts of a [KB] know about it.
type identity struct {
	id       string
	uid      string // of this incarnation
	phase    Phase
	revision int64 // sequence number of the last applied event
	firstSeq int64 // of the event that created this incarnation
}

// New returns the empty state of a knowledge base name.
func New(id string) *KB {
	k := &KB{identity: identity{id: id}}
	k.ResetTo(0)
	return k
}

// Document returns a document in any state, whoever is reading, or nil. See also [KB.Find].
func (k *KB) Document(id string) *Document { return k.Documents.get(id) }

// ID is the name within the tenant.
func (k *identity) ID() string { return k.id }

// UID is unique over time: a recreated knowledge base has another.
func (k *KB) UID() string { return k.uid }

// Phase returns the lifecycle state.
func (k *identity) Phase() Phase { return k.phase }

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
func (k *KB) Model() string { return k.Generations.state.Serving.Model }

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
func (k *identity) Revision() int64 { return k.revision }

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

// Etag changes with every change of name, description or settings.
func (k *KB) Etag() string { return fmt.Sprintf("%s-%d", k.uid, k.configVersion) }

// CreatedSeq is the sequence number of a document's creation, also if it was deleted a
// short time ago; 0 when it is not known.
func (k *KB) CreatedSeq(id string) int64 {
	if d := k.Document(id); d != nil && !k.Access.Hides(d) {
		return d.CreatedSeq
	}
	for _, g := range slices.Backward(k.Documents.tombstones) {
		if g.id == id && k.Access.HistoryFilter()(id, g.seq) {
			return g.seq
		}
	}
	return 0
}

// Apply folds one event into the state. An error means that the journal and
// this release disagree; the grain must not go on.
func (k *KB) Apply(seq int64, at time.Time, e Event) error {
	return k.ApplyToMany(seq, at, e, new(BulkChange))
}

// BulkChange is the input and output of an event that [AffectsManyDocuments].
type BulkChange struct {
	Prepared *PreparedSwitch // see [KB.PrepareSwitch]; may be nil

	Garbage    []Garbage // in parts, so that it need not be copied
	FreedBytes int64     // of [KB.StoredBytes]
}

// ApplyToMany is [KB.Apply], and reports what an event that [AffectsManyDocuments] leaves behind.
func (k *KB) ApplyToMany(seq int64, at time.Time, e Event, bulk *BulkChange) error {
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
		k.ResetTo(k.revision)
		k.phase, k.uid, k.firstSeq, k.erasure = PhaseDeleted, uid, first, erasure
	case *VersionsExpired:
		k.applyVersionsExpired(at, bulk)
	case *AccessRuleSet:
		k.Access.applyNamedRule(seq, e.Rule.id(), e.Rule)
	case *AccessRuleDeleted:
		k.Access.applyNamedRule(seq, e.ID, nil)
	case *FolderRuleSet:
		k.Folders.applyRules(seq, FolderRule(*e))
		k.Verified.bindAllSources()
	case *FolderRulesFollowed:
		k.Folders.applyRules(seq, e.Rules...)
		k.Verified.bindAllSources()
	case *FeedbackGiven, *FeedbackErased, *FeedbackReviewed, *TestQuestionsChanged, *TestRunRecorded:
		k.Evaluation.apply(seq, at, e)
	case *TableRead:
		k.applyTableRead(e)
	case *TableDeclared:
		k.Tables.apply(TableDeclaration(*e))
	case *ConnectorSet, *ConnectorRemoved, *ConnectorRunBegun, *ConnectorRunEnded:
		k.Connectors.apply(at, e)
	case *GenerationBegun,
		*GenerationPaused,
		*GenerationResumed,
		*GenerationPromoted,
		*GenerationRolledBack,
		*GenerationEnded,
		*StraysCollected,
		*VectorsRecorded,
		*VectorsCollected:
		var s generationSwitch
		if s, err = k.Generations.apply(at, e); s.kind != switchNone {
			bulk.Garbage = k.applySwitch(s, bulk.Prepared)
		}
	default:
		k.changed = at
		err = k.applyDocument(seq, at, e)
	}
	if err != nil {
		return fmt.Errorf("kb: apply event %d (%s): %w", seq, e.Type(), err)
	}
	k.Verified.followSources()
	k.trackInitialLoad(at)
	k.Evaluation.countRemarks(e)
	k.revision = seq
	return nil
}

func (k *KB) applyCreated(seq int64, e *Created, at time.Time) error {
	if k.phase == PhaseActive || k.phase == PhaseDeleting {
		return fmt.Errorf("created in phase %d", k.phase)
	}
	k.ResetTo(k.revision)
	k.phase, k.uid, k.name, k.descr = PhaseActive, e.UID, e.DisplayName, e.Description
	k.config, k.configVersion, k.created, k.updated = e.Config, 1, at, at
	k.Documents.retention = e.Retention
	k.firstSeq = seq
	k.importing = e.Importing
	k.Generations.state = firstGeneration(e.Model, e.Vectors)
	k.Versions.retention = versionRetention{For: e.KeepVersions, Oldest: seq}
	k.labels = cloneOrNil(e.Labels)
	k.replicas = e.Replicas
	k.setIdle(e.Idle, at)
	return nil
}

func (k *KB) applyUpdated(e *Updated, at time.Time) {
	k.name, k.descr, k.config, k.configVersion, k.updated = e.DisplayName, e.Description, e.Config, e.ConfigVersion, at
	k.Versions.retention.For = e.KeepVersions
	k.labels = cloneOrNil(e.Labels)
	k.replicas = e.Replicas
	k.setIdle(e.Idle, at)
	if e.Model != "" {
		k.Generations.state.Serving.Model = e.Model
	}
	k.Documents.setRetention(e.Retention)
}

// Replicas returns how many nodes besides the owner should keep the index.
func (k *KB) Replicas() int { return k.replicas }

// ResetTo makes this the state of an erased name: nothing but its revision.
func (k *KB) ResetTo(revision int64) {
	owner, docs := &k.identity, &k.Documents
	*k = KB{
		identity:    identity{id: k.id, revision: revision},
		Documents:   Documents{owner: owner, table: table{custom: docs.table.custom}},
		Generations: Generations{owner: owner, docs: docs},
		Connectors:  Connectors{owner: owner, docs: docs},
		Access:      Access{owner: owner, docs: docs, connectors: &k.Connectors},
		Folders:     Folders{docs: docs, access: &k.Access, writer: k},
		Verified:    VerifiedAnswers{docs: docs, access: &k.Access, writer: k},
		Versions:    Versions{owner: owner},
		Evaluation:  Evaluation{owner: owner, access: &k.Access},
	}
}

// RestoreMarker is [Created.Importing] of a knowledge base that is being restored from a backup.
const RestoreMarker = "backup"

// Restoring reports whether the journal ends within a restore from a backup.
func (k *KB) Restoring() bool { return k.Importing() && k.importing == RestoreMarker }

// FirstRevision returns the revision that created this incarnation.
func (k *KB) FirstRevision() int64 { return max(1, k.firstSeq) }

// StoredBytes is what the knowledge base takes of its tenant's storage.
func (k *KB) StoredBytes() int64 { return k.Documents.bytes + k.Versions.bytes }
