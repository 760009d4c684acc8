package multisearch

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/search"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// survey runs the stages that make the members' scores comparable.
func (r *run) survey(ctx context.Context) {
	start := time.Now()
	r.askAll(ctx, nodev1.SearchStage_SEARCH_STAGE_COUNT)
	if len(r.active()) == 0 {
		return
	}
	if r.isQuestion {
		r.chooseLeader(ctx)
	}
	r.agreeOnSettings()
	if r.correctTypos() {
		r.askAll(ctx, nodev1.SearchStage_SEARCH_STAGE_COUNT)
	}
	r.request.Language = cmp.Or(r.request.GetLanguage(), r.language())
	corpus, embedded := r.sumStatistics(), make(map[string]bool)
	for _, m := range r.active() {
		model := m.config().GetEmbedding().GetModel()
		m.part.Corpus, m.part.Embed, embedded[model] = corpus, !embedded[model], true
	}
	r.askAll(ctx, nodev1.SearchStage_SEARCH_STAGE_PROBE)
	hasPhrase := slices.ContainsFunc(r.active(), func(m *member) bool { return !m.survey().GetNoPhrase() })
	for _, m := range r.active() {
		m.part.Charged, m.skipped = m.survey().GetCharged(), hasPhrase && m.survey().GetNoPhrase()
		if r.embeddings = append(r.embeddings, m.survey().GetEmbeddings()...); !m.skipped {
			corpus.BestScores = append(corpus.BestScores, m.survey().GetCorpus().GetBestScores()...)
			for word, score := range m.survey().GetCorpus().GetProfileBest() {
				corpus.ProfileBest[word] = max(corpus.ProfileBest[word], score)
			}
		}
	}
	slices.Sort(corpus.BestScores)
	slices.Reverse(corpus.BestScores)
	r.recordStep("statistics", start, fmt.Sprintf("%d knowledge bases, %d models", len(r.active()), len(embedded)))
}

func (m *member) survey() *nodev1.SearchSurvey { return m.reply.GetSearchSurvey() }

func (m *member) config() *granaryv1.Config { return m.reply.GetSearch().GetApplied().GetConfig() }

func (m *member) hasVectors() bool { return m.config().GetEmbedding().GetModel() != settings.NoModel }

func (r *run) recordStep(name string, start time.Time, detail string) {
	r.steps = append(r.steps, &granaryv1.ExplainStep{
		Name:   name,
		Took:   durationpb.New(time.Since(start)),
		Detail: detail,
	})
}

// agreeOnSettings gives all members the first one's mode, keyword weight and number of hits. The hits are
// reranked only if every member that has some allows it, because reranking may send their texts to a service.
func (r *run) agreeOnSettings() {
	members, shared := r.active(), r.request.GetRetrieval()
	r.applied = proto.CloneOf(members[0].reply.GetSearch().GetApplied())
	first := r.applied.GetConfig().GetRetrieval()
	if at := slices.IndexFunc(members, (*member).hasVectors); at > 0 {
		// A member without vectors has no choice of mode, and must not take semantic search from the others.
		first.Mode = members[at].config().GetRetrieval().Mode
	}
	if r.applied.GetSources()["retrieval.keyword_weight"] != granaryv1.ConfigLayer_CONFIG_LAYER_BUILT_IN {
		shared.KeywordWeight = first.KeywordWeight
	}
	r.size = cmp.Or(r.size, int(first.GetTopN()))
	for _, m := range members {
		m.allowsRerank = r.Reranker != nil && m.config().GetRetrieval().GetRerank()
		r.reranks = r.reranks || m.allowsRerank
	}
	depth := int(first.GetTopN())
	if r.reranks {
		reranked, _ := retrieval.RerankBlend(r.Reranker, r.size)
		depth = max(depth, reranked)
	}
	shared.Mode, shared.TopN, shared.Rerank = first.Mode, new(int32(min(depth, maxHits))), new(false)
}

// correctTypos decides on corrections from the spellings of all members, and reports whether there are any.
func (r *run) correctTypos() bool {
	var spellings []search.Spellings
	for _, m := range r.active() {
		s := m.survey()
		spellings = append(spellings, search.Spellings{
			Unknown:   s.GetUnknownWords(),
			Rare:      s.GetRareWords(),
			Documents: s.GetSpellingDocuments(),
		})
	}
	r.corrections = search.Correct(r.typed, spellings...)
	r.request.Query, r.request.Retrieval.TypoTolerance = r.corrections.FixSlips(r.typed), new(false)
	for _, m := range r.active() {
		for _, c := range r.corrections {
			m.part.Corrections = append(m.part.Corrections, &nodev1.AddedCorrection{
				Original:  c.Original,
				Corrected: c.Corrected,
				Rare:      c.Kind == search.CorrectionOfRare,
				Slip:      c.Kind == search.CorrectionOfSlip,
			})
		}
	}
	return len(r.corrections) > 0
}

// language returns the query's language according to the member that knows most of its words.
func (r *run) language() (language string) {
	most := -1
	for _, m := range r.active() {
		known := 0
		for _, n := range m.survey().GetCorpus().GetFrequencies() {
			known += int(min(n, 1))
		}
		if m.survey().GetLanguage() != "" && known > most {
			language, most = m.survey().GetLanguage(), known
		}
	}
	return language
}

func (r *run) sumStatistics() *nodev1.CorpusStatistics {
	sum := &nodev1.CorpusStatistics{
		Frequencies:  make(map[string]int64),
		ProfileWords: make(map[string]*nodev1.ProfileCounts),
		ProfileBest:  make(map[string]float64),
	}
	for _, m := range r.active() {
		c := m.survey().GetCorpus()
		sum.Chunks += c.GetChunks()
		sum.Length += c.GetLength()
		sum.ExactDocuments += c.GetExactDocuments()
		sum.Documents += c.GetDocuments()
		for word, n := range c.GetFrequencies() {
			sum.Frequencies[word] += n
		}
		for word, n := range c.GetProfileWords() {
			was := sum.GetProfileWords()[word]
			sum.ProfileWords[word] = &nodev1.ProfileCounts{
				Total:   was.GetTotal() + n.GetTotal(),
				Inside:  was.GetInside() + n.GetInside(),
				Span:    was.GetSpan() + n.GetSpan(),
				Longest: max(was.GetLongest(), n.GetLongest()),
			}
		}
	}
	return sum
}
