package actors

import (
	"sync"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/cache"
	"granary.dev/granary/actors/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Searches that are asked again are answered from memory. Answers are kept in a group that
// ends with the next commit of the knowledge base, so none is older than the state that a
// search is asked of. What else they depend on is in their key, but for time: documents may
// have expired since. Who may search is decided before.

// answer is what is kept of a search. All who ask share it: it is read only.
//
// Most questions are asked once. So it stays encoded until it is asked for, and the garbage
// collector need not walk through hundreds of objects for each.
type answer struct {
	response func() *granaryv1.SearchResponse
	hits     []search.Hit // whose documents it shows
}

// hitBytes is about what a hit takes beside its texts.
const hitBytes = 1024

// key is of what an answer is made from; nil when it is not kept.
func (q *query) key() []string {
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
	return []string{string(request), string(onTheWay), itoa(q.own), itoa(q.tenant)}
}

// answered gives the answer that somebody got a moment ago, if it is still the right one.
func (q *query) answered(key []string) *granaryv1.SearchResponse {
	if key == nil {
		return nil
	}
	a, ok := cache.Find(q.answers, func(a *answer) bool {
		for _, h := range a.hits {
			if d, _ := q.live(h); d == nil {
				return false
			}
		}
		return true
	}, key...)
	if !ok {
		return nil
	}
	return a.response()
}

// keep keeps an answer for the next who asks, unless it would be a better one then. It gives
// the hits that the answer shows; nil when it is not kept.
func (q *query) keep(key []string, out *granaryv1.SearchResponse, found []search.Hit) []search.Hit {
	if key == nil || q.fallback != "" || q.unordered || q.partial {
		return nil
	}
	shown := make([]search.Hit, 0, len(out.GetHits()))
	for _, h := range found {
		if d, _ := q.live(h); d != nil {
			shown = append(shown, h)
		}
	}
	if len(shown) != len(out.GetHits()) { // something has changed just now
		return nil
	}
	encoded, err := proto.Marshal(out)
	if err != nil {
		return nil
	}
	response := sync.OnceValue(func() *granaryv1.SearchResponse {
		r := new(granaryv1.SearchResponse)
		if proto.Unmarshal(encoded, r) != nil {
			return nil // and the search is made anew
		}
		return r
	})
	q.answers.Keep(&answer{response, shown}, len(encoded)+hitBytes*(1+len(shown)), key...)
	return shown
}
