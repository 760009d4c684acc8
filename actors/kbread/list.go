package kbread

import (
	"bytes"
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/filter"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Lister lists the documents of a knowledge base. It reads the grain's state, so it must run on the mailbox.
type Lister struct {
	KB       *kb.KB
	Revision int64
	Now      time.Time                           // decides which documents have expired
	State    func(*kb.Document) kb.DocumentState // as clients see it
	Proto    func(*kb.Document) *granaryv1.Document
}

// List returns a page of documents, in order of creation or sorted by a field.
// inFilter applies the request's filter expression.
func (l *Lister) List(r *granaryv1.ListDocumentsRequest, inFilter func(*kb.Document) bool) (*granaryv1.ListDocumentsResponse, error) {
	matches := l.listFilter(r)
	listed := func(d *kb.Document) bool { return matches(d) && inFilter(d) }
	out, err := l.requestedPage(r, listed)
	if err != nil {
		return nil, err
	}
	switch {
	case r.GetCount() && (r.GetPageToken() != "" || r.GetAfter() != "" || r.GetOrderBy() != ""):
		out.StateCounts = l.listPage(r, l.KB.Documents.All, listed).GetStateCounts() // includes earlier pages
	case !r.GetCount() && r.GetBatch() != "":
		out.StateCounts = CountBatch(l.KB, r.GetBatch())
	}
	return out, nil
}

func (l *Lister) requestedPage(r *granaryv1.ListDocumentsRequest, listed func(*kb.Document) bool) (*granaryv1.ListDocumentsResponse, error) {
	if r.GetOrderBy() == "" {
		visit, err := Iterate(l.KB, r)
		if err != nil {
			return nil, err
		}
		return l.listPage(r, visit, listed), nil
	}
	inState := l.stateFilter(r.GetStates())
	page, token, err := sortedPage(l.KB, r, func(d *kb.Document) bool { return inState(d) && listed(d) })
	out := &granaryv1.ListDocumentsResponse{Revision: l.Revision, NextPageToken: token}
	for _, d := range page {
		out.Documents = append(out.Documents, l.Proto(d))
	}
	return out, err
}

// listPage fills a page and counts by state in a single pass. With many documents, memory access dominates the time.
func (l *Lister) listPage(r *granaryv1.ListDocumentsRequest, visit iter.Seq[*kb.Document], listed func(*kb.Document) bool) *granaryv1.ListDocumentsResponse {
	inState := l.stateFilter(r.GetStates())
	size, skip := wire.PageSize(r.GetPageSize(), 1000), r.GetSkip()
	out := &granaryv1.ListDocumentsResponse{Revision: l.Revision}
	var counts [kb.StateDeleting + 1]int64
	var last int64
	for d := range visit {
		if !listed(d) {
			continue
		}
		counts[l.State(d)]++
		switch {
		case out.GetNextPageToken() != "" || !inState(d):
		case skip > 0:
			skip--
		case len(out.Documents) < size:
			out.Documents, last = append(out.Documents, l.Proto(d)), d.CreatedSeq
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
		if d.State == kb.StateDeleting || l.KB.Access.Hides(d) || l.KB.Documents.Expired(d, l.Now) || r.GetBatch() != "" && d.Batch != r.GetBatch() {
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
func Iterate(k *kb.KB, r *granaryv1.ListDocumentsRequest) (iter.Seq[*kb.Document], error) {
	var from int64
	switch {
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
		return func(yield func(*kb.Document) bool) { k.Documents.After(max(from, first-1), yield) }, nil
	}
	if from == 0 {
		from = math.MaxInt64
	}
	return func(yield func(*kb.Document) bool) {
		k.Documents.Before(from, func(d *kb.Document) bool { return d.CreatedSeq >= first && yield(d) })
	}, nil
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
