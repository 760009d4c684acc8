package wire

import (
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// ConvertInt converts an optional integer. Nil stays nil.
func ConvertInt[F, T ~int | ~int32 | ~uint8](p *F) *T {
	if p == nil {
		return nil
	}
	return new(T(*p))
}

func enum[F ~int32, T ~uint8](p *F) *T {
	if p == nil || *p < 0 {
		return nil
	}
	return new(T(*p))
}

// ChunkingOf converts chunking settings. Sizes that are given only in tokens are converted to words.
func ChunkingOf(c *granaryv1.ChunkingConfig) settings.ChunkingConfig {
	if c == nil {
		return settings.ChunkingConfig{}
	}
	out := settings.ChunkingConfig{
		TargetWords:      ConvertInt[int32, int](c.TargetWords),
		MaxWords:         ConvertInt[int32, int](c.MaxWords),
		OverlapSentences: ConvertInt[int32, int](c.OverlapSentences),
	}
	if size := wordsOf(c.GetMaxTokens()); size > 0 && out.MaxWords == nil {
		out.MaxWords = new(min(size, maxChunkWords))
	}
	if out.TargetWords == nil && c.GetMaxTokens() > 0 {
		out.TargetWords = new(*out.MaxWords * 4 / 5) // the ratio of the built-in settings
	}
	if out.OverlapSentences == nil && c.OverlapTokens != nil {
		out.OverlapSentences = new(min((wordsOf(c.GetOverlapTokens())+sentenceWords/2)/sentenceWords, maxOverlap))
	}
	return out
}

const (
	sentenceWords = 20   // in a typical sentence
	maxChunkWords = 2000 // per chunk
	maxOverlap    = 5    // in sentences
)

// wordsOf estimates the number of words in a number of tokens.
func wordsOf(tokens int32) int { return int(tokens) * 3 / 4 }

// RetrievalOf converts retrieval settings from their API form.
func RetrievalOf(r *granaryv1.RetrievalConfig) settings.RetrievalConfig {
	if r == nil {
		return settings.RetrievalConfig{}
	}
	return settings.RetrievalConfig{
		Mode:                enum[granaryv1.SearchMode, settings.SearchMode](r.Mode),
		TopN:                ConvertInt[int32, int](r.TopN),
		KeywordWeight:       r.KeywordWeight,
		Fusion:              enum[granaryv1.Fusion, settings.Fusion](r.Fusion),
		MinScore:            r.MinScore,
		Candidates:          ConvertInt[int32, int](r.Candidates),
		Rerank:              r.Rerank,
		Diversity:           r.Diversity,
		TypoTolerance:       r.TypoTolerance,
		Synonyms:            r.Synonyms,
		MaxPerDocument:      ConvertInt[int32, int](r.MaxPerDocument),
		RecencyWeight:       r.RecencyWeight,
		RecencyHalfLifeDays: ConvertInt[int32, int](r.RecencyHalfLifeDays),
		DateKey:             r.DateKey,
		PreferLatest:        r.PreferLatest,
		Research:            r.Research,
	}
}

// ConfigOf converts a configuration from its API form.
func ConfigOf(c *granaryv1.Config) settings.Config {
	if c == nil {
		return settings.Config{}
	}
	out := settings.Config{Chunking: ChunkingOf(c.GetChunking()), Retrieval: RetrievalOf(c.GetRetrieval())}
	if a := c.GetAssistant(); a != nil {
		out.Assistant = settings.AssistantConfig{
			Instructions:     a.Instructions,
			Greeting:         a.Greeting,
			StarterQuestions: a.StarterQuestions,
		}
	}
	if e := c.GetEmbedding(); e != nil {
		out.Embedding.Model = e.Model
	}
	return out
}

// ConfigProto converts a configuration into its API form.
func ConfigProto(c settings.Config) *granaryv1.Config {
	return &granaryv1.Config{
		Assistant: AssistantProto(c.Assistant),
		Chunking: &granaryv1.ChunkingConfig{
			TargetWords:      ConvertInt[int, int32](c.Chunking.TargetWords),
			MaxWords:         ConvertInt[int, int32](c.Chunking.MaxWords),
			OverlapSentences: ConvertInt[int, int32](c.Chunking.OverlapSentences),
			MaxTokens:        ConvertInt[int, int32](c.Chunking.MaxTokens),
			OverlapTokens:    ConvertInt[int, int32](c.Chunking.OverlapTokens),
		},
		Embedding: &granaryv1.EmbeddingConfig{Model: c.Embedding.Model},
		Retrieval: &granaryv1.RetrievalConfig{
			Mode:                ConvertInt[settings.SearchMode, granaryv1.SearchMode](c.Retrieval.Mode),
			TopN:                ConvertInt[int, int32](c.Retrieval.TopN),
			KeywordWeight:       c.Retrieval.KeywordWeight,
			Fusion:              ConvertInt[settings.Fusion, granaryv1.Fusion](c.Retrieval.Fusion),
			MinScore:            c.Retrieval.MinScore,
			Candidates:          ConvertInt[int, int32](c.Retrieval.Candidates),
			Rerank:              c.Retrieval.Rerank,
			Diversity:           c.Retrieval.Diversity,
			TypoTolerance:       c.Retrieval.TypoTolerance,
			Synonyms:            c.Retrieval.Synonyms,
			MaxPerDocument:      ConvertInt[int, int32](c.Retrieval.MaxPerDocument),
			RecencyWeight:       c.Retrieval.RecencyWeight,
			RecencyHalfLifeDays: ConvertInt[int, int32](c.Retrieval.RecencyHalfLifeDays),
			DateKey:             c.Retrieval.DateKey,
			PreferLatest:        c.Retrieval.PreferLatest,
			Research:            c.Retrieval.Research,
		},
	}
}

// EffectiveProto converts resolved settings, given the versions of the two layers they come from.
func EffectiveProto(e settings.Effective, own, tenant int64) *granaryv1.EffectiveConfig {
	out := &granaryv1.EffectiveConfig{
		ConfigVersion: own,
		TenantVersion: tenant,
		Sources:       make(map[string]granaryv1.ConfigLayer, len(e.Sources)),
	}
	for i, layer := range e.Sources {
		out.Sources[settings.SettingPaths[i]] = granaryv1.ConfigLayer(layer)
	}
	out.Config = ConfigProto(settings.Config{
		Chunking: settings.ChunkingConfig{
			TargetWords:      &e.TargetWords,
			MaxWords:         &e.MaxWords,
			OverlapSentences: &e.OverlapSentences,
		},
		Embedding: settings.EmbeddingConfig{Model: &e.Model},
		Retrieval: settings.RetrievalConfig{
			Mode:                &e.Mode,
			TopN:                &e.TopN,
			KeywordWeight:       &e.KeywordWeight,
			Fusion:              &e.Fusion,
			MinScore:            &e.MinScore,
			Candidates:          &e.Candidates,
			Rerank:              &e.Rerank,
			Diversity:           &e.Diversity,
			TypoTolerance:       &e.TypoTolerance,
			Synonyms:            &e.Synonyms,
			MaxPerDocument:      &e.MaxPerDocument,
			RecencyWeight:       &e.RecencyWeight,
			RecencyHalfLifeDays: &e.RecencyHalfLifeDays,
			DateKey:             &e.DateKey,
			PreferLatest:        &e.PreferLatest,
			Research:            &e.Research,
		},
	})
	return out
}

// AssistantProto converts the assistant's settings into their API form, which is nil if none is set.
func AssistantProto(a settings.AssistantConfig) *granaryv1.AssistantConfig {
	if a == (settings.AssistantConfig{}) {
		return nil
	}
	return &granaryv1.AssistantConfig{
		Instructions:     a.Instructions,
		Greeting:         a.Greeting,
		StarterQuestions: a.StarterQuestions,
	}
}

// LimitsProto converts limits into their API form.
func LimitsProto(l settings.Limits) *granaryv1.TenantLimits {
	return &granaryv1.TenantLimits{
		ConcurrentProcessing:      l.ConcurrentProcessing,
		DocumentsPerKnowledgeBase: l.DocumentsPerKB,
		StorageBytes:              l.StorageBytes,
		ApiCallsPerHour:           l.APICallsPerHour,
		VectorOperationsPerMinute: l.VectorOperationsPerMinute,
		FileBytes:                 l.FileBytes,
		LlmTokensPerDay:           l.LLMTokensPerDay,
	}
}

// LimitsOf converts limits from their API form.
func LimitsOf(l *granaryv1.TenantLimits) settings.Limits {
	return settings.Limits{
		ConcurrentProcessing:      l.GetConcurrentProcessing(),
		DocumentsPerKB:            l.GetDocumentsPerKnowledgeBase(),
		StorageBytes:              l.GetStorageBytes(),
		APICallsPerHour:           l.GetApiCallsPerHour(),
		VectorOperationsPerMinute: l.GetVectorOperationsPerMinute(),
		FileBytes:                 l.GetFileBytes(),
		LLMTokensPerDay:           l.GetLlmTokensPerDay(),
	}
}

// RetentionOf converts a retention policy from its API form.
func RetentionOf(r *granaryv1.Retention) kb.Retention {
	return kb.Retention{MaxAge: r.GetMaxAge().AsDuration(), From: kb.RetentionBasis(r.GetFrom())}
}

// RetentionProto converts a retention policy into its API form, which is nil for none.
func RetentionProto(r kb.Retention) *granaryv1.Retention {
	if r.MaxAge == 0 {
		return nil
	}
	return &granaryv1.Retention{MaxAge: durationpb.New(r.MaxAge), From: granaryv1.RetentionBasis(r.From)}
}
