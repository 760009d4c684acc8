package retrieval

import (
	"slices"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
)

// IsSearchable reports whether searches may return the document. d may be nil.
func IsSearchable(d *kb.Document) bool {
	return d != nil && d.Live != nil && d.Live.Chunks > 0 && d.State != kb.StateDeleting
}

// IndexRetry is the retry delay that callers are given while the index is not loaded.
const IndexRetry = 200 * time.Millisecond

// Index is the part of a knowledge base's index that searches read concurrently with the mailbox.
type Index struct {
	Model   string // embedding model of its vectors
	Vectors string // external vector store; empty: the vectors are in the index
	Docs    *Documents
	Dropped atomic.Bool // the index was dropped, so its hits may be deleted by now
	// RuleChanges counts the documents that got another access rule. It rises before the index changes.
	RuleChanges atomic.Int64
	Changes     ChangeLog

	successor  atomic.Pointer[successor]
	masks      atomic.Pointer[accessMasks]
	fieldMasks atomic.Pointer[accessMasks]   // of the callers from whom fields are hidden
	applied    atomic.Pointer[appliedConfig] // effective configuration of the last search
	synonyms   atomic.Pointer[compiledSynonyms]
}

// Documents holds the committed documents of a knowledge base. The zero value has none.
type Documents struct{ view atomic.Pointer[kb.View] }

// Store replaces the documents.
func (ds *Documents) Store(v kb.View) { ds.view.Store(&v) }

// View returns all documents, also those that are not searchable.
func (ds *Documents) View() kb.View {
	if v := ds.view.Load(); v != nil {
		return *v
	}
	return kb.View{}
}

// Load returns a document that searches may return, or nil.
func (ds *Documents) Load(id string) *kb.Document {
	if d := ds.View().Get(id); IsSearchable(d) {
		return d
	}
	return nil
}

// loader returns [Documents.Load] for one goroutine. It remembers its first results until the documents change, because a
// search checks each hit several times, and a large knowledge base decodes a document for each lookup.
func (ds *Documents) loader() func(id string) *kb.Document {
	const maxRemembered = 128 // the hits of a long page

	var view *kb.View
	found := make([]*kb.Document, 0, 16)
	return func(id string) *kb.Document {
		if now := ds.view.Load(); now != view {
			view, found = now, found[:0]
		}
		if at := slices.IndexFunc(found, func(d *kb.Document) bool { return d.ID == id }); at >= 0 {
			return found[at]
		}
		d := ds.Load(id)
		if d != nil && len(found) < maxRemembered {
			found = append(found, d)
		}
		return d
	}
}

// successor is the index of the generation that replaced another one.
type successor struct {
	ix  *Index
	idx *search.Index
}

// IsRetired reports whether the index was dropped or superseded.
func (ix *Index) IsRetired() bool { return ix.Dropped.Load() || ix.successor.Load() != nil }

// Supersede sends searches that need a newer view to the index of the promoted generation.
func (ix *Index) Supersede(next *Index, engine *search.Index) {
	ix.successor.Store(&successor{next, engine})
}

// Overlay is a past revision or another generation, laid over one view of the serving index.
type Overlay struct {
	Index    *Index        // index of the documents that differ from the serving index
	Serving  *Index        // the serving index
	Revision int64         // 0: a generation is searched
	Searches *atomic.Int32 // searches in progress on Index
	// Document returns a document of Index, or nil.
	Document func(id string) *kb.Document

	Done        chan struct{} // closed when the fields below are set
	Hidden      int           // documents of the serving index that are masked
	Documents   int           // in Index
	KeywordOnly []string      // ids of those that were embedded by another model
	Own, Merged *search.View  // views of Index alone, and merged with the serving index
	Err         error
}
