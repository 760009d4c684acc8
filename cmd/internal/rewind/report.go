package rewind

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// The number of losses that a report stores, and that its message lists. The node's log has all of them.
const (
	maxStored = 1000
	maxNamed  = 10
)

// Report is one node's account of a rewind. It is stored as JSON, so fields are only added.
type Report struct {
	Node      string    `json:"node"`
	From      time.Time `json:"from,omitzero"` // the node's last heartbeat on the previous server
	To        time.Time `json:"to,omitzero"`   // its last heartbeat that survived; zero if none did
	Journals  int       `json:"journals"`      // number of journals that lost events; Losses may list fewer
	Losses    []Loss    `json:"losses,omitempty"`
	Reapplied int       `json:"reapplied"` // revocations and suspensions
}

// Loss is a range of revisions that were committed and then lost.
type Loss struct {
	Tenant        string `json:"tenant"`
	KnowledgeBase string `json:"knowledge_base,omitempty"` // empty: the tenant's own journal
	First         int64  `json:"first"`
	Last          int64  `json:"last"`
}

// String returns the loss as tenant/knowledge base, followed by its revisions.
func (l Loss) String() string {
	return fmt.Sprintf("%s revisions %d-%d", strings.TrimSuffix(l.Tenant+"/"+l.KnowledgeBase, "/"), l.First, l.Last)
}

// Encode returns the stored form.
func (r Report) Encode() ([]byte, error) {
	r.Losses = r.Losses[:min(len(r.Losses), maxStored)]
	return json.Marshal(r)
}

// String describes the rewind to an operator.
func (r Report) String() string {
	text := "The database went back in time from " + r.From.UTC().Format(time.RFC3339)
	if r.To.IsZero() {
		text += " to before this node started."
	} else {
		text += " to " + r.To.UTC().Format(time.RFC3339) + "."
	}
	if r.Journals == 0 {
		return text + " This node knows of no lost write."
	}
	var named []string
	for _, l := range r.Losses[:min(len(r.Losses), maxNamed)] {
		named = append(named, l.String())
	}
	if more := r.Journals - len(named); more > 0 {
		named = append(named, fmt.Sprintf("%d more in the node's log", more))
	}
	return fmt.Sprintf("%s Lost: %s. Revocations and suspensions re-applied: %d.",
		text, strings.Join(named, ", "), r.Reapplied)
}
