package kbread

import (
	"cmp"
	"context"
	"iter"
	"math"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/column"
	"granary.dev/granary/internal/search/filter"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Index lets a list read only the documents of its page. It proposes candidates; [Lister.Docs] decides.
type Index struct {
	View        *search.View
	Committed   func(id string) *kb.Document // nil if it is no longer searchable
	Unindexed   []int64                      // see [kb.Documents.Unindexed]
	Uncommitted []*kb.Document               // any state of those that changed after View
}

// matches are the documents that pass the filter expression of a list.
type matches struct {
	*Lister
	indexed search.DocumentSet
	others  []*kb.Document // of which the index lacks the listed state
	changed bool           // the index has a newer sort key than Docs, so its order is of no use
}

// match returns the matches of a filter, which may be nil.
func (l *Lister) match(ctx context.Context, f *filter.Filter) *matches {
	m, seqs := &matches{Lister: l}, slices.Clone(l.Index.Unindexed)
	var outdated []string
	for _, d := range l.Index.Uncommitted {
		seqs, outdated = append(seqs, d.CreatedSeq), append(outdated, d.ID)
	}
	slices.Sort(seqs)
	for _, seq := range slices.Compact(seqs) {
		if d := l.Docs.At(seq); d != nil {
			if d.Live != nil {
				outdated = append(outdated, d.ID)
			}
			if ctx.Err() == nil && MatchesFilter(f, d) {
				m.others = append(m.others, d)
			}
		}
	}
	m.indexed = l.Index.View.SelectDocuments(ctx, f, outdated)
	return m
}

// inOrder yields the matches that follow a key, which may be nil. It may omit those that are in none of the states.
func (m *matches) inOrder(
	o documentOrder,
	after *column.SortKey,
	states []granaryv1.DocumentState,
) iter.Seq[*kb.Document] {
	return func(yield func(*kb.Document) bool) {
		keys := make([]column.SortKey, len(m.others))
		for i, d := range m.others {
			keys[i] = o.keyOf(d)
		}
		runs := []column.Run{o.NewRun(keys)}
		if len(states) == 0 || slices.Contains(states, granaryv1.DocumentState_DOCUMENT_STATE_READY) {
			runs = append(runs, m.indexed.Runs(m.Index.sortBy(o))...)
		}
		for key := range o.Merge(runs, after) {
			if d := m.Docs.At(key.Created); d != nil {
				if m.changed = m.changed || o.Compare(o.keyOf(d), key) != 0; m.changed || !yield(d) {
					return
				}
			}
		}
	}
}

// all yields the matches in order of creation.
func (m *matches) all(yield func(*kb.Document) bool) {
	m.inOrder(creationOrder(false), nil, nil)(yield)
}

// sortBy takes the sort keys from the index's own fields, because only their changes invalidate its orders.
func (ix *Index) sortBy(o documentOrder) column.Sort {
	return column.Sort{Order: o.Order, Field: o.field, Key: func(fields *filter.Document) (column.SortKey, bool) {
		d := ix.Committed(fields.ID)
		if d == nil {
			return column.SortKey{}, false
		}
		text, typ, _ := fields.Value(o.field)
		switch o.field.Kind {
		case filter.KindDocument, filter.KindCreated: // these never change
			return o.keyOf(d), true
		case filter.KindName:
			text = cmp.Or(text, d.ID)
		case filter.KindDate:
			if n := fields.Date; n == 0 || n == math.MinInt64 || n == math.MaxInt64 { // see [filter.Nanos]
				text, typ = timeValue(d.OwnDate(&d.Live.Content))
			} else {
				text, typ = timeValue(time.Unix(0, n))
			}
		}
		return o.KeyOf(text, typ, d.CreatedSeq), true
	}}
}

// listIndexed is [Lister.List] with an index. It returns false if the documents must be scanned instead.
func (l *Lister) listIndexed(ctx context.Context, q *Query, listed func(*kb.Document) bool) (out Page, ok bool) {
	if q.filter == nil && hasFieldFilters(q.request) { // a scan reads the same documents faster
		return out, false
	}
	m, states := l.match(ctx, q.filter), q.request.GetStates()
	all := l.Docs.Scan
	if q.filter != nil {
		all = m.all
	}
	switch {
	case !q.order.indexed:
		out = l.page(q, l.sorted(q, all, listed), listed)
	case q.filter == nil && q.request.GetOrderBy() == "" && len(states) == 0:
		out = l.page(q, q.InCreationOrder(l.Docs), listed)
	default:
		out = l.page(q, m.inOrder(q.order, q.after, states), listed)
	}
	switch {
	case !q.request.GetCount():
	case l.HidesNone && !hasFieldFilters(q.request):
		if out.StateCounts = l.countStates(slices.Values(m.others), listed); m.indexed.Len() > 0 {
			out.StateCounts[kb.StateReady.String()] += int64(m.indexed.Len())
		}
	default:
		out.StateCounts = l.countStates(all, listed)
	}
	return out, !m.changed
}
