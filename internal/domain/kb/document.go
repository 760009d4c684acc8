package kb

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/settings"
)

// DocumentState is the processing state of a document version. Values match granary.v1.DocumentState.
type DocumentState uint8

// The states; see the package documentation for the transitions.
const (
	StateNone DocumentState = iota
	StateQueued
	StateFetching
	StateParsing
	StateChunking
	StateEmbedding
	StateIndexing
	StateReady
	StateReadyEmpty
	StateFailed
	StateCancelled
	StateDeleting
)

var stateNames = [...]string{"NONE", "QUEUED", "FETCHING", "PARSING", "CHUNKING", "EMBEDDING",
	"INDEXING", "READY", "READY_EMPTY", "FAILED", "CANCELLED", "DELETING"}

// String returns the name used in the API.
func (s DocumentState) String() string {
	if int(s) < len(stateNames) {
		return stateNames[s]
	}
	return "UNKNOWN"
}

// States lists all states a document can be in.
func States() []DocumentState {
	out := make([]DocumentState, 0, len(stateNames)-1)
	for s := StateQueued; s <= StateDeleting; s++ {
		out = append(out, s)
	}
	return out
}

// ReadyState returns the state of a fully indexed version.
func ReadyState(chunks int) DocumentState {
	if chunks == 0 {
		return StateReadyEmpty
	}
	return StateReady
}

// Pending reports whether the version is queued or being processed.
func (s DocumentState) Pending() bool { return s >= StateQueued && s <= StateIndexing }

// Processing reports whether a pipeline stage runs.
func (s DocumentState) Processing() bool { return s >= StateFetching && s <= StateIndexing }

// Terminal reports whether processing of the version has ended.
func (s DocumentState) Terminal() bool { return s >= StateReady && s <= StateCancelled }

// CanMove reports whether a document may go from one state to another.
func CanMove(from, to DocumentState) bool {
	switch {
	case from == StateNone:
		return to == StateQueued
	case from == StateDeleting:
		return false
	case to == StateDeleting, from.Terminal() && to == StateQueued:
		return true
	case !from.Pending():
		return false
	case to == StateQueued, to == StateFailed, to == StateCancelled:
		return true
	case to == StateReady, to == StateReadyEmpty:
		return from >= StateParsing // a URL must have been fetched first
	case to.Processing():
		// Forward, or the same stage again. Back goes only through the queue.
		return to >= from
	}
	return false
}

// OnDuplicate selects what happens when the document already exists with the same bytes.
type OnDuplicate uint8

// The numbers equal those of granary.v1.OnDuplicate.
const (
	DuplicateReturn     OnDuplicate = 1
	DuplicateNewVersion OnDuplicate = 2
	DuplicateFail       OnDuplicate = 3
)

// Source is where a document version's bytes come from.
type Source struct {
	Blob   string `json:"blob,omitempty"` // id in the blob store; "" for a URL not fetched yet
	Size   int64  `json:"size,omitempty"` // bytes
	SHA256 string `json:"sha256,omitempty"`
	URL    string `json:"url,omitempty"`
	// Response headers from the fetch of the URL.
	MediaType    string `json:"media_type,omitempty"`
	ETag         string `json:"etag,omitempty"`
	LastModified string `json:"last_modified,omitempty"`
	// FinalURL is where URL redirected to, without the query. Relative links are resolved against it.
	FinalURL string `json:"final_url,omitempty"`
	// File is the id of the tenant file that owns the blob, or "" if the knowledge base owns it.
	File string `json:"file,omitempty"`
}

// DocumentError is the reason why a version failed or is waiting.
type DocumentError struct {
	Reason    string `json:"reason"`
	Message   string `json:"message,omitempty"`
	Stage     string `json:"stage,omitempty"`
	Retryable bool   `json:"retryable,omitempty"`
}

// Live is the searchable content of a document: the committed attempt of one version.
type Live struct {
	Version  int64  `json:"version"`
	Attempt  string `json:"attempt"`
	Chunks   int    `json:"chunks"`
	Embedded bool   `json:"embedded,omitempty"` // all vectors exist; otherwise keyword search only
	Model    string `json:"model,omitempty"`
	Vectors  string `json:"vectors,omitempty"` // external vector store; "" if stored with the chunks
	// Generation is the generation that re-embedded the version, or 0 if its vectors date from ingestion.
	Generation int64 `json:"generation,omitempty"`
	Content
	Blob string `json:"blob,omitempty"`
	File string `json:"file,omitempty"` // see [Source.File]
}

// Content holds the properties that parsing extracted from a version.
type Content struct {
	MediaType string   `json:"media_type,omitempty"`
	Language  string   `json:"language,omitempty"`
	Title     string   `json:"title,omitempty"`
	Pages     int      `json:"pages,omitempty"`
	Warnings  []string `json:"warnings,omitempty"`

	Date time.Time `json:"date,omitzero"` // from the file's properties

	Reader int  `json:"reader,omitempty"`  // version of the media type's reader; see [ReaderVersions]
	HasOCR bool `json:"has_ocr,omitempty"` // the source's derived text has results of OCR

	Fields FieldUse `json:"fields,omitzero"` // of a record
}

// Document is a document with its newest version and its searchable content. Values are immutable
// once in a [KB]; Apply replaces them.
type Document struct {
	ID          string                   `json:"id"`
	Name        string                   `json:"name,omitempty"` // display name, usually a file name
	MediaType   string                   `json:"media_type,omitempty"`
	Origin      string                   `json:"origin,omitempty"` // source path or URL; unique among documents
	Site        string                   `json:"site,omitempty"`   // connector that added it
	Batch       string                   `json:"batch,omitempty"`  // last batch that it was added in
	Metadata    map[string]string        `json:"metadata,omitempty"`
	Types       ValueTypes               `json:"types,omitempty"`    // types of the non-string metadata values
	Chunking    *settings.ChunkingConfig `json:"chunking,omitempty"` // override for this document
	Version     int64                    `json:"version"`
	Source      Source                   `json:"source"`
	Refetch     bool                     `json:"refetch,omitempty"`   // the page must be fetched again and may be unchanged
	Renewed     bool                     `json:"renewed,omitempty"`   // the server created this version by reprocessing
	Kept        bool                     `json:"kept,omitempty"`      // the searchable content was built from the source being refetched or reread
	Unchanged   bool                     `json:"unchanged,omitempty"` // the refetched page was unchanged
	Attempt     string                   `json:"attempt,omitempty"`   // current attempt of the newest version
	Chunked     int                      `json:"chunked,omitempty"`   // chunks the current attempt has durably written; 0 before
	Model       string                   `json:"model,omitempty"`     // embedding model of the current attempt
	Runs        int                      `json:"runs,omitempty"`      // processing runs of this version
	Failures    int                      `json:"failures,omitempty"`  // runs that ended in a retryable error
	Crashes     int                      `json:"crashes,omitempty"`   // runs that ended without reporting a result
	State       DocumentState            `json:"state"`
	OnDuplicate OnDuplicate              `json:"on_duplicate,omitempty"`
	Running     bool                     `json:"running,omitempty"` // a run started and has not ended
	RetryAt     time.Time                `json:"retry_at,omitzero"`
	Error       *DocumentError           `json:"error,omitempty"`
	Content     Content                  `json:"content"`
	Live        *Live                    `json:"live,omitempty"`
	Next        *Live                    `json:"next,omitempty"`   // the same version in the generation being built
	Former      *Live                    `json:"former,omitempty"` // the same version in the previous generation
	Created     time.Time                `json:"created"`
	VersionAt   time.Time                `json:"version_at,omitzero"` // when the newest version was added
	ExpireAt    time.Time                `json:"expire_at,omitzero"`  // the document's own expiry
	Date        time.Time                `json:"date,omitzero"`       // the date that was set; see [Document.OwnDate]
	Updated     time.Time                `json:"updated"`
	Trace       *Trace                   `json:"trace,omitempty"`   // trace of the call that added the newest version, while that is pending
	Erasure     *Erasure                 `json:"erasure,omitempty"` // while it is being deleted
	CreatedSeq  int64                    `json:"created_seq"`
	UpdatedSeq  int64                    `json:"updated_seq"`
	Earlier     []int64                  `json:"earlier,omitempty"` // see [Document.History]
	Shown       int64                    `json:"shown,omitempty"`   // revision since which this content, name and metadata are searchable
	Past        *Past                    `json:"past,omitempty"`    // previous versions
	Rule        string                   `json:"rule,omitempty"`    // id of its own access rule; see [Document.Access]
	Item        *SourceItem              `json:"item,omitempty"`    // what it mirrors, if a connector other than a website added it
	Guards      *Guards                  `json:"guards,omitempty"`  // protects older text
	Edited      bool                     `json:"edited,omitempty"`  // a record's text lacks a change of its name or metadata
	Derived     []Derived                `json:"derived,omitempty"` // text that services derived from its sources
	Reread      Reread                   `json:"reread,omitzero"`
	access      *AccessRule              // the rule with the id Rule
	bound       *AccessRule              // access under the rules of its folders; nil if those have none

	Verification *Verification `json:"verification,omitempty"` // set for a verified answer
	inherited    *combinedRule // from the sources of a verified answer
}

// Trace is the trace context for the processing of a version.
type Trace struct {
	Parent string `json:"parent"`       // a W3C traceparent
	By     string `json:"by,omitempty"` // who added the version
}

// clone copies the document so that the copy can be changed.
func (d *Document) clone() *Document {
	c := *d
	return &c
}

// cloneOrNil returns a copy of m, or nil if m is empty.
func cloneOrNil[M ~map[K]V, K comparable, V any](m M) M {
	if len(m) == 0 {
		return nil
	}
	return maps.Clone(m)
}

// Stored returns the bytes that count against the knowledge base. A file's bytes count against the
// tenant instead.
func (s Source) Stored() int64 {
	if s.File != "" {
		return 0
	}
	return s.Size
}

// MaxHistory is the number of recent events whose journal positions a document keeps.
const MaxHistory = 64

// touch notes that an event changed the document.
func (d *Document) touch(seq int64, at time.Time) {
	if seq != d.UpdatedSeq { // an event may change it in two steps
		all := d.History()
		d.Earlier = all[max(0, len(all)+1-MaxHistory):]
	}
	d.Updated, d.UpdatedSeq = at, seq
}

// History returns the revisions of the document's recent events, oldest first and without gaps. Of
// the events before a first-release snapshot, only the last is included.
func (d *Document) History() []int64 {
	return slices.Concat(d.Earlier, []int64{d.UpdatedSeq})
}

var fileExtension = regexp.MustCompile(`\.[A-Za-z][A-Za-z0-9]*$`)

// isGenericType reports whether a media type leaves the format to the file extension.
func isGenericType(t string) bool {
	return t == "" || t == "text/plain" || t == "application/octet-stream"
}

// SourceType returns the media type with which to parse the newest version again. It is the declared type, unless
// the format may have come from an extension that a rename has removed.
func (d *Document) SourceType() string {
	if d.Live != nil && d.Live.Blob == d.Source.Blob && isGenericType(d.MediaType) &&
		!isGenericType(d.Live.MediaType) &&
		!fileExtension.MatchString(d.Name) {
		return d.Live.MediaType
	}
	return d.MediaType
}

// LiveType is SourceType for the searchable version. A newer version that is pending or failed may have another format.
func (d *Document) LiveType() string {
	if d.Live.Blob == d.Source.Blob ||
		strings.HasPrefix(d.MediaType, d.Live.MediaType+";") { // keeps a declared charset
		return d.SourceType()
	}
	return d.Live.MediaType
}
