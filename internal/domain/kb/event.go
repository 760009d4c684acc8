package kb

import (
	"time"

	"granary.dev/granary/internal/domain/settings"
)

// Event is a decided change. Its type name is stored and never changes meaning.
type Event interface{ Type() string }

// Events of a knowledge base.
type (
	// Created opens a new incarnation of a knowledge base.
	Created struct {
		UID         string          `json:"uid"`
		DisplayName string          `json:"display_name,omitempty"`
		Description string          `json:"description,omitempty"`
		Config      settings.Config `json:"config"`
		Retention   Retention       `json:"retention,omitzero"`
		Importing   string          `json:"importing,omitempty"` // hash of the archive being imported
		Model       string          `json:"model,omitempty"`     // initial embedding model; "" in the first release
		Vectors     string          `json:"vectors,omitempty"`   // vector store of the first generation

		Labels map[string]string `json:"labels,omitempty"`
		Idle   time.Duration     `json:"idle,omitempty"` // idle time after which it is deleted

		KeepVersions time.Duration `json:"keep_versions,omitempty"`
		Replicas     int           `json:"replicas,omitempty"`
	}
	// Imported records that the archive import is complete.
	Imported struct{}
	// Registered records that the tenant lists this knowledge base.
	Registered struct{}
	// Updated replaces the descriptive fields and the configuration.
	Updated struct {
		DisplayName   string          `json:"display_name,omitempty"`
		Description   string          `json:"description,omitempty"`
		Config        settings.Config `json:"config"`
		ConfigVersion int64           `json:"config_version"`
		Retention     Retention       `json:"retention,omitzero"`
		Model         string          `json:"model,omitempty"` // new embedding model, without a new generation; "" means unchanged

		Labels map[string]string `json:"labels,omitempty"`
		Idle   time.Duration     `json:"idle,omitempty"`

		KeepVersions time.Duration `json:"keep_versions,omitempty"`
		Replicas     int           `json:"replicas,omitempty"`
	}
	// Placed puts the knowledge base into a workspace; without one it is in [DefaultWorkspace].
	Placed struct {
		Workspace string `json:"workspace"`
	}
	// DeleteRequested starts the deletion. The knowledge base is invisible from this event on.
	DeleteRequested struct {
		By      string `json:"by,omitempty"`      // who asked
		Expired bool   `json:"expired,omitempty"` // deleted automatically after its idle time
	}
	// Deleted records that all bulk data is erased and the name is free.
	Deleted struct {
		Receipt string `json:"receipt,omitempty"` // name of the erasure receipt
	}
)

// Events of a document.
type (
	// DocumentAdded queues a new document or a new version.
	DocumentAdded struct {
		ID          string                   `json:"id"`
		Version     int64                    `json:"version"`
		Name        string                   `json:"name,omitempty"`
		MediaType   string                   `json:"media_type,omitempty"`
		Metadata    map[string]string        `json:"metadata,omitempty"`
		Types       ValueTypes               `json:"types,omitempty"`
		Source      Source                   `json:"source"`
		Origin      string                   `json:"origin,omitempty"`
		OnDuplicate OnDuplicate              `json:"on_duplicate,omitempty"`
		Chunking    *settings.ChunkingConfig `json:"chunking,omitempty"`
		ExpireAt    time.Time                `json:"expire_at,omitzero"` // the document's own expiry
		Date        time.Time                `json:"date,omitzero"`      // see [Document.Date]
		Refetch     bool                     `json:"refetch,omitempty"`  // Source is the previous version's until the fetch finds a change
		Site        string                   `json:"site,omitempty"`     // website whose sync adds it
		Batch       string                   `json:"batch,omitempty"`    // batch that it is added in
		Renewed     bool                     `json:"renewed,omitempty"`  // server-initiated reprocessing of the previous version
		Reread      bool                     `json:"reread,omitempty"`   // see [Reread]
		Trace       *Trace                   `json:"trace,omitempty"`    // trace of the adding call, if sampled
		Access      *AccessRule              `json:"access,omitempty"`   // of a new document; see DocumentAccessChanged for later changes
	}
	// DocumentUpdated replaces a document's description without reprocessing it.
	DocumentUpdated struct {
		ID string `json:"id"`
		Description
		Site string `json:"site,omitempty"` // website whose sync found the page at a new URL
	}
	// DocumentStarted records that a run begins, at the stage its durable work allows.
	DocumentStarted struct {
		ID      string        `json:"id"`
		Version int64         `json:"version"`
		Attempt string        `json:"attempt"`
		Stage   DocumentState `json:"stage"`
	}
	// DocumentFetched records that a URL's bytes are stored.
	DocumentFetched struct {
		ID        string `json:"id"`
		Version   int64  `json:"version"`
		Source    Source `json:"source"`
		MediaType string `json:"media_type,omitempty"`
		Name      string `json:"name,omitempty"`
	}
	// DocumentUnchanged completes a version with the chunks of the one before: its URL returned unchanged content,
	// or it is a [Reread] that has not replaced them.
	DocumentUnchanged struct {
		ID      string `json:"id"`
		Version int64  `json:"version"`
		Source  Source `json:"source"`
		Chunks  int    `json:"chunks"`

		Content *Content       `json:"content,omitempty"` // of a reread that gave the same chunks
		Error   *DocumentError `json:"error,omitempty"`   // of a reread that failed
	}
	// DocumentChunked records that the attempt's chunks are durable. A document's first version is
	// available to keyword search from this event on.
	DocumentChunked struct {
		ID      string  `json:"id"`
		Version int64   `json:"version"`
		Attempt string  `json:"attempt"`
		Chunks  int     `json:"chunks"`
		Model   string  `json:"model"`
		Content Content `json:"content"`
	}
	// DocumentIndexed commits the attempt: READY, or READY_EMPTY without chunks.
	DocumentIndexed struct {
		ID      string  `json:"id"`
		Version int64   `json:"version"`
		Attempt string  `json:"attempt"`
		Chunks  int     `json:"chunks"`
		Model   string  `json:"model"`
		Vectors string  `json:"vectors,omitempty"` // external vector store; "" if stored with the chunks
		Content Content `json:"content"`
		Changed bool    `json:"changed,omitempty"` // see [Reread.Changed]
	}
	// DocumentPaused records that a run stopped gracefully, because its owner is stopping or
	// another document has priority. A later run resumes it.
	DocumentPaused struct {
		ID      string `json:"id"`
		Version int64  `json:"version"`
	}
	// DocumentRetried records that a run failed and another is planned.
	DocumentRetried struct {
		ID      string        `json:"id"`
		Version int64         `json:"version"`
		Error   DocumentError `json:"error"`
		RetryAt time.Time     `json:"retry_at"`
		// Progressed means that the run committed some work before it failed, which resets the
		// failure count.
		Progressed bool `json:"progressed,omitempty"`
	}
	// DocumentFailed ends a version without success.
	DocumentFailed struct {
		ID      string        `json:"id"`
		Version int64         `json:"version"`
		Error   DocumentError `json:"error"`
	}
	// DocumentCancelled ends a version by request.
	DocumentCancelled struct {
		ID      string `json:"id"`
		Version int64  `json:"version"`
	}
	// DocumentDeleteRequested starts the deletion. The document is invisible from this event on.
	DocumentDeleteRequested struct {
		ID      string `json:"id"`
		Expired bool   `json:"expired,omitempty"` // deleted because it expired
		By      string `json:"by,omitempty"`      // who asked
		Site    string `json:"site,omitempty"`    // website whose sync found the page gone
	}
	// DocumentDeleted records that its bulk data is erased.
	DocumentDeleted struct {
		ID      string `json:"id"`
		Receipt string `json:"receipt,omitempty"` // name of the erasure receipt
	}
)

// Type names; see [Event].
func (*Created) Type() string                 { return "kb.created" }
func (*Registered) Type() string              { return "kb.registered" }
func (*Imported) Type() string                { return "kb.imported" }
func (*Updated) Type() string                 { return "kb.updated" }
func (*Placed) Type() string                  { return "kb.placed" }
func (*DeleteRequested) Type() string         { return "kb.delete_requested" }
func (*Deleted) Type() string                 { return "kb.deleted" }
func (*DocumentAdded) Type() string           { return "document.added" }
func (*DocumentUpdated) Type() string         { return "document.updated" }
func (*DocumentStarted) Type() string         { return "document.started" }
func (*DocumentFetched) Type() string         { return "document.fetched" }
func (*DocumentUnchanged) Type() string       { return "document.unchanged" }
func (*DocumentChunked) Type() string         { return "document.chunked" }
func (*DocumentIndexed) Type() string         { return "document.indexed" }
func (*DocumentPaused) Type() string          { return "document.paused" }
func (*DocumentRetried) Type() string         { return "document.retried" }
func (*DocumentFailed) Type() string          { return "document.failed" }
func (*DocumentCancelled) Type() string       { return "document.cancelled" }
func (*DocumentDeleteRequested) Type() string { return "document.delete_requested" }
func (*DocumentDeleted) Type() string         { return "document.deleted" }

// Subject is the id of the document an event is about, "" when it is about none.
func Subject(e Event) string {
	switch e := e.(type) {
	case *DocumentAdded:
		return e.ID
	case *DocumentUpdated:
		return e.ID
	case *DocumentStarted:
		return e.ID
	case *DocumentFetched:
		return e.ID
	case *DocumentUnchanged:
		return e.ID
	case *DocumentChunked:
		return e.ID
	case *DocumentIndexed:
		return e.ID
	case *DocumentPaused:
		return e.ID
	case *DocumentRetried:
		return e.ID
	case *DocumentFailed:
		return e.ID
	case *DocumentCancelled:
		return e.ID
	case *DocumentDeleteRequested:
		return e.ID
	case *DocumentErasing:
		return e.ID
	case *DocumentDeleted:
		return e.ID
	case *DocumentBuilt:
		return e.ID
	case *DocumentSynced:
		return e.ID
	case *DocumentAccessChanged:
		return e.ID
	case *DocumentTableDeclared:
		return e.Document
	case *DocumentVerified:
		return e.ID
	case *DocumentDerived:
		return e.ID
	}
	return ""
}

// Events returns an empty event of each type that the journal of a knowledge base stores.
func Events() []Event {
	return []Event{
		&AccessRuleSet{},
		&AccessRuleDeleted{},
		&DocumentAccessChanged{},
		&FolderRuleSet{},
		&FolderRulesFollowed{},
		&DocumentSynced{},
		&DocumentDerived{},
		&DocumentVerified{},
		&DocumentTableDeclared{},
		&TableDeclared{},
		&TableRead{},
		&DocumentErasing{},
		&Erasing{},
		&Created{},
		&Registered{},
		&Imported{},
		&Updated{},
		&Placed{},
		&DeleteRequested{},
		&Deleted{},
		&DocumentAdded{},
		&DocumentUpdated{},
		&DocumentStarted{},
		&DocumentFetched{},
		&DocumentUnchanged{},
		&DocumentChunked{},
		&DocumentIndexed{},
		&DocumentPaused{},
		&DocumentRetried{},
		&DocumentFailed{},
		&DocumentCancelled{},
		&DocumentDeleteRequested{},
		&DocumentDeleted{},
		&FeedbackGiven{},
		&FeedbackErased{},
		&FeedbackReviewed{},
		&GenerationBegun{},
		&DocumentBuilt{},
		&GenerationPaused{},
		&GenerationResumed{},
		&GenerationPromoted{},
		&GenerationRolledBack{},
		&GenerationEnded{},
		&VectorsCollected{},
		&ConnectorSet{},
		&ConnectorRemoved{},
		&ConnectorRunBegun{},
		&ConnectorRunEnded{},
		&TestQuestionsChanged{},
		&TestRunRecorded{},
		&StraysCollected{},
		&VectorsRecorded{},
		&VersionsExpired{},
	}
}
