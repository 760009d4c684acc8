package retrieval

import (
	"context"
	"fmt"
	"strconv"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/recency"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The result cache answers repeated searches from memory. Its entries belong to a cache group that is
// dropped at the knowledge base's next commit, so no entry is older than the state being searched. The key
// covers everything else that a result depends on, except time: each lookup checks that no document has
// expired. Authorization happens before the lookup, and the key includes a restricted caller's principals.

// cachedResult is an entry of the result cache. It is shared between searches and must not be modified.
//
// Most queries occur once. So the first search caches only the ranking, and the second adds the response.
type cachedResult struct {
	found    *ranking
	response *granaryv1.SearchResponse // nil until the query is repeated
}

// Approximate sizes of a hit in bytes: in a ranking, and in a response without its texts.
const (
	rankedHitBytes = 256
	hitBytes       = 1024
)

// cacheKey returns the key of this search in the result cache, or nil if it is not cacheable.
func (q *Query) cacheKey() []string {
	if q.target.Results == nil || q.target.Stale || q.status.fallback != "" || q.request.GetExplain() {
		return nil
	}
	deterministic := proto.MarshalOptions{Deterministic: true}
	request, err := deterministic.Marshal(q.request)
	if err != nil {
		return nil
	}
	if q.scopeFilter != "" { // a quote cannot start an encoded request
		request = append(strconv.AppendQuote(nil, q.scopeFilter), request...)
	}
	if q.target.Config.RecencyWeight > 0 {
		request = append(fmt.Appendf(nil, "day %d ", recency.Day(q.searcher.Now())), request...)
	}
	pending, err := deterministic.Marshal(q.target.Pending)
	if err != nil {
		return nil
	}
	if q.target.Interim.Documents > 0 {
		pending = fmt.Append(pending, q.target.Interim.Documents, q.target.Interim.TimeLeft.GetSeconds())
	}
	return []string{
		q.source.access.cacheKey() + string(request),
		string(pending),
		strconv.FormatInt(q.target.ConfigVersion, 10),
		strconv.FormatInt(q.target.TenantVersion, 10),
	}
}

// fromResultCache returns the cached response, or nil if there is no valid one.
func (q *Query) fromResultCache(ctx context.Context, key []string) *granaryv1.SearchResponse {
	if key == nil {
		return nil
	}
	a, ok := cache.Find(q.target.Results, func(a *cachedResult) bool {
		for _, h := range a.found.Hits {
			if d, _ := q.liveDocument(h); d == nil {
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
	return q.respondFromRanking(ctx, key, a.found)
}

// respondFromRanking builds a response from a cached ranking. It returns nil if a hit is no longer valid.
func (q *Query) respondFromRanking(ctx context.Context, key []string, r *ranking) *granaryv1.SearchResponse {
	res := search.Result{
		Hits:          r.Hits,
		Weights:       r.Weights,
		Expansions:    r.Expansions,
		Prefixes:      r.Prefixes,
		LowConfidence: r.Doubtful,
		Revision:      r.Revision,
		Plan:          search.Plan{NoPhrase: r.NoPhrase, PhraseCheckTruncated: r.PhraseCheckTruncated},
	}
	q.reading.corrections = r.Corrections
	hits, replacedAny, err := q.highlightHits(ctx, res)
	if err != nil || replacedAny || q.status.partial || len(hits) != len(r.Hits) || q.source.isDropped() {
		q.status.partial = false
		return nil // the full search reports the error, if there is one
	}
	out := q.buildResponse(res, hits)
	q.cacheResult(key, out, res, true)
	return out
}

// cacheResult caches a result and returns its ranking. withResponse caches the response too. A degraded
// result is not cached, and the ranking is then nil.
func (q *Query) cacheResult(
	key []string,
	out *granaryv1.SearchResponse,
	res search.Result,
	withResponse bool,
) *ranking {
	if key == nil || q.status.isDegraded() {
		return nil
	}
	shown := res.Hits
	if len(shown) != len(out.GetHits()) || cap(shown) > len(shown) {
		shown = make([]search.Hit, 0, len(out.GetHits()))
		for _, h := range res.Hits {
			if d, _ := q.liveDocument(h); d != nil {
				shown = append(shown, h)
			}
		}
	}
	if len(shown) != len(out.GetHits()) { // a document changed while the response was built
		return nil
	}
	a := &cachedResult{found: &ranking{
		Revision:    res.Revision,
		Hits:        shown,
		Weights:     res.Weights,
		Doubtful:    res.LowConfidence,
		NoPhrase:    res.Plan.NoPhrase,
		Expansions:  res.Expansions,
		Prefixes:    res.Prefixes,
		Corrections: q.reading.corrections,

		PhraseCheckTruncated: res.Plan.PhraseCheckTruncated,
	}}
	size := rankedHitBytes*(1+len(shown)) + 64*len(res.Weights) + 32*len(res.Prefixes) + 64*len(q.reading.corrections)
	for _, terms := range res.Expansions {
		size += 32 * len(terms)
	}
	if withResponse {
		a.response, size = out, size+responseBytes(out)+q.recordBytes
	}
	q.target.Results.Put(a, size, key...)
	return a.found
}

// responseBytes estimates the memory of a response without its records. [proto.Size] reads maps by reflection, and
// would take almost as long as sending the response.
func responseBytes(out *granaryv1.SearchResponse) int {
	size := hitBytes + len(out.GetMessage()) + len(out.GetNextPageToken()) + sizeOfAll(out.GetFacets())
	size += len(out.GetCorrectedQuery()) + sizeOfAll(out.GetUnknownKeys()) + sizeOfAll(out.GetContext())

	for _, h := range out.GetHits() {
		size += hitBytes + len(h.GetText()) + len(h.GetSnippetHtml()) + len(h.GetTitle()) + len(h.GetSourceUrl())
		size += sizeOfAll(h.GetBefore()) + sizeOfAll(h.GetAfter()) + sizeOfAll(h.GetLinks())
		size += sizeOfAll(h.GetHighlights()) + sizeOfAll(h.GetSections())

		for _, heading := range h.GetHeadings() {
			size += len(heading)
		}
		for key, value := range h.GetMetadata() {
			size += len(key) + len(value)
		}
		for key, value := range h.GetTypedMetadata() {
			size += len(key) + proto.Size(value)
		}
	}
	return size
}

func sizeOfAll[M proto.Message](messages []M) (size int) {
	for _, m := range messages {
		size += proto.Size(m)
	}
	return size
}
