package answerlog

import (
	"encoding/json"
	"maps"
	"slices"
	"time"
)

// MaxPassages is the most passages that a record lists.
const MaxPassages = 200

// Record is an answer as it is kept for review. Its JSON form is stored.
type Record struct {
	Question string `json:"question,omitempty"`
	User     string `json:"user,omitempty"` // empty in an anonymous log
	// Answer is a granary.v1.GetAnswerResponse. It is empty if only the sources were recorded.
	Answer   json.RawMessage `json:"answer,omitempty"`
	Passages []Passage       `json:"passages,omitempty"`

	// Sources has the versions of the documents that the LLM was given, by resource name. Asked tells them from later
	// documents under the same id, and is never shown.
	Sources map[string]int64 `json:"sources,omitempty"`
	Asked   time.Time        `json:"asked"`
	// ErasedWith names further resources whose erasure takes the record along, see [answertext.Store.Put].
	ErasedWith []string `json:"erased_with,omitempty"`
	Audience   Audience `json:"audience,omitempty"`
}

// Audience limits the reviewers of a record further than its sources do. A higher value is narrower.
type Audience uint8

// The numbers are stored.
const (
	// Readers are the editors who may read all sources.
	Readers Audience = 0
	// Unrestricted editors may also see all documents of the knowledge base.
	Unrestricted Audience = 1
	// TenantAdmins review what may come from any knowledge base.
	TenantAdmins Audience = 2
)

// Passage locates a text that the LLM was given. The text stays in its document, under that document's rules.
type Passage struct {
	Document string `json:"d,omitempty"`
	Version  int64  `json:"v,omitempty"`
	Start    int64  `json:"s,omitempty"`
	End      int64  `json:"e,omitempty"`
	Page     int32  `json:"p,omitempty"`

	// A count or a calculation has no document.
	Name string `json:"name,omitempty"`
	Text string `json:"text,omitempty"`
}

func (r *Record) citations() []string {
	return append(slices.Sorted(maps.Keys(r.Sources)), r.ErasedWith...)
}
