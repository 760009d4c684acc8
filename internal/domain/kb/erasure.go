package kb

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"granary.dev/granary/internal/domain/apierror"
)

// Erasure describes a deletion in progress: who requested it and what it covers.
type Erasure struct {
	By      string         `json:"by,omitempty"`
	At      time.Time      `json:"at"`
	Seq     int64          `json:"seq"` // sequence number of the requesting event
	Expired bool           `json:"expired,omitempty"`
	Garbage Garbage        `json:"garbage,omitzero"` // documents only: all of the document's bulk data
	Counts  *ErasureCounts `json:"counts,omitempty"` // nil until they are known
}

// ErasureCounts is the amount of data that an erasure removes. It is committed before anything is
// removed, so that a crash cannot reduce the counts.
type ErasureCounts struct {
	KnowledgeBases int64 `json:"knowledge_bases,omitempty"`
	Documents      int64 `json:"documents"`
	Chunks         int64 `json:"chunks"`
	Vectors        int64 `json:"vectors"`
	Blobs          int64 `json:"blobs"`
	Events         int64 `json:"events"`
	CachedChunks   int64 `json:"cached_chunks"`
	AccessEntries  int64 `json:"access_entries,omitempty"`
	Feedback       int64 `json:"feedback,omitempty"`
	Conversations  int64 `json:"conversations,omitempty"`
}

// Add sums counts.
func (c *ErasureCounts) Add(o ErasureCounts) {
	c.KnowledgeBases += o.KnowledgeBases
	c.Documents += o.Documents
	c.Chunks += o.Chunks
	c.Vectors += o.Vectors
	c.Blobs += o.Blobs
	c.Events += o.Events
	c.CachedChunks += o.CachedChunks
	c.AccessEntries += o.AccessEntries
	c.Feedback += o.Feedback
	c.Conversations += o.Conversations
}

// Events of erasures.
type (
	// DocumentErasing records how much of a document's data will be removed.
	DocumentErasing struct {
		ID     string        `json:"id"`
		Counts ErasureCounts `json:"counts"`
	}
	// Erasing records how much of the knowledge base's data will be removed.
	Erasing struct {
		Counts ErasureCounts `json:"counts"`
	}
)

// Type names; see [Event].
func (*DocumentErasing) Type() string { return "document.erasing" }
func (*Erasing) Type() string         { return "kb.erasing" }

// Erasure returns the knowledge base's deletion, from its request until the journal is erased, or nil.
func (k *KB) Erasure() *Erasure { return k.erasure }

// EventCount is how many events this incarnation has.
func (k *KB) EventCount() int64 { return k.revision - k.firstSeq + 1 }

// applyErasing records the erasure counts of the knowledge base.
func (k *KB) applyErasing(e *Erasing) error {
	if k.phase != PhaseDeleting {
		return fmt.Errorf("erasing in phase %d", k.phase)
	}
	next := Erasure{}
	if k.erasure != nil {
		next = *k.erasure
	}
	next.Counts = &e.Counts
	k.erasure = &next
	return nil
}

// applyDocErasing records the erasure counts of a document.
func (k *KB) applyDocErasing(seq int64, at time.Time, e *DocumentErasing) error {
	old := k.Document(e.ID)
	if old == nil || old.State != StateDeleting {
		return fmt.Errorf("document %q is not being deleted", e.ID)
	}
	d := old.clone()
	next := d.Deletion()
	next.Counts = &e.Counts
	d.Erasure = &next
	d.touch(seq, at)
	k.put(old, d)
	return nil
}

// Deletion returns the document's deletion in progress. By is empty if the request predates that field.
func (d *Document) Deletion() Erasure {
	if d.Erasure != nil {
		return *d.Erasure
	}
	return Erasure{At: d.Updated, Seq: d.UpdatedSeq, Garbage: GarbageBetween(d, nil)}
}

// erasurePendingError refuses an addition until the deleted document with its id is erased. The erasure finds some of
// its data by that id, so it would take the new document's too.
func erasurePendingError(d *Document) error {
	return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonErasurePending,
		"nothing was added, because the deleted document %q is still being erased; try again", d.ID).
		With("document", d.ID).After(time.Second)
}

// AwaitedErasure returns the id of the document whose erasure a refused addition has to wait for. It returns "" for
// any other error, and for nil.
func AwaitedErasure(err error) string {
	if e, ok := errors.AsType[*apierror.Error](err); ok && e.Reason == apierror.ReasonErasurePending {
		return e.Metadata["document"]
	}
	return ""
}

// ReceiptID returns the deterministic id of an erasure's receipt. uid is the knowledge base's
// incarnation, and document is "" for the whole knowledge base.
func ReceiptID(tenant, uid, document string, seq int64) string {
	h := sha256.Sum256(fmt.Appendf(nil, "granary receipt 1\x00%s\x00%s\x00%s\x00%d", tenant, uid, document, seq))
	return hex.EncodeToString(h[:16])
}

// ReceiptIDPrefix returns the id prefix of a document's receipts, which allows a prefix lookup.
// document is the document's resource name.
func ReceiptIDPrefix(tenant, document string) string {
	return ReceiptID(tenant, "", document, 0)[:16]
}
