package retrieval

import (
	"context"
	"encoding/json"
	"strconv"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// What a search found is shared with other nodes, and with this one's next life, where finding
// it costs clearly more than asking for it: in large knowledge bases, and with a reranker. It is
// shared as places and scores. Texts are read anew, so that none is ever outside of the store,
// and what is erased there is erased.
//
// A ranking holds for one state of the knowledge base, which its key names by the hash of the
// last event. No two histories share one, not even those before and after a restored back-up.

// rankedFrom is the number of chunks from which a search takes several times as long as a look
// at what nodes share.
const rankedFrom = 10_000

// ranking is what a search found.
type ranking struct {
	Revision uint64             `json:"revision"`
	Hits     []search.Hit       `json:"hits"`
	Weights  map[string]float64 `json:"weights"`
	Doubtful bool               `json:"doubtful"`
	NoPhrase bool               `json:"no_phrase"`
}

var rankings = cache.Form[*ranking]{
	Write: func(r *ranking) ([]byte, error) { return json.Marshal(r) },
	Read: func(b []byte) (*ranking, int, error) {
		r := new(ranking)
		return r, len(b), json.Unmarshal(b, r)
	},
}

// ranked asks for what was found for the same question; nil when that is not shared. Key is
// that of the answer.
func (q *Query) ranked(key []string) *cache.Asked[*ranking] {
	view := q.view()
	if key == nil || q.state == "" || !q.searcher.Cache.Shares() || view.Dated() || !q.reranks() && view.Chunks() < rankedFrom {
		return nil
	}
	applied, err := proto.MarshalOptions{Deterministic: true}.Marshal(wire.EffectiveProto(q.eff, 0, 0))
	if err != nil {
		return nil
	}
	parts := []string{"ranking", q.scope.UID, q.state, key[0], string(applied), q.model.Name(), q.vectors}
	if q.model.Rescorer != nil { // its vectors come without a commit
		parts = append(parts, q.model.Rescorer.Model(), strconv.Itoa(view.Seconds()))
	}
	return cache.Ask(q.searcher.Cache, cache.Answers, cache.KeyOf(q.scope.Tenant, parts...).In(q.kbID), rankings)
}

// byRanking answers by what was found before; nil when there is nothing, or not all of it is
// there any more.
func (q *Query) byRanking(ctx context.Context, key []string, asked *cache.Asked[*ranking]) *granaryv1.SearchResponse {
	r, _, ok := asked.Recall(ctx)
	if !ok {
		return nil
	}
	return q.again(ctx, key, r)
}

// share tells others what was found, unless something has changed meanwhile.
func (q *Query) share(asked *cache.Asked[*ranking], found *ranking) {
	if found != nil && int64(found.Revision) == q.revision {
		asked.Remember(found)
	}
}
