package retrieval

import (
	"context"
	"strconv"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Searches that are asked again are answered from memory. Answers are kept in a group that
// ends with the next commit of the knowledge base, so none is older than the state that a
// search is asked of. What else they depend on is in their key, but for time: documents may
// have expired since. Who may search is decided before.

// answer is what is kept of a search. All who ask share it: it is read only.
//
// Most questions are asked once. So at first only what was found is kept, and the response when
// it is made of that for the second who asks.
type answer struct {
	found    *ranking
	response *granaryv1.SearchResponse // nil: it was asked once
}

// About what a hit takes in a ranking, and beside its texts in a response.
const (
	rankedBytes = 256
	hitBytes    = 1024
)

// key is of what an answer is made from; nil when it is not kept.
func (q *Query) key() []string {
	if q.answers == nil || q.stale || q.fallback != "" || q.request.GetExplain() {
		return nil
	}
	deterministic := proto.MarshalOptions{Deterministic: true}
	request, err := deterministic.Marshal(q.request)
	if err != nil {
		return nil
	}
	onTheWay, err := deterministic.Marshal(q.onTheWay)
	if err != nil {
		return nil
	}
	return []string{string(request), string(onTheWay), strconv.FormatInt(q.own, 10), strconv.FormatInt(q.tenant, 10)}
}

// answered gives the answer that somebody got a moment ago, if it is still the right one.
func (q *Query) answered(ctx context.Context, key []string) *granaryv1.SearchResponse {
	if key == nil {
		return nil
	}
	a, ok := cache.Find(q.answers, func(a *answer) bool {
		for _, h := range a.found.Hits {
			if d, _ := q.live(h); d == nil {
				return false
			}
		}
		return true
	}, key...)
	switch {
	case !ok:
		return nil
	case a.response != nil:
		return a.response
	}
	return q.again(ctx, key, a.found)
}

// again answers by what was found before; nil when not all of it is there any more.
func (q *Query) again(ctx context.Context, key []string, r *ranking) *granaryv1.SearchResponse {
	res := search.Result{Hits: r.Hits, Weights: r.Weights, Doubtful: r.Doubtful, Revision: r.Revision, Plan: search.Plan{NoPhrase: r.NoPhrase}}
	hits, moved, err := q.show(ctx, res)
	if err != nil || moved || q.partial || len(hits) != len(r.Hits) || q.gone() {
		q.partial = false
		return nil // the search itself says what is wrong
	}
	out := q.respond(res, hits)
	q.keep(key, out, res, true)
	return out
}

// keep keeps an answer for the next who asks, unless it would be a better one then; whole: with
// its response. It gives what the answer shows; nil when it is not kept.
func (q *Query) keep(key []string, out *granaryv1.SearchResponse, res search.Result, whole bool) *ranking {
	if key == nil || q.fallback != "" || q.unordered || q.partial {
		return nil
	}
	shown := res.Hits
	if len(shown) != len(out.GetHits()) || cap(shown) > len(shown) {
		shown = make([]search.Hit, 0, len(out.GetHits()))
		for _, h := range res.Hits {
			if d, _ := q.live(h); d != nil {
				shown = append(shown, h)
			}
		}
	}
	if len(shown) != len(out.GetHits()) { // something has changed just now
		return nil
	}
	a := &answer{found: &ranking{Revision: res.Revision, Hits: shown, Weights: res.Weights, Doubtful: res.Doubtful, NoPhrase: res.Plan.NoPhrase}}
	size := rankedBytes*(1+len(shown)) + 64*len(res.Weights)
	if whole {
		a.response, size = out, size+proto.Size(out)+hitBytes*(1+len(shown))
	}
	q.answers.Keep(a, size, key...)
	return a.found
}
