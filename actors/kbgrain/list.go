package kbgrain

import (
	"bytes"
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// listDocuments returns a page of documents, in order of creation or sorted by a field.
// inFilter applies the request's filter expression.
func (g *kbGrain) listDocuments(r *granaryv1.ListDocumentsRequest, inFilter func(*kb.Document) bool) *nodev1.KnowledgeBaseReply {
	matches := g.listFilter(r)
	listed := func(d *kb.Document) bool { return matches(d) && inFilter(d) }
	out, err := g.requestedPage(r, listed)
	if err != nil {
		return wire.ErrorReply(err)
	}
	switch {
	case r.GetCount() && (r.GetPageToken() != "" || r.GetAfter() != "" || r.GetOrderBy() != ""):
		out.StateCounts = g.listPage(r, g.kb.All, listed).GetStateCounts() // includes earlier pages
	case !r.GetCount() && r.GetBatch() != "":
		out.StateCounts = batchCounts(g.kb, r.GetBatch())
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Documents{Documents: out}}
}

func (g *kbGrain) requestedPage(r *granaryv1.ListDocumentsRequest, listed func(*kb.Document) bool) (*granaryv1.ListDocumentsResponse, error) {
	if r.GetOrderBy() == "" {
		visit, err := listIterator(g.kb, r)
		if err != nil {
			return nil, err
		}
		return g.listPage(r, visit, listed), nil
	}
	inState := g.stateFilter(r.GetStates())
	page, token, err := sortedPage(g.kb, r, func(d *kb.Document) bool { return inState(d) && listed(d) })
	out := &granaryv1.ListDocumentsResponse{Revision: g.Head(), NextPageToken: token}
	for _, d := range page {
		out.Documents = append(out.Documents, g.documentProto(d))
	}
	return out, err
}

// listPage fills a page and counts by state in a single pass. With many documents, memory access dominates the time.
func (g *kbGrain) listPage(r *granaryv1.ListDocumentsRequest, visit iter.Seq[*kb.Document], listed func(*kb.Document) bool) *granaryv1.ListDocumentsResponse {
	inState := g.stateFilter(r.GetStates())
	size, skip := wire.PageSize(r.GetPageSize(), 1000), r.GetSkip()
	out := &granaryv1.ListDocumentsResponse{Revision: g.Head()}
	var counts [kb.StateDeleting + 1]int64
	var last int64
	for d := range visit {
		if !listed(d) {
			continue
		}
		counts[g.visibleState(d)]++
		switch {
		case out.GetNextPageToken() != "" || !inState(d):
		case skip > 0:
			skip--
		case len(out.Documents) < size:
			out.Documents, last = append(out.Documents, g.documentProto(d)), d.CreatedSeq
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
func (g *kbGrain) listFilter(r *granaryv1.ListDocumentsRequest) func(*kb.Document) bool {
	hashes, hasPart, now := setOf(r.GetSha256()), substringMatcher(r.GetNameContains()), g.cfg.Now()
	return func(d *kb.Document) bool {
		if d.State == kb.StateDeleting || g.kb.Hides(d) || g.kb.Expired(d, now) || r.GetBatch() != "" && d.Batch != r.GetBatch() {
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
func (g *kbGrain) stateFilter(states []granaryv1.DocumentState) func(*kb.Document) bool {
	return func(d *kb.Document) bool {
		return len(states) == 0 || slices.Contains(states, granaryv1.DocumentState(g.visibleState(d)))
	}
}

// visibleState returns the state that clients see, including the stages that only a run knows. It must not
// allocate, because lists call it for every document.
func (g *kbGrain) visibleState(d *kb.Document) kb.DocumentState {
	if g.work != nil {
		if p := g.work.progress.find(d); p != nil {
			return p.state
		}
	}
	return d.State
}

// listIterator iterates over the candidates for a list, in its order, starting after its page token or cursor.
func listIterator(k *kb.KB, r *granaryv1.ListDocumentsRequest) (iter.Seq[*kb.Document], error) {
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
		return func(yield func(*kb.Document) bool) { k.After(max(from, first-1), yield) }, nil
	}
	if from == 0 {
		from = math.MaxInt64
	}
	return func(yield func(*kb.Document) bool) {
		k.Before(from, func(d *kb.Document) bool { return d.CreatedSeq >= first && yield(d) })
	}, nil
}

// substringMatcher returns a case-insensitive substring test. All calls share one buffer.
func substringMatcher(part string) func(name string) bool {
	wanted := []byte(strings.ToLower(part))
	var buffer []byte
	return func(name string) bool {
		lower := buffer[:0]
		for _, r := range name {
			if r >= utf8.RuneSelf || 'A' <= r && r <= 'Z' {
				r = unicode.ToLower(r)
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
