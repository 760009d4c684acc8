package retrieval

import (
	"cmp"
	"context"
	"errors"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/highlight"
	"granary.dev/granary/internal/tracing"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Query is one search. It runs off the knowledge base's mailbox, so everything that it shares with
// the grain is immutable or safe for concurrent use.
type Query struct {
	searcher *Searcher
	Request
	target Target // the state of the knowledge base when the search began
	source source
	texts  textSession

	currentRevision int64 // set only if the request names a revision or a generation
	counted         bool  // the rate limit was charged

	reading reading
	status  status
	trace   trace

	highlighter *highlight.Highlighter
	recordBytes int          // of the records in the hits
	seen        []search.Hit // that earlier pages have returned
	signals     []*nodev1.HitSignals
}

// reading is what a search finds out about its query before it asks the index.
type reading struct {
	completed   string // see [Query.completeQuery]; "": it is as it was typed
	language    string
	corrections search.Corrections
	local       search.LocalModel // set if the model is a local one
	selection   *search.Selection // the filter as the spelling check evaluated it; may be nil
}

// Run answers the query. If another generation is promoted meanwhile, the search continues on that one.
func (q *Query) Run(caller context.Context) (*granaryv1.SearchResponse, error) {
	ctx, span := tracing.Start(caller, "kb_search")
	q.trace.span = span
	q.trace.stats.Trace = tracing.ID(ctx)

	var reply *granaryv1.SearchResponse
	err := q.readIndex(ctx, func() (err error) {
		for reply, err = q.run(ctx); errors.Is(err, errSuperseded); reply, err = q.run(ctx) {
			q.switchToSuccessor()
		}
		return err
	})
	q.endSpan(reply, err)

	switch {
	case err != nil && caller.Err() != nil: // whatever failed, the cause is that the caller has left
		return nil, caller.Err()
	case err != nil:
		return nil, q.status.explainFailure(err)
	}
	q.observe(reply)
	return reply, nil
}

// switchToSuccessor points the query at the index of the promoted generation. The caches belong to the
// previous one.
func (q *Query) switchToSuccessor() {
	next := q.source.index.successor.Load()
	q.useIndex(next.ix, next.idx)
	q.target.Results = nil
	q.texts = textSession{}
}

// run answers the query on one index, from a cache if it can.
func (q *Query) run(ctx context.Context) (*granaryv1.SearchResponse, error) {
	if err := q.fitModeToModel(); err != nil {
		return nil, err
	}
	if q.source.overlay != nil {
		if err := q.awaitOverlay(ctx); err != nil {
			return nil, err
		}
	}

	// Both steps precede the caches, because they change what is searched: the rate limit may turn the search
	// into a keyword search, and a query that is still being typed gets its last word.
	if err := q.takeVectorOperation(ctx); err != nil {
		return nil, err
	}
	if err := cmp.Or(q.completeQuery(ctx), q.source.blocks.Err()); err != nil {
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
	defer releaseSlot(ctx)

	// After a failed read, the result must reach no cache.
	res, out, err := q.searchUncached(ctx)
	if err := cmp.Or(err, q.source.blocks.Err()); err != nil {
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
	if err := q.source.blocks.Err(); err != nil { // the words may be wrong, and embedding them may cost money
		return search.Result{}, nil, err
	}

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
		Text:         q.reading.corrections.FixSlips(q.request.GetQuery()),
		Corrections:  q.reading.corrections,
		Language:     q.reading.language,
		Synonyms:     q.synonyms(),
		IsCommonWord: q.searcher.isCommonWord,
		Texts:        q.loadPassages,
		AsYouType:    q.request.GetAsYouType(),

		// A coordinator passes on the language that it has detected as that of the request.
		LanguageDetected: q.request.GetLanguage() == "" || q.Part.GetCorpus() != nil,

		// The vectors.
		Vectors:         vectors,
		RescoringVector: rescoring,
		Calibrated:      q.isCalibrated(),
		Local:           q.reading.local,
		External:        q.externalVectorSearch(),

		// The chunks that may be found.
		Filter:    q.filter,
		Selection: q.reading.selection,

		// The ranking.
		Mode:            q.mode(),
		Fusion:          fusionOf(q.target.Config.Fusion),
		KeywordWeight:   keywordWeight(q.target.Config),
		NoDocumentBoost: !q.target.Config.DocumentBoost,
		Diversity:       q.target.Config.Diversity,
		Candidates:      q.target.Config.Candidates,
		Popularity:      popularityOf(&q.target.Config),

		// The result.
		TopN:           q.searchDepth(),
		MinScore:       q.target.Config.MinScore,
		MaxPerDocument: q.target.Config.MaxPerDocument,
		GroupBy:        q.groupKey(),
		Explain:        q.request.GetExplain(),
	}
	if q.target.Config.TypoTolerance {
		sq.Uncorrected = q.request.GetQuery()
	}
	if q.target.HasAnswers {
		sq.IsAnswer = q.source.isAnswer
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
		q.trace.stats.addScan(res.Plan)
		q.status.vectorsTruncated = res.Plan.VectorsTruncated

		if res.Hits, err = q.selectHits(ctx, res, boost); err != nil {
			return res, nil, err
		}

		if err = q.refreshIfSlow(ctx); err != nil {
			return res, nil, err
		}

		// Loading the texts checks each hit against the committed documents again (INV8).
		if hits, replaced, err = q.highlightHits(ctx, res); err != nil {
			return res, nil, err
		}
		if replaced && q.source.index.successor.Load() != nil {
			return res, nil, errSuperseded
		}
	}

	// An unloaded index no longer follows deletions, so its hits cannot be trusted.
	if q.source.isDropped() {
		return res, nil, grain.TryAgain(IndexRetry, "the index was unloaded during the search")
	}
	if q.page != nil && q.source.rulesChanged() {
		return res, nil, grain.ChangedError()
	}
	q.recordStep("search", time.Since(start), res.Plan.Why)
	return res, hits, nil
}

// slowSearch is the time after which a replica asks the owner again before it checks the hits. It hears of each commit
// anyway, unless it was cut off or frozen while the search waited, for instance for a reranker.
const slowSearch = 500 * time.Millisecond

func (q *Query) refreshIfSlow(ctx context.Context) error {
	if q.target.Refresh == nil || time.Since(q.target.Began) < slowSearch {
		return nil
	}

	defer fair.Pause(ctx).Resume()
	return q.target.Refresh(ctx)
}

// detectLanguage sets the query's language, unless the request names it. Keyword search does not
// need it: it matches terms in all languages of the index.
func (q *Query) detectLanguage() {
	if q.reading.language = q.request.GetLanguage(); q.reading.language == "" && q.needsLanguage() {
		q.reading.language = q.source.view().Language(q.text())
	}
}

// errSuperseded means that a hit was replaced and another generation has been promoted.
var errSuperseded = errors.New("retrieval: another generation was promoted")

// useIndex points the query at an index, and at the embedding model of that index.
func (q *Query) useIndex(ix *Index, idx *search.Index) {
	q.source.index = ix
	q.source.engine, q.source.wholeView = idx, idx.View
	q.source.docs = ix.Docs.loader()
	q.source.isDropped = ix.Dropped.Load

	q.source.vectorStore = ix.Vectors
	q.source.model = q.searcher.Models.Named(ix.Model)
	q.target.Config.Model = ix.Model
}

// mode returns the requested search mode, or keyword search after a fallback.
func (q *Query) mode() search.Mode {
	if q.status.fallback != "" {
		return search.ModeKeyword
	}
	switch q.target.Config.Mode {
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
