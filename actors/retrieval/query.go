package retrieval

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/quality/searchlog"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/tracing"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Query is one search beside the mailbox. Everything in it is immutable or
// safe for concurrent use.
type Query struct {
	searcher    *Searcher
	model       *models.Model
	kbID        string
	scope       journal.Scope
	request     *granaryv1.SearchRequest
	filter      *search.Filter
	eff         kb.Effective
	own, tenant int64
	stale       bool
	retention   kb.Retention
	view        func() *search.View // the newest
	vectors     string              // store that has those which the view lacks; "": none does
	index       *Index
	docs        func(key any) (any, bool)
	gone        func() bool // the index was given up
	onTheWay    *granaryv1.DocumentsOnTheWay
	answers     *cache.Group // that hold for this state of the knowledge base
	state       string       // what names it for all nodes; "" when nothing does
	revision    int64
	side        *Overlay // nil: the present is searched
	current     int64    // the revision, if the request names one or a generation

	searches *searchlog.Recorder // nil: it is for a test question, and not told of

	language    string
	highlighter *search.Highlighter
	fallback    string
	failed      string // what did not answer, so that words had to
	message     string
	unordered   bool // the reranker did not answer
	partial     bool // something that the answer would have could not be read
	counted     bool
	steps       []*granaryv1.ExplainStep
	began       time.Time
	told        SearchStats
	span        tracing.Span
}

// errSucceeded: what was found has moved on, and another generation serves by now.
var errSucceeded = errors.New("actors: another generation serves")

// on has the query ask an index, by the model whose vectors that has.
func (q *Query) on(ix *Index, idx *search.Index) {
	q.index, q.vectors, q.model, q.eff.Model = ix, ix.Vectors, q.searcher.Models.Named(ix.Model), ix.Model
	q.view, q.docs, q.gone = idx.View, ix.Docs.Load, ix.Dropped.Load
}

// run answers the query. So many searches run on a node at a time: more would
// only make all of them slower and hold more memory.
func (q *Query) run(ctx context.Context) (*granaryv1.SearchResponse, error) {
	if q.side != nil {
		defer q.side.Searches.Add(-1)
		if err := q.awaitSide(ctx); err != nil {
			return nil, err
		}
	}
	if err := q.count(ctx); err != nil {
		return nil, err
	}
	key := q.key()
	if out := q.answered(ctx, key); out != nil {
		return out, nil
	}
	ranked := q.ranked(key)
	if out := q.byRanking(ctx, key, ranked); out != nil {
		return out, nil
	}
	turn := time.Now()
	select {
	case q.searcher.searching <- struct{}{}:
		defer func() { <-q.searcher.searching }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	q.told.Wait += time.Since(turn)
	if q.language = q.request.GetLanguage(); q.language == "" && q.needsLanguage() {
		q.language = q.view().Language(q.request.GetQuery()) // for models: words are searched in all languages of the index
	}
	vectors, err := q.embed(ctx)
	if err != nil {
		return nil, err
	}
	sq := search.Query{Text: q.request.GetQuery(), Language: q.language, Vectors: vectors, Second: q.second(ctx), Mode: q.mode(),
		Scaled: q.model.Name() == embed.BuiltinModel,
		Fusion: fusionOf(q.eff.Fusion), TopN: q.depth(), Candidates: q.eff.Candidates, KeywordWeight: keywordWeight(q.eff),
		MinScore: q.eff.MinScore, Diversity: q.eff.Diversity, Filter: q.filter, Explain: q.request.GetExplain(), Texts: q.searched, Outside: q.withFormer(q.outside())}
	start := time.Now()
	var res search.Result
	var hits []*granaryv1.Hit
	for try, moved := 1, true; moved && try <= maxSearches; try++ {
		if res, err = q.find(ctx, &sq); err != nil {
			return nil, searchError(err)
		}
		q.told.scanned(res.Plan)
		if res.Hits, err = q.rerank(ctx, res); err != nil {
			return nil, err
		}
		if hits, moved, err = q.show(ctx, res); err != nil {
			return nil, err
		}
		if moved && q.index.successor.Load() != nil {
			return nil, errSucceeded
		}
	}
	if q.gone() {
		return nil, grain.TryAgain(IndexRetry, "the index was given up meanwhile")
	}
	q.step("search", time.Since(start), res.Plan.Why)
	out := q.respond(res, hits)
	if q.request.GetExplain() {
		out.Explain = q.explain(res)
	}
	q.share(ranked, q.keep(key, out, res, false))
	return out, nil
}

// needsLanguage tells whether anybody would read the language of the question. A service is not told.
func (q *Query) needsLanguage() bool {
	model := q.model.Name()
	own := model == embed.BuiltinModel || model == embed.FormerModel || q.model.Rescorer != nil
	return q.request.GetExplain() || own && q.eff.Mode != kb.ModeKeyword
}

// show reads what was found, and marks what answers the question.
func (q *Query) show(ctx context.Context, res search.Result) (hits []*granaryv1.Hit, moved bool, err error) {
	q.highlighter = res.Highlighter(q.request.GetQuery())
	return q.hits(ctx, res.Hits)
}

// respond says what was found, and how.
func (q *Query) respond(res search.Result, hits []*granaryv1.Hit) *granaryv1.SearchResponse {
	if res.Plan.NoPhrase {
		q.message = cmp.Or(q.message, noPhrase(hits))
	}
	method, message := q.weaker()
	return &granaryv1.SearchResponse{Hits: hits, Revision: int64(res.Revision), FallbackUsed: method, Message: message, Stale: q.stale,
		Applied: q.applied(), OnTheWay: q.onTheWay, CurrentRevision: q.current,
		Doubtful: res.Doubtful && len(hits) > 0}
}

// applied is how answers tell of some settings. They share it, so it is read only.
type applied struct {
	eff         kb.Effective
	own, tenant int64
	told        *granaryv1.EffectiveConfig
}

// applied gives the settings of the search, which are mostly those of the one before.
func (q *Query) applied() *granaryv1.EffectiveConfig {
	a := q.index.applied.Load()
	if a == nil || a.eff != q.eff || a.own != q.own || a.tenant != q.tenant {
		a = &applied{q.eff, q.own, q.tenant, wire.EffectiveProto(q.eff, q.own, q.tenant)}
		q.index.applied.Store(a)
	}
	return a.told
}

// mode is the one asked for, unless what it needs is not there.
func (q *Query) mode() search.Mode {
	if q.fallback != "" {
		return search.ModeKeyword
	}
	switch q.eff.Mode {
	case kb.ModeVector:
		return search.ModeVector
	case kb.ModeKeyword:
		return search.ModeKeyword
	}
	return search.ModeHybrid
}

// keywordWeight is the weight that somebody set; without one, each question gets its own.
func keywordWeight(e kb.Effective) *float64 {
	if e.Sources.Of("retrieval.keyword_weight") == kb.LayerBuiltIn {
		return nil
	}
	return &e.KeywordWeight
}

func fusionOf(f kb.Fusion) search.Fusion {
	if f == kb.FusionReciprocalRank {
		return search.FusionReciprocalRank
	}
	return search.FusionConvex
}

// countTime is how long a search waits to hear whether it may use vectors.
const countTime = time.Second

// count takes the vector operation of a search by vectors. A hybrid search for which there
// is none is answered by words, which it asks for as well, and the answer says so; one that
// asks for vectors alone is refused.
func (q *Query) count(ctx context.Context) error {
	if q.searcher.Meters == nil || q.eff.Mode == kb.ModeKeyword || q.counted {
		return nil
	}
	q.counted = true
	within, cancel := context.WithTimeout(ctx, countTime)
	defer cancel()
	start := time.Now()
	_, err := q.searcher.Meters.Take(within, q.scope.Tenant, kb.MeterVectors)
	if err == nil {
		return nil
	}
	own, ok := errors.AsType[*kb.Error](err)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case !ok:
		own = kb.Errorf(kb.CodeUnavailable, kb.ReasonUnavailable, "The tenant's limits cannot be read now; try again.").After(time.Second)
	}
	if q.eff.Mode == kb.ModeVector {
		return own
	}
	why := "the limit of vector operations cannot be read now"
	if own.Reason == kb.ReasonVectorLimit {
		why = fmt.Sprintf("the limit of %s vector operations a minute is reached", own.Metadata["limit"])
	}
	q.fallback, q.message = "keyword_search", why+"; results are by words only"
	q.step("count", time.Since(start), why)
	return nil
}

// embed makes the query's vectors. An embedder that is down costs ranking, not
// the answer: words are searched instead, and the answer says so.
func (q *Query) embed(ctx context.Context) ([]pipeline.QueryVector, error) {
	if q.eff.Mode == kb.ModeKeyword || q.fallback != "" {
		return nil, nil
	}
	start := time.Now()
	v, err := q.searcher.question(ctx, q.model, q.scope.Tenant, embed.Input{Text: q.request.GetQuery(), Language: q.language})
	q.step("embed", time.Since(start), q.model.Name())
	if err == nil {
		return v, nil
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	q.fallBack("the embedding model did not answer")
	if q.model.Outage == nil { // else the embedder tells once, not for each query
		q.searcher.Logger.Warn("query not embedded", "error", err)
	}
	return nil, nil
}

// fallBack has words answer, since something else failed.
func (q *Query) fallBack(failed string) {
	q.fallback, q.failed, q.message = "keyword_search", failed, failed+"; results are by words only"
}

// fail gives the error of a search. If words failed, too, it says first what kept the search from
// being answered as it was asked.
func (q *Query) fail(err error) error {
	own, ok := errors.AsType[*kb.Error](err)
	if q.failed == "" || !ok || own.Code != kb.CodeUnavailable || grain.IsUnapplied(err) {
		return err
	}
	return kb.Errorf(own.Code, own.Reason, "%s, and a search by words failed, too: %s", q.failed, own.Message).After(own.RetryAfter)
}

func searchError(err error) error {
	if errors.Is(err, search.ErrUnreadable) {
		return grain.TryAgain(IndexRetry, "the index has to be loaded again")
	}
	if errors.Is(err, search.ErrInvalidQuery) {
		return errorOf(kb.CodeInvalidArgument, kb.ReasonRequestInvalid, err)
	}
	return err
}

func errorOf(code kb.Code, reason string, err error) error {
	return kb.Errorf(code, reason, "%v", err)
}
