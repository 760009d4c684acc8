// Package archive implements the export format of knowledge bases: a standard tar file, streamed with bounded memory.
// docs/reference/archive-format.md specifies it. The package uses only the standard library.
//
// Entries come in this order: granary.json; for each page of documents, their sources/{sha256} and
// documents/{number}.jsonl; the optional feedback/{number}.jsonl and test-questions.json; and manifest.json. An archive
// without a manifest is truncated. A reader validates names, order, types, sizes, hashes and counts before it accepts
// an archive. A tenant's archive (tenant.go) contains such archives as parts.
package archive

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// Names of entries.
const (
	headerName   = "granary.json"
	manifestName = "manifest.json"
	sourceDir    = "sources/"
	documentDir  = "documents/"
	feedbackDir  = "feedback/"
	tablesName   = "tables.json"
	testsName    = "test-questions.json"
)

// Format and a version are in every header. Archives of tenants have a version of their own.
const (
	Format        = "granary-archive"
	Version       = 1
	TenantVersion = 2
	// RestrictedVersion is in the header of a knowledge base whose documents have access rules. Releases that
	// would drop the rules refuse it.
	RestrictedVersion = 3
	// FolderVersion is the same for a knowledge base whose folders have access rules.
	FolderVersion = 4
	// VerifiedVersion is the same for one with verified answers, which have the rules of their sources.
	VerifiedVersion = 5
)

// PageSize is the maximum number of documents in one entry.
const PageSize = 500

// ErrInvalid means that an archive is malformed, modified or truncated.
var ErrInvalid = errors.New("archive: invalid")

func invalidf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalid, fmt.Sprintf(format, args...))
}

// Header says what an archive holds.
type Header struct {
	Format        string        `json:"format"`
	Version       int           `json:"version"`
	Created       time.Time     `json:"created"`
	Revision      int64         `json:"revision"` // of the knowledge base
	KnowledgeBase KnowledgeBase `json:"knowledge_base"`
}

// KnowledgeBase holds a knowledge base's settings. Config and Retention are protobuf JSON.
type KnowledgeBase struct {
	ID          string          `json:"id"`
	DisplayName string          `json:"display_name,omitempty"`
	Description string          `json:"description,omitempty"`
	Workspace   string          `json:"workspace,omitempty"`
	Config      json.RawMessage `json:"config,omitempty"`
	Retention   json.RawMessage `json:"retention,omitempty"`

	Labels          map[string]string `json:"labels,omitempty"`
	ExpireAfterIdle json.RawMessage   `json:"expire_after_idle,omitempty"` // protobuf JSON
	KeepVersions    json.RawMessage   `json:"keep_versions,omitempty"`     // protobuf JSON

	FolderRules []FolderRule `json:"folder_rules,omitempty"`
}

// FolderRule is the access rule of a folder. Access and TokenGroups are as in [Document], and the rest as in the API.
type FolderRule struct {
	Folder      string          `json:"folder"`
	Access      json.RawMessage `json:"access"`
	TokenGroups []string        `json:"token_groups,omitempty"`

	KeepWhenMoved bool  `json:"keep_when_moved,omitempty"`
	Share         int64 `json:"share,omitempty"`
	Followed      int64 `json:"followed,omitempty"`
}

// Document is one line of a page: what is needed to add it again.
type Document struct {
	ID          string            `json:"id"`
	DisplayName string            `json:"display_name,omitempty"`
	MediaType   string            `json:"media_type,omitempty"` // as declared
	Origin      string            `json:"origin,omitempty"`
	Metadata    map[string]string `json:"metadata,omitempty"`
	// TypedMetadata is metadata with its types, in protobuf JSON, when not all of it is text.
	TypedMetadata map[string]json.RawMessage `json:"typed_metadata,omitempty"`
	OnDuplicate   string                     `json:"on_duplicate,omitempty"`
	Chunking      json.RawMessage            `json:"chunking,omitempty"` // protobuf JSON
	SHA256        string                     `json:"sha256,omitempty"`   // of sources/{sha256}; "" for a URL not fetched yet
	Size          int64                      `json:"size,omitempty"`
	URL           string                     `json:"url,omitempty"`
	ExpireTime    time.Time                  `json:"expire_time,omitzero"`   // its effective expiry at export
	DocumentTime  time.Time                  `json:"document_time,omitzero"` // the date that was set
	File          string                     `json:"file,omitempty"`         // id of the tenant's file that it is made of
	Access        json.RawMessage            `json:"access,omitempty"`       // its access rule with id and lists, in protobuf JSON
	// Derived is the SHA-256 of a further entry in sources/, with the text that services derived from the source.
	Derived string `json:"derived,omitempty"`
	// TokenGroups are the groups that Access denies and that were not in the directory, so only tokens name them.
	TokenGroups []string `json:"token_groups,omitempty"`
	// Verification marks a verified answer, in protobuf JSON. It names its sources by their ids.
	Verification json.RawMessage `json:"verification,omitempty"`

	// Informational; ignored on import.
	Version    int64     `json:"version,omitempty"`
	State      string    `json:"state,omitempty"`
	CreateTime time.Time `json:"create_time,omitzero"`
	UpdateTime time.Time `json:"update_time,omitzero"`
}

// Feedback is one rating of an answer, in protobuf JSON.
type Feedback = json.RawMessage

// TestQuestions holds all test questions of a knowledge base, in protobuf JSON.
type TestQuestions = json.RawMessage

// Tables holds the declarations of tables, in protobuf JSON.
type Tables = json.RawMessage

// Manifest is the last entry.
type Manifest struct {
	Version     int     `json:"version"`
	Documents   int64   `json:"documents"`
	Sources     int64   `json:"sources"`
	SourceBytes int64   `json:"source_bytes"`
	Erased      int64   `json:"erased"` // documents that were erased while they were exported, and left out
	SourceNames string  `json:"source_names_sha256"`
	Entries     []Entry `json:"entries"` // all but sources, which are named by their hash, and this one
}

// Entry is a file of the archive.
type Entry struct {
	Name   string `json:"name"`
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
}
