package kb

import (
	"maps"
	"slices"
)

// IsIndexed reports whether a document is READY, and the search index has the fields of its newest version.
func (d *Document) IsIndexed() bool {
	l, c := d.Live, &d.Content
	return d.State == StateReady && l != nil && l.Chunks > 0 && l.Version == d.Version && c.MediaType != "" &&
		l.MediaType == c.MediaType && l.Language == c.Language && l.Title == c.Title && l.Date.Equal(c.Date)
}

// Unindexed returns the CreatedSeq of the documents that fail [Document.IsIndexed], in no order.
func (ds *Documents) Unindexed() []int64 { return slices.Collect(maps.Keys(ds.unindexed)) }

func (ds *Documents) countUnindexed(d *Document, by int32) {
	switch {
	case d.IsIndexed():
	case by < 0 && len(ds.unindexed) == 1:
		ds.unindexed = nil
	case by < 0:
		delete(ds.unindexed, d.CreatedSeq)
	case ds.unindexed == nil:
		ds.unindexed = map[int64]struct{}{d.CreatedSeq: {}}
	default:
		ds.unindexed[d.CreatedSeq] = struct{}{}
	}
}
