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

// The ranking cache shares search results with other nodes, and with this node after a restart. It is used
// only where a search costs clearly more than a lookup: in large knowledge bases, and with a reranker. A
// ranking holds chunk references and scores. Texts are always read from the store, so an erasure leaves no
// copy behind.
//
// A ranking is valid for one state of the knowledge base, which its key identifies by the hash of the last
// event. No two histories share a hash, not even those before and after a restore from backup.

// minSharedChunks is the index size from which a search takes several times as long as a lookup in the
// shared cache.
const minSharedChunks = 10_000

// rankingKind starts the keys. It changes when a release ranks differently, or encodes rankings differently.
const rankingKind = "ranking 5"

// ranking is the result of a search without its texts.
type ranking struct {
	Revision uint64             `json:"revision"`
	Hits     []search.Hit       `json:"hits"`
	Weights  map[string]float64 `json:"weights"`
	Doubtful bool               `json:"doubtful"`
	NoPhrase bool               `json:"no_phrase"`

	PhraseCheckTruncated bool `json:"phrase_check_truncated,omitempty"`

	Prefixes    []string            `json:",omitempty"`
	Expansions  map[string][]string `json:"expansions,omitempty"`
	Corrections search.Corrections  `json:"corrections,omitempty"`
}

var rankingCodec = cache.Codec[*ranking]{
	Encode: func(r *ranking) ([]byte, error) { return json.Marshal(r) },
	Decode: func(b []byte) (*ranking, int, error) {
		r := new(ranking)
		return r, len(b), json.Unmarshal(b, r)
	},
}

// sharedRankingEntry returns the shared cache's entry for this search, or nil if the ranking is not
// shared. key is the key of the result cache.
func (q *Query) sharedRankingEntry(key []string) *cache.Lookup[*ranking] {
	if q.page != nil { // its facets are content, which an erasure must not leave in the shared cache
		return nil
	}

	view := q.source.wholeView()
	if key == nil || q.target.StateHash == "" || !q.searcher.Cache.Shares() || view.HasLegacyTerms() ||
		!q.usesReranker() && view.Chunks() < minSharedChunks {
		return nil
	}
	applied, err := proto.MarshalOptions{Deterministic: true}.Marshal(wire.EffectiveProto(q.target.Config, 0, 0))
	if err != nil {
		return nil
	}
	parts := []string{
		rankingKind, q.target.Scope.UID, q.target.StateHash,
		key[0], string(applied), q.source.model.Name(), q.source.vectorStore,
	}
	if q.source.model.Rescorer != nil { // rescoring vectors are added without a commit
		parts = append(parts, q.source.model.Rescorer.Model(), strconv.Itoa(view.RescoringVectorCount()))
	}
	return cache.NewLookup(
		q.searcher.Cache,
		cache.Answers,
		cache.KeyOf(q.target.Scope.Tenant, parts...).In(q.target.KB),
		rankingCodec,
	)
}

// fromSharedRanking builds the response from a shared ranking. It returns nil on a cache miss, or if a hit
// is no longer valid.
func (q *Query) fromSharedRanking(
	ctx context.Context,
	key []string,
	entry *cache.Lookup[*ranking],
) *granaryv1.SearchResponse {
	r, _, ok := entry.Get(ctx)
	if !ok {
		return nil
	}
	return q.respondFromRanking(ctx, key, r)
}

// shareRanking stores a ranking in the shared cache, unless the index changed during the search.
func (q *Query) shareRanking(entry *cache.Lookup[*ranking], found *ranking) {
	if found != nil && int64(found.Revision) == q.target.Revision {
		entry.Put(found)
	}
}
