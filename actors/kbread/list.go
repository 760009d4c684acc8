package kbread

import (
	"bytes"
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/filter"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Lister lists documents as one caller sees them.
type Lister struct {
	Docs  kb.View
	Hides func(*kb.Document) bool             // by access rules or expiry
	State func(*kb.Document) kb.DocumentState // as clients see it
}

// Page is a page of a list.
type Page struct {
	Documents     []*kb.Document
	NextPageToken string
	StateCounts   map[string]int64 // only if the request asks to count
}

// List returns a page of documents, in order of creation or sorted by a field. visit is the result of
// [Lister.Iterate], and inFilter applies the request's filter expression.
func (l *Lister) List(r *granaryv1.ListDocumentsRequest, visit iter.Seq[*kb.Document], inFilter func(*kb.Document) bool) (out Page, err error) {
	matches, inState := l.listFilter(r), l.stateFilter(r.GetStates())
	listed := func(d *kb.Document) bool { return matches(d) && inFilter(d) }
	if r.GetOrderBy() == "" {
		out = l.listPage(r, visit, listed)
	} else {
		out.Documents, out.NextPageToken, err = sortedPage(l.Docs, r, func(d *kb.Document) bool { return inState(d) && listed(d) })
	}
	if err == nil && r.GetCount() && (r.GetPageToken() != "" || r.GetAfter() != "" || r.GetOrderBy() != "") {
		out.StateCounts = l.listPage(r, l.Docs.All, listed).StateCounts // includes earlier pages
	}
	return out, err
}

// listPage fills a page and counts by state in a single pass. With many documents, memory access dominates the time.
func (l *Lister) listPage(r *granaryv1.ListDocumentsRequest, visit iter.Seq[*kb.Document], listed func(*kb.Document) bool) (out Page) {
	inState := l.stateFilter(r.GetStates())
	size, skip := wire.PageSize(r.GetPageSize(), 1000), r.GetSkip()
	var counts [kb.StateDeleting + 1]int64
	var last int64
	for d := range visit {
		if !listed(d) {
			continue
		}
		counts[l.State(d)]++
		switch {
		case out.NextPageToken != "" || !inState(d):
		case skip > 0:
			skip--
		case len(out.Documents) < size:
			out.Documents, last = append(out.Documents, d), d.CreatedSeq
		default:
			if out.NextPageToken = wire.FormatPageToken("d", last); !r.GetCount() {
				return out
			}
		}
	}
	if r.GetCount() {
		out.StateCounts = make(map[string]int64)
		for state, n := range counts {
			if n > 0 {
				out.StateCounts[kb.DocumentState(state).String()] = n
			}
		}
	}
	return out
}

// listFilter returns a predicate for all filters of a request except the states and the filter expression.
func (l *Lister) listFilter(r *granaryv1.ListDocumentsRequest) func(*kb.Document) bool {
	hashes, hasPart := setOf(r.GetSha256()), substringMatcher(r.GetNameContains())
	return func(d *kb.Document) bool {
		if d.State == kb.StateDeleting || l.Hides(d) || r.GetBatch() != "" && d.Batch != r.GetBatch() {
			return false
		}
		if r.GetNameContains() != "" && !hasPart(cmp.Or(d.Name, d.ID)) {
			return false
		}
		return strings.HasPrefix(d.Origin, r.GetOriginPrefix()) && (!r.GetWithoutOrigin() || d.Origin == "") &&
			(r.GetDisplayName() == "" || d.Name == r.GetDisplayName()) && (len(hashes) == 0 || hashes[d.Source.SHA256])
	}
}

// stateFilter returns a predicate for the given states. Without any, it matches every document.
func (l *Lister) stateFilter(states []granaryv1.DocumentState) func(*kb.Document) bool {
	return func(d *kb.Document) bool {
		return len(states) == 0 || slices.Contains(states, granaryv1.DocumentState(l.State(d)))
	}
}

// Iterate iterates over the candidates for a list, in its order, starting after its page token or cursor.
// Call it on the mailbox; the iterator reads only Docs.
func (l *Lister) Iterate(k *kb.KB, r *granaryv1.ListDocumentsRequest) (iter.Seq[*kb.Document], error) {
	var from int64
	switch {
	case r.GetOrderBy() != "": // has tokens of its own
	case r.GetPageToken() != "":
		var ok bool
		if from, ok = wire.ParsePageToken(r.GetPageToken(), "d"); !ok {
			return nil, wire.PageTokenError()
		}
	case r.GetAfter() != "":
		if from = k.CreatedSeq(wire.ResourceID(r.GetAfter())); from == 0 {
			return nil, wire.UnknownCursorError(r.GetAfter())
		}
	}
	first := int64(0)
	if r.GetBatch() != "" {
		var counts map[kb.DocumentState]int
		if counts, first = k.Batch(r.GetBatch()); len(counts) == 0 {
			return func(func(*kb.Document) bool) {}, nil
		}
	}
	if r.GetOrder() != granaryv1.ListOrder_LIST_ORDER_NEWEST_FIRST {
		return l.Docs.Between(max(min(from, math.MaxInt64-1)+1, first), math.MaxInt64).All, nil
	}
	if from == 0 {
		from = math.MaxInt64
	}
	return l.Docs.Between(first, from-1).Backward, nil
}

// substringMatcher returns a case-insensitive substring test. All calls share one buffer.
func substringMatcher(part string) func(name string) bool {
	wanted := []byte(strings.ToLower(strings.ToUpper(part))) // also unifies ς and σ
	var buffer []byte
	return func(name string) bool {
		lower := buffer[:0]
		for _, r := range name {
			if r >= utf8.RuneSelf || 'A' <= r && r <= 'Z' {
				r = unicode.ToLower(unicode.ToUpper(r))
			}
			lower = utf8.AppendRune(lower, r)
		}
		buffer = lower
		return bytes.Contains(lower, wanted)
	}
}

func setOf[T comparable](list []T) map[T]bool {
	out := make(map[T]bool, len(list))
	for _, v := range list {
		out[v] = true
	}
	return out
}

// MatchesFilter evaluates a filter on the newest version of a document, which is what a list shows.
func MatchesFilter(f *filter.Filter, d *kb.Document) bool {
	if f == nil {
		return true
	}
	content := d.Content
	content.MediaType = cmp.Or(content.MediaType, d.MediaType)
	return storeio.SegmentDoc(d, d.Version, "", content, nil, nil).Matches(f)
}

// CountBatch counts the documents of a batch by state.
func CountBatch(k *kb.KB, id string) map[string]int64 {
	counts, _ := k.Batch(id)
	out := make(map[string]int64, len(counts))
	for s, n := range counts {
		out[s.String()] = int64(n)
	}
	return out
}

// Select returns a predicate for the documents that a request selects.
func (l *Lister) Select(r *granaryv1.BatchChangeDocumentsRequest) func(*kb.Document) bool {
	f := r.GetFilter()
	listed := l.listFilter(&granaryv1.ListDocumentsRequest{NameContains: f.GetNameContains()})
	if f == nil {
		named := documentIDSet(r.GetNames())
		return func(d *kb.Document) bool { return named[d.ID] && listed(d) }
	}
	inState, excluded := l.stateFilter(f.GetStates()), documentIDSet(f.GetExceptNames())
	return func(d *kb.Document) bool {
		return (f.GetRevision() == 0 || d.CreatedSeq <= f.GetRevision()) && inState(d) && listed(d) && !excluded[d.ID]
	}
}

func documentIDSet(names []string) map[string]bool {
	out := make(map[string]bool, len(names))
	for _, name := range names {
		out[wire.ResourceID(name)] = true
	}
	return out
}
