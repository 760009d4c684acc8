package retrieval

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/quality/searchlog"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/filter"
	"granary.dev/granary/internal/search/highlight"
	"granary.dev/granary/internal/tracing"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Query is one search. It runs off the knowledge base's mailbox, so everything that it shares with
// the grain is immutable or safe for concurrent use.
type Query struct {
	searcher   *Searcher
	request    *granaryv1.SearchRequest
	filter     *filter.Filter
	embeddings []*nodev1.QueryEmbedding // that came with the request
	part       *nodev1.SearchPart       // nil: the search stands alone
	page       *resultsPage             // nil: a plain search
	keys       []string                 // the metadata keys that the request names

	scopeFilter string // see [Request.Restrict]
	tokenFilter *filter.Filter
	endUser     bool
	user        string

	access                     Access
	restricted, restrictedFrom *search.View  // the last result of [Query.view], and the view that it masks
	ruleChanges                *atomic.Int64 // see [Query.rulesChanged]
	ruleChangesAtStart         int64

	// The state of the knowledge base when the search began. See [Target].
	kbID                         string
	scope                        storeapi.Scope
	config                       settings.Effective
	configVersion, tenantVersion int64
	retention                    kb.Retention
	revision                     int64
	oldestRevision               int64
	currentRevision              int64 // set only if the request names a revision or a generation
	stateHash                    string
	stale                        bool
	pending                      *granaryv1.DocumentsOnTheWay
	interim                      Interim
	results                      *cache.Group
	texts                        textSession
	log                          *searchlog.Recorder

	// The index being searched. See useIndex and useOverlay.
	index       *Index
	overlay     *Overlay // nil: the serving index is searched
	model       *models.Model
	vectorStore string                       // external vector store; empty: the vectors are in the index
	wholeView   func() *search.View          // returns the newest view; use [Query.view]
	docs        func(id string) *kb.Document // looks up a committed document by ID
	isDropped   func() bool                  // reports whether the index was unloaded

	// The progress of the search.
	language     string
	local        search.LocalModel // set if the model is a local one
	highlighter  *highlight.Highlighter
	corrections  search.Corrections
	selection    *search.Selection // the filter as the spelling check evaluated it; may be nil
	counted      bool              // the rate limit was charged
	fallback     string            // the response's fallback_used
	unavailable  string            // the failure that caused the keyword fallback
	message      string            // the response's message
	rerankFailed bool
	partial      bool // some texts could not be read
	steps        []*granaryv1.ExplainStep
	seen         []search.Hit // that earlier pages have returned
	signals      []*nodev1.HitSignals
	began        time.Time
	stats        SearchStats
	span         tracing.Span
}

// Run answers the query. If another generation is promoted meanwhile, the search continues on that one.
func (q *Query) Run(caller context.Context) (*granaryv1.SearchResponse, error) {
	ctx, span := tracing.Start(caller, "kb_search")
	q.span = span
	q.stats.Trace = tracing.ID(ctx)

	reply, err := q.run(ctx)
	for errors.Is(err, errSuperseded) {
		q.switchToSuccessor()
		reply, err = q.run(ctx)
	}
	q.endSpan(reply, err)

	switch {
	case err != nil && caller.Err() != nil: // whatever failed, the cause is that the caller has left
		return nil, caller.Err()
	case err != nil:
		return nil, q.explainFailure(err)
	}
	q.observe(reply)
	return reply, nil
}

// switchToSuccessor points the query at the index of the promoted generation. The caches belong to the
// previous one.
func (q *Query) switchToSuccessor() {
	next := q.index.successor.Load()
	q.useIndex(next.ix, next.idx)
	q.results = nil
	q.texts = textSession{}
}

// run answers the query on one index, from a cache if it can.
func (q *Query) run(ctx context.Context) (*granaryv1.SearchResponse, error) {
	if q.overlay != nil {
		defer q.overlay.Searches.Add(-1)
		if err := q.awaitOverlay(ctx); err != nil {
			return nil, err
		}
	}

	// Both steps precede the caches, because they change what is searched: the rate limit may turn the search
	// into a keyword search, and a query that is still being typed gets its last word.
	if err := q.takeVectorOperation(ctx); err != nil {
		return nil, err
	}
	if err := q.completeQuery(ctx); err != nil {
		return nil, err
	}

	// This node's cache has whole results. The cache that all nodes share has only rankings.
	key := q.cacheKey()
	if out := q.fromResultCache(ctx, key); out != nil {
		return out, nil
	}
	shared := q.sharedRankingEntry(key)
	if out := q.fromSharedRanking(ctx, key, shared); out != nil {
		return out, nil
	}

	if err := q.acquireSlot(ctx); err != nil {
		return nil, err
	}
	defer q.releaseSlot()

	res, out, err := q.searchUncached(ctx)
	if err != nil {
		return nil, err
	}
	// A results page cannot be built again from its ranking.
	q.shareRanking(shared, q.cacheResult(key, out, res, q.page != nil))
	return out, nil
}

// searchUncached performs the steps of a search, and returns the index's result with the response.
func (q *Query) searchUncached(ctx context.Context) (search.Result, *granaryv1.SearchResponse, error) {
	// Each step needs the one before it: the language is that of the corrected words, and decides how they
	// are embedded.
	if err := q.correctTypos(ctx); err != nil {
		return search.Result{}, nil, err
	}
	q.detectLanguage()
	vectors, err := q.embedQuery(ctx)
	if err != nil {
		return search.Result{}, nil, err
	}

	res, hits, err := q.retrieve(ctx, vectors, q.embedForRescoring(ctx))
	if err != nil {
		return search.Result{}, nil, err
	}

	q.signals = q.collectSignals(&res, hits)
	out := q.buildResponse(res, hits)
	if q.request.GetExplain() {
		out.Explain = q.explain(res)
	}
	return res, out, nil
}

// indexQuery returns the query for the index. Typo correction uses it too, and so sees the same documents.
func (q *Query) indexQuery(vectors []pipeline.QueryVector, rescoring []float32) search.Query {
	sq := search.Query{
		// The words.
		Text:         q.corrections.FixSlips(q.request.GetQuery()),
		Corrections:  q.corrections,
		Language:     q.language,
		Synonyms:     q.synonyms(),
		IsCommonWord: q.searcher.isCommonWord,
		Texts:        q.loadPassages,

		// The vectors.
		Vectors:         vectors,
		RescoringVector: rescoring,
		Calibrated:      q.isCalibrated(),
		Local:           q.local,
		External:        q.withPreviousVersions(q.externalVectorSearch()),

		// The chunks that may be found.
		Filter:    q.filter,
		Selection: q.selection,

		// The ranking.
		Mode:            q.mode(),
		Fusion:          fusionOf(q.config.Fusion),
		KeywordWeight:   keywordWeight(q.config),
		NoDocumentBoost: !q.config.DocumentBoost,
		Diversity:       q.config.Diversity,
		Candidates:      q.config.Candidates,

		// The result.
		TopN:           q.searchDepth(),
		MinScore:       q.config.MinScore,
		MaxPerDocument: q.config.MaxPerDocument,
		Explain:        q.request.GetExplain(),
	}
	q.addPart(&sq)
	return sq
}

// retrieve searches the index, reranks the hits and loads their texts. It starts over on a newer view
// if a hit was replaced meanwhile.
func (q *Query) retrieve(
	ctx context.Context,
	vectors []pipeline.QueryVector,
	rescoring []float32,
) (res search.Result, hits []*granaryv1.Hit, err error) {
	sq := q.indexQuery(vectors, rescoring)
	boost := q.rankByDate(&sq)

	start := time.Now()
	for attempt, replaced := 1, true; replaced && attempt <= maxAttempts; attempt++ {
		if res, err = q.searchIndex(ctx, &sq); err != nil {
			return res, nil, searchError(err)
		}
		q.stats.addScan(res.Plan)

		if res.Hits, err = q.selectHits(ctx, res, boost); err != nil {
			return res, nil, err
		}

		// Loading the texts checks each hit against the committed documents again (INV8).
		if hits, replaced, err = q.highlightHits(ctx, res); err != nil {
			return res, nil, err
		}
		if replaced && q.index.successor.Load() != nil {
			return res, nil, errSuperseded
		}
	}

	// An unloaded index no longer follows deletions, so its hits cannot be trusted.
	if q.isDropped() {
		return res, nil, grain.TryAgain(IndexRetry, "the index was unloaded during the search")
	}
	if q.page != nil && q.rulesChanged() {
		return res, nil, grain.ChangedError()
	}
	q.recordStep("search", time.Since(start), res.Plan.Why)
	return res, hits, nil
}

// acquireSlot waits for one of the node's search slots. More concurrent searches would only slow
// all of them down and use more memory.
func (q *Query) acquireSlot(ctx context.Context) error {
	start := time.Now()
	select {
	case q.searcher.slots <- struct{}{}:
		q.stats.Wait += time.Since(start)
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (q *Query) releaseSlot() { <-q.searcher.slots }

// detectLanguage sets the query's language, unless the request names it. Keyword search does not
// need it: it matches terms in all languages of the index.
func (q *Query) detectLanguage() {
	if q.language = q.request.GetLanguage(); q.language == "" && q.needsLanguage() {
		q.language = q.view().Language(q.text())
	}
}

// errSuperseded means that a hit was replaced and another generation has been promoted.
var errSuperseded = errors.New("retrieval: another generation was promoted")

// useIndex points the query at an index, and at the embedding model of that index.
func (q *Query) useIndex(ix *Index, idx *search.Index) {
	q.index = ix
	q.wholeView = idx.View
	q.docs = ix.Docs.loader()
	q.isDropped = ix.Dropped.Load

	q.vectorStore = ix.Vectors
	q.model = q.searcher.Models.Named(ix.Model)
	q.config.Model = ix.Model
}

// mode returns the requested search mode, or keyword search after a fallback.
func (q *Query) mode() search.Mode {
	if q.fallback != "" {
		return search.ModeKeyword
	}
	switch q.config.Mode {
	case settings.ModeVector:
		return search.ModeVector
	case settings.ModeKeyword:
		return search.ModeKeyword
	}
	return search.ModeHybrid
}

// keywordWeight returns the configured weight, or nil to let the index choose one for each query.
func keywordWeight(e settings.Effective) *float64 {
	if e.Sources.Of("retrieval.keyword_weight") == settings.LayerBuiltIn {
		return nil
	}
	return &e.KeywordWeight
}

func fusionOf(f settings.Fusion) search.Fusion {
	if f == settings.FusionReciprocalRank {
		return search.FusionReciprocalRank
	}
	return search.FusionConvex
}
