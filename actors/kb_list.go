package actors

import (
	"math"
	"slices"
	"strings"

	"granary.dev/granary/actors/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// listDocuments gives a page of documents in order of creation, or the other way round.
func (g *kbGrain) listDocuments(r *granaryv1.ListDocumentsRequest) *nodev1.KnowledgeBaseReply {
	if err := g.kb.Exists(); err != nil {
		return errorReply(err)
	}
	visit, err := g.listed(r)
	if err != nil {
		return errorReply(err)
	}
	listed, inState := g.filterOf(r), g.inStates(r.GetStates())
	size, skip := pageSize(r.GetPageSize(), 1000), r.GetSkip()
	out := &granaryv1.ListDocumentsResponse{Revision: g.head}
	switch {
	case r.GetCount():
		out.StateCounts = g.countByState(listed)
	case r.GetBatch() != "":
		out.StateCounts = g.batchCounts(r.GetBatch())
	}
	last := int64(0)
	visit(func(d *kb.Document) bool {
		if !inState(d) || !listed(d) {
			return true
		}
		if skip > 0 {
			skip--
			return true
		}
		if len(out.Documents) == size {
			out.NextPageToken = makePageToken("d", last)
			return false
		}
		out.Documents = append(out.Documents, g.document(d))
		last = d.CreatedSeq
		return true
	})
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Documents{Documents: out}}
}

// listed gives what visits the documents that may be in a list, in its order, from where it
// goes on.
func (g *kbGrain) listed(r *granaryv1.ListDocumentsRequest) (func(func(*kb.Document) bool), error) {
	var from int64
	switch {
	case r.GetPageToken() != "":
		var ok bool
		if from, ok = pageToken(r.GetPageToken(), "d"); !ok {
			return nil, pageTokenError()
		}
	case r.GetAfter() != "":
		if from = g.kb.CreatedSeq(docID(r.GetAfter())); from == 0 {
			return nil, unknownPlace(r.GetAfter())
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

// unknownPlace refuses to go on after something that nobody remembers.
func unknownPlace(name string) error {
	return kb.Errorf(kb.CodeInvalidArgument, kb.ReasonPageTokenInvalid, "%q is not in the list, nor was it a short time ago", name)
}

// filterOf tells which documents a list is about, whatever their state.
func (g *kbGrain) filterOf(r *granaryv1.ListDocumentsRequest) func(*kb.Document) bool {
	hashes, part, now := setOf(r.GetSha256()), strings.ToLower(r.GetNameContains()), g.deps.Now()
	return func(d *kb.Document) bool {
		if d.State == kb.StateDeleting || g.kb.Expired(d, now) || r.GetBatch() != "" && d.Batch != r.GetBatch() {
			return false
		}
		if part != "" && !strings.Contains(strings.ToLower(firstOf(d.Name, d.ID)), part) {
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

func (g *kbGrain) countByState(listed func(*kb.Document) bool) map[string]int64 {
	var counts [kb.StateDeleting + 1]int64
	for d := range g.kb.All {
		if listed(d) {
			counts[g.shownState(d)]++
		}
	}
	out := make(map[string]int64)
	for state, n := range counts {
		if n > 0 {
			out[kb.DocumentState(state).String()] = n
		}
	}
	return out
}

func setOf[T comparable](list []T) map[T]bool {
	out := make(map[T]bool, len(list))
	for _, v := range list {
		out[v] = true
	}
	return out
}
