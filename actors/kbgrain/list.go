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

// listDocuments gives a page of documents in order of creation, or the other way round.
func (g *kbGrain) listDocuments(r *granaryv1.ListDocumentsRequest) *nodev1.KnowledgeBaseReply {
	if err := g.kb.Exists(); err != nil {
		return wire.ErrorReply(err)
	}
	visit, err := g.listed(r)
	if err != nil {
		return wire.ErrorReply(err)
	}
	out := g.pageOf(r, visit)
	switch {
	case r.GetCount() && (r.GetPageToken() != "" || r.GetAfter() != ""):
		out.StateCounts = g.pageOf(r, g.kb.All).GetStateCounts() // those of earlier pages, too
	case !r.GetCount() && r.GetBatch() != "":
		out.StateCounts = g.batchCounts(r.GetBatch())
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Documents{Documents: out}}
}

// pageOf fills a page and counts in one pass: with many documents, the time goes into fetching
// each from memory.
func (g *kbGrain) pageOf(r *granaryv1.ListDocumentsRequest, visit iter.Seq[*kb.Document]) *granaryv1.ListDocumentsResponse {
	listed, inState := g.filterOf(r), g.inStates(r.GetStates())
	size, skip := wire.PageSize(r.GetPageSize(), 1000), r.GetSkip()
	out := &granaryv1.ListDocumentsResponse{Revision: g.Head()}
	var counts [kb.StateDeleting + 1]int64
	var last int64
	for d := range visit {
		if !listed(d) {
			continue
		}
		counts[g.shownState(d)]++
		switch {
		case out.GetNextPageToken() != "" || !inState(d):
		case skip > 0:
			skip--
		case len(out.Documents) < size:
			out.Documents, last = append(out.Documents, g.document(d)), d.CreatedSeq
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

// listed gives what visits the documents that may be in a list, in its order, from where it
// goes on.
func (g *kbGrain) listed(r *granaryv1.ListDocumentsRequest) (func(func(*kb.Document) bool), error) {
	var from int64
	switch {
	case r.GetPageToken() != "":
		var ok bool
		if from, ok = wire.ParsePageToken(r.GetPageToken(), "d"); !ok {
			return nil, wire.PageTokenError()
		}
	case r.GetAfter() != "":
		if from = g.kb.CreatedSeq(wire.DocumentID(r.GetAfter())); from == 0 {
			return nil, wire.UnknownCursorError(r.GetAfter())
		}
	}
	first := int64(0)
	if r.GetBatch() != "" {
		var counts map[kb.DocumentState]int
		if counts, first = g.kb.Batch(r.GetBatch()); len(counts) == 0 {
			return func(func(*kb.Document) bool) {}, nil
		}
	}
	if r.GetOrder() != granaryv1.ListOrder_LIST_ORDER_NEWEST_FIRST {
		return func(yield func(*kb.Document) bool) { g.kb.After(max(from, first-1), yield) }, nil
	}
	if from == 0 {
		from = math.MaxInt64
	}
	return func(yield func(*kb.Document) bool) {
		g.kb.Before(from, func(d *kb.Document) bool { return d.CreatedSeq >= first && yield(d) })
	}, nil
}

// filterOf tells which documents a list is about, whatever their state.
func (g *kbGrain) filterOf(r *granaryv1.ListDocumentsRequest) func(*kb.Document) bool {
	hashes, hasPart, now := setOf(r.GetSha256()), containing(r.GetNameContains()), g.cfg.Now()
	return func(d *kb.Document) bool {
		if d.State == kb.StateDeleting || g.kb.Expired(d, now) || r.GetBatch() != "" && d.Batch != r.GetBatch() {
			return false
		}
		if r.GetNameContains() != "" && !hasPart(cmp.Or(d.Name, d.ID)) {
			return false
		}
		return strings.HasPrefix(d.Origin, r.GetOriginPrefix()) && (!r.GetWithoutOrigin() || d.Origin == "") &&
			(r.GetDisplayName() == "" || d.Name == r.GetDisplayName()) && (len(hashes) == 0 || hashes[d.Source.SHA256])
	}
}

// inStates tells which documents are in one of some states; without any, all are.
func (g *kbGrain) inStates(states []granaryv1.DocumentState) func(*kb.Document) bool {
	return func(d *kb.Document) bool {
		return len(states) == 0 || slices.Contains(states, granaryv1.DocumentState(g.shownState(d)))
	}
}

// shownState is the state that clients see: a run knows of stages that are in no event. It
// allocates nothing, since lists ask it of every document.
func (g *kbGrain) shownState(d *kb.Document) kb.DocumentState {
	if d.State.Processing() && g.work != nil {
		if p := g.work.progress[d.ID]; p != nil && p.version == d.Version {
			return p.state
		}
	}
	return d.State
}

// containing tells which names have a part in them, in upper or lower case. All share one buffer.
func containing(part string) func(name string) bool {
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
