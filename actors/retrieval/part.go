package retrieval

import (
	"context"
	"hash/fnv"
	"path"
	"slices"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/profile"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A search may be one knowledge base's part of a larger one, which package multisearch coordinates.

// Reply runs the search, or the stage of it that the request names, and returns the knowledge base's reply.
func (q *Query) Reply(ctx context.Context) (out *nodev1.KnowledgeBaseReply, err error) {
	var found *granaryv1.SearchResponse
	var survey *nodev1.SearchSurvey
	if q.Part.GetStage() == nodev1.SearchStage_SEARCH_STAGE_UNSPECIFIED {
		found, err = q.Run(ctx)
	} else {
		found, survey, err = q.survey(ctx)
	}
	if err != nil {
		return nil, err
	}
	return &nodev1.KnowledgeBaseReply{
		Revision:     found.GetRevision(),
		QueryModels:  q.Models(),
		SearchSurvey: survey,
		HitSignals:   q.signals,
		Result:       &nodev1.KnowledgeBaseReply_Search{Search: found},
	}, nil
}

// survey answers a stage that precedes the search, instead of [Query.Run]. The response has no hits.
func (q *Query) survey(ctx context.Context) (*granaryv1.SearchResponse, *nodev1.SearchSurvey, error) {
	if err := q.fitModeToModel(); err != nil {
		return nil, nil, err
	}
	if err := q.acquireSlot(ctx); err != nil {
		return nil, nil, err
	}
	defer releaseSlot(ctx)
	stage := q.probe
	if q.Part.GetStage() == nodev1.SearchStage_SEARCH_STAGE_COUNT {
		stage = q.count
	}

	var out *nodev1.SearchSurvey
	err := q.readIndex(ctx, func() (err error) {
		out, err = stage(ctx)
		return err
	})
	return &granaryv1.SearchResponse{
		Revision:    q.target.Revision,
		Applied:     wire.EffectiveProto(q.target.Config, q.target.ConfigVersion, q.target.TenantVersion),
		UnknownKeys: q.unknownKeys(),
	}, out, err
}

// count reports the statistics, the language and the possible typos of the query as it was typed.
func (q *Query) count(ctx context.Context) (*nodev1.SearchSurvey, error) {
	spellings, err := q.checkSpelling(ctx)
	if err != nil {
		return nil, err
	}
	if err := q.proposeCompletion(ctx, spellings); err != nil {
		return nil, err
	}

	out := &nodev1.SearchSurvey{
		UnknownWords:      spellings.Unknown,
		RareWords:         spellings.Rare,
		SpellingDocuments: spellings.Documents,
	}
	q.detectLanguage()
	c, err := q.source.view().Count(ctx, q.indexQuery(nil, nil))
	out.Language = q.reading.language
	out.Corpus = &nodev1.CorpusStatistics{
		Chunks:         c.Chunks,
		Length:         c.Length,
		Frequencies:    c.Frequencies,
		ExactDocuments: int32(c.ExactDocuments),
		Documents:      c.Profiles.Documents,
		ProfileWords:   make(map[string]*nodev1.ProfileCounts),
	}
	for word, n := range c.Profiles.Words {
		out.Corpus.ProfileWords[word] = &nodev1.ProfileCounts{
			Total:   n.Total,
			Inside:  n.Inside,
			Span:    n.Span,
			Longest: n.Longest,
		}
	}
	return out, err
}

// probe reports the best keyword scores, and the query's embeddings if they are asked for.
func (q *Query) probe(ctx context.Context) (*nodev1.SearchSurvey, error) {
	_, err := q.checkSpelling(ctx)
	if err != nil {
		return nil, err
	}
	out := &nodev1.SearchSurvey{Corpus: &nodev1.CorpusStatistics{}}
	if q.target.Config.Mode != settings.ModeVector {
		var best search.Corpus
		if best, out.NoPhrase, err = q.source.view().BestScores(ctx, q.indexQuery(nil, nil)); err != nil {
			return nil, searchError(err)
		}
		out.Corpus.BestScores, out.Corpus.ProfileBest = best.BestScores, best.Profiles.Best
	}
	// If embedding is refused or fails, each search tries for itself and reports why.
	if q.Part.GetEmbed() && q.takeVectorOperation(ctx) == nil && q.embeds() {
		out.Charged = true
		out.Embeddings, err = q.encodedEmbeddings(ctx)
	}
	return out, err
}

func (q *Query) encodedEmbeddings(ctx context.Context) (out []*nodev1.QueryEmbedding, err error) {
	add := func(model string, vectors []pipeline.QueryVector) {
		encoded, _ := writeVectors(vectors) // never fails
		out = append(out, &nodev1.QueryEmbedding{Model: model, Vectors: encoded})
	}
	vectors, err := q.embedQuery(ctx)
	if len(vectors) > 0 {
		add(q.source.model.Name(), vectors)
	}
	if len(q.reading.local.Interim) > 0 {
		add(q.source.model.Interim.Name(), q.reading.local.Interim)
	}
	if v := q.embedForRescoring(ctx); v != nil {
		add(q.source.model.Rescorer.Model(), []pipeline.QueryVector{{Space: pipeline.SpaceRescoring, Vector: v}})
	}
	return out, err
}

// addPart adds the shared statistics and the limits of a later page to an index query.
func (q *Query) addPart(sq *search.Query) {
	if c := q.Part.GetCorpus(); c != nil {
		sq.Corpus = &search.Corpus{
			Chunks:         c.GetChunks(),
			Length:         c.GetLength(),
			Frequencies:    c.GetFrequencies(),
			BestScores:     c.GetBestScores(),
			ExactDocuments: int(c.GetExactDocuments()),
			Profiles: profile.Statistics{
				Documents: c.GetDocuments(),
				Words:     make(map[string]profile.Counts),
				Best:      c.GetProfileBest(),
			},
		}
		for word, n := range c.GetProfileWords() {
			sq.Corpus.Profiles.Words[word] = profile.Counts{
				Total:   n.GetTotal(),
				Inside:  n.GetInside(),
				Span:    n.GetSpan(),
				Longest: n.GetLongest(),
			}
		}
	}
	sq.TopN += len(q.Part.GetSeen())
	if revision := q.Part.GetRevision(); revision != 0 && revision < q.target.Revision && q.source.overlay == nil {
		sq.ExcludeAmong = func() ([]string, bool) { return q.source.index.Changes.since(revision) }
		sq.Exclude = func(id string) bool {
			// Before the oldest revision, a change of a document cannot be told from its first indexing.
			d := q.source.docs(id)
			return d == nil || d.CreatedSeq > revision || d.AsOf(max(revision, q.target.OldestRevision)) == nil
		}
	}
}

// ordinalBits is the part of a [HitKey] that holds the chunk.
const ordinalBits = 20

// HitKey identifies a hit in a page token, by the resource name of its document and its chunk. The members of a
// group share one key, because another may be the best by the time of the next page.
func HitKey(document string, ordinal int, group string) uint64 {
	if group != "" {
		document, ordinal = path.Dir(document)+" "+group, 0
	}

	h := fnv.New64a()
	_, _ = h.Write([]byte(document)) // never fails
	return h.Sum64()<<ordinalBits | uint64(ordinal)&(1<<ordinalBits-1)
}

// dropSeen removes the hits of earlier pages, and those whose documents reached their limit there.
func (q *Query) dropSeen(hits []search.Hit) []search.Hit {
	if len(q.Part.GetSeen()) == 0 {
		return hits
	}
	seen, perDocument := make(map[uint64]bool), make(map[uint64]int)
	for _, key := range q.Part.GetSeen() {
		seen[key] = true
		perDocument[key>>ordinalBits]++
	}
	q.seen = nil
	hits = slices.DeleteFunc(hits, func(h search.Hit) bool {
		group := q.groupOf(q.source.docs(h.DocumentID))
		key := HitKey(wire.DocumentName(q.target.KB, h.DocumentID), h.Ordinal, group)
		if seen[key] {
			q.seen = append(q.seen, h)
			return true
		}
		perDocument[key>>ordinalBits]++
		return q.target.Config.MaxPerDocument > 0 && perDocument[key>>ordinalBits] > q.target.Config.MaxPerDocument
	})
	return hits[:min(len(hits), q.searchDepth())]
}
