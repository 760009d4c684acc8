package kbread

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/column"
	"granary.dev/granary/internal/search/filter"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Lister lists documents as one caller sees them.
type Lister struct {
	Docs  kb.View
	Hides func(*kb.Document) bool             // by access rules or expiry
	State func(*kb.Document) kb.DocumentState // as clients see it

	Index     *Index // nil: the documents are scanned
	HidesNone bool   // Hides is false for all documents
}

// Page is a page of a list.
type Page struct {
	Documents     []*kb.Document
	NextPageToken string
	StateCounts   map[string]int64 // only if the request asks to count
}

// Query is a validated request for a list.
type Query struct {
	request *granaryv1.ListDocumentsRequest
	filter  *filter.Filter
	order   documentOrder
	after   *column.SortKey // nil for the first page
	first   int64           // no listed document has a lower CreatedSeq
}

// NewQuery resolves the order and the cursor of a request, on the mailbox. f replaces its filter expression.
func NewQuery(k *kb.KB, r *granaryv1.ListDocumentsRequest, f *filter.Filter) (_ *Query, err error) {
	if _, err := kb.ParseFolder("folder", r.GetFolder()); err != nil {
		return nil, err
	}

	q := &Query{
		request: r,
		filter:  f,
		order:   creationOrder(r.GetOrder() == granaryv1.ListOrder_LIST_ORDER_NEWEST_FIRST),
	}
	from, valid := int64(0), true
	switch {
	case r.GetOrderBy() != "":
		if q.order, err = parseOrder(r); err == nil && r.GetPageToken() != "" {
			q.after = new(column.SortKey)
			*q.after, valid = parseSortToken(r.GetPageToken())
		}
	case r.GetPageToken() != "":
		from, valid = wire.ParsePageToken(r.GetPageToken(), "d", 0)
	case r.GetAfter() != "":
		if from = k.CreatedSeq(wire.ResourceID(r.GetAfter())); from == 0 {
			return nil, wire.UnknownCursorError(r.GetAfter())
		}
	}
	if !valid {
		return nil, wire.PageTokenError()
	}
	if from != 0 {
		q.after = new(q.order.KeyOf("", kb.ValueText, from))
	}
	if r.GetBatch() != "" {
		var counts map[kb.DocumentState]int
		if counts, q.first = k.Batch(r.GetBatch()); len(counts) == 0 {
			q.first = math.MaxInt64
		}
	}
	return q, err
}

func (q *Query) pageSize() int { return wire.PageSize(q.request.GetPageSize(), 1000) }

// InCreationOrder yields the candidates for a page, in the query's direction.
func (q *Query) InCreationOrder(docs kb.View) iter.Seq[*kb.Document] {
	first, last := q.first, int64(math.MaxInt64)
	switch {
	case q.after == nil || q.request.GetOrderBy() != "":
	case q.order.Descending:
		last = q.after.Created - 1
	default:
		first = max(first, min(q.after.Created, last-1)+1)
	}
	if q.order.Descending { // also for a sort: values often rise with time, and it is fastest if the best come first
		return docs.Between(first, last).ScanBackward
	}
	return docs.Between(first, last).Scan
}

// List returns a page of documents. If ctx ends, a page with a filter expression or from the index is incomplete.
func (l *Lister) List(ctx context.Context, q *Query) Page {
	matches := l.listFilter(q.request)
	listed := func(d *kb.Document) bool {
		return matches(d) && (q.filter == nil || ctx.Err() == nil && MatchesFilter(q.filter, d))
	}
	if l.Index != nil {
		if out, ok := l.listIndexed(ctx, q, listed); ok {
			return out
		}
	}
	candidates := q.InCreationOrder(l.Docs)
	if q.request.GetOrderBy() != "" {
		candidates = l.sorted(q, candidates, listed)
	}
	out := l.page(q, candidates, listed)
	if q.request.GetCount() {
		out.StateCounts = l.countStates(l.Docs.Between(q.first, math.MaxInt64).Scan, listed)
	}
	return out
}

// page fills a page from candidates that are in the query's order.
func (l *Lister) page(q *Query, candidates iter.Seq[*kb.Document], listed func(*kb.Document) bool) (out Page) {
	inState, size, skip := l.stateFilter(q.request.GetStates()), q.pageSize(), q.request.GetSkip()
	for d := range candidates {
		switch {
		case !inState(d) || !listed(d):
		case skip > 0:
			skip--
		case len(out.Documents) < size:
			out.Documents = append(out.Documents, l.Docs.Get(d.ID)) // a scan reuses d
		default:
			out.NextPageToken = q.tokenAfter(out.Documents[size-1])
			return out
		}
	}
	return out
}

func (q *Query) tokenAfter(d *kb.Document) string {
	if q.request.GetOrderBy() == "" {
		return wire.FormatPageToken("d", d.CreatedSeq)
	}
	return sortToken(q.order.keyOf(d))
}

func (l *Lister) countStates(candidates iter.Seq[*kb.Document], listed func(*kb.Document) bool) map[string]int64 {
	counts := make(map[string]int64)
	for d := range candidates {
		if listed(d) {
			counts[l.State(d).String()]++
		}
	}
	return counts
}

// hasFieldFilters reports whether a request sets any of the fields that [Lister.listFilter] reads.
func hasFieldFilters(r *granaryv1.ListDocumentsRequest) bool {
	return cmp.Or(r.GetBatch(), r.GetNameContains(), r.GetOriginPrefix(), r.GetDisplayName(), r.GetFolder()) != "" ||
		r.GetWithoutSubfolders() ||
		r.GetWithoutOrigin() ||
		r.GetWithWarnings() ||
		r.GetReaderState() != granaryv1.ReaderState_READER_STATE_UNSPECIFIED ||
		r.GetWithVerification() ||
		len(r.GetSha256()) > 0
}

// listFilter returns a predicate for all filters of a request except the states and the filter expression.
func (l *Lister) listFilter(r *granaryv1.ListDocumentsRequest) func(*kb.Document) bool {
	hashes, hasPart := setOf(r.GetSha256()), substringMatcher(r.GetNameContains())
	isInFolder := l.folderFilter(r)
	return func(d *kb.Document) bool {
		if d.State == kb.StateDeleting || l.Hides(d) || r.GetBatch() != "" && d.Batch != r.GetBatch() {
			return false
		}
		if r.GetWithWarnings() && len(d.Content.Warnings) == 0 || !isInFolder(d) || !hasReaderState(r, d) {
			return false
		}
		if r.GetWithVerification() && d.Verification == nil {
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
	listed := l.listFilter(&granaryv1.ListDocumentsRequest{
		NameContains: f.GetNameContains(),
		WithWarnings: f.GetWithWarnings(),
		ReaderState:  f.GetReaderState(),
		Folder:       f.GetFolder(),
	})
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
