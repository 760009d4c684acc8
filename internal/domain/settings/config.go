package settings

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// SearchMode selects keyword, semantic or hybrid search. Values match granary.v1.SearchMode.
type SearchMode uint8

// The modes.
const (
	ModeHybrid  SearchMode = 1
	ModeVector  SearchMode = 2
	ModeKeyword SearchMode = 3
)

// Fusion selects how two rankings are merged. Values match granary.v1.Fusion.
type Fusion uint8

// The fusions.
const (
	FusionConvex         Fusion = 1
	FusionReciprocalRank Fusion = 2
)

// Config is one layer of settings; nil fields fall through to the layer below.
type Config struct {
	Chunking  ChunkingConfig  `json:"chunking,omitzero"`
	Embedding EmbeddingConfig `json:"embedding,omitzero"`
	Assistant AssistantConfig `json:"assistant,omitzero"`
	Retrieval RetrievalConfig `json:"retrieval,omitzero"`
}

// ChunkingConfig configures chunking. Sizes are in words.
type ChunkingConfig struct {
	TargetWords      *int `json:"target_words,omitempty"`
	MaxWords         *int `json:"max_words,omitempty"`
	OverlapSentences *int `json:"overlap_sentences,omitempty"`
	// Documents only: the requested sizes in tokens, from which the fields above were derived.
	MaxTokens     *int `json:"max_tokens,omitempty"`
	OverlapTokens *int `json:"overlap_tokens,omitempty"`
}

// Equal reports whether both set the same fields to the same values.
func (c *ChunkingConfig) Equal(o *ChunkingConfig) bool {
	if c == nil || o == nil {
		return c == o
	}
	return equal(c.TargetWords, o.TargetWords) && equal(c.MaxWords, o.MaxWords) &&
		equal(c.OverlapSentences, o.OverlapSentences) &&
		equal(c.MaxTokens, o.MaxTokens) &&
		equal(c.OverlapTokens, o.OverlapTokens)
}

func equal[T comparable](a, b *T) bool { return a == b || a != nil && b != nil && *a == *b }

// EmbeddingConfig names the model.
type EmbeddingConfig struct {
	Model *string `json:"model,omitempty"`
}

// RetrievalConfig holds the search settings.
type RetrievalConfig struct {
	Mode          *SearchMode `json:"mode,omitempty"`
	TopN          *int        `json:"top_n,omitempty"`
	KeywordWeight *float64    `json:"keyword_weight,omitempty"`
	Fusion        *Fusion     `json:"fusion,omitempty"`
	MinScore      *float64    `json:"min_score,omitempty"`
	Candidates    *int        `json:"candidates,omitempty"`
	Rerank        *bool       `json:"rerank,omitempty"`
	Diversity     *float64    `json:"diversity,omitempty"`
	TypoTolerance *bool       `json:"typo_tolerance,omitempty"`
	Synonyms      *string     `json:"synonyms,omitempty"` // see [ParseSynonyms]

	MaxPerDocument      *int     `json:"max_per_document,omitempty"`
	RecencyWeight       *float64 `json:"recency_weight,omitempty"`
	RecencyHalfLifeDays *int     `json:"recency_half_life_days,omitempty"`
	DateKey             *string  `json:"date_key,omitempty"`
	PreferLatest        *bool    `json:"prefer_latest,omitempty"`
	Research            *bool    `json:"research,omitempty"`
}

// WithoutNewDefaults unsets the settings of storage formats 3 and 4 that have their built-in values, so that
// an earlier format can store the result.
func (c RetrievalConfig) WithoutNewDefaults() RetrievalConfig {
	d := BuiltIn("").Retrieval
	unsetIfEqual(&c.TypoTolerance, d.TypoTolerance)
	unsetIfEqual(&c.Synonyms, d.Synonyms)
	unsetIfEqual(&c.MaxPerDocument, d.MaxPerDocument)
	unsetIfEqual(&c.RecencyWeight, d.RecencyWeight)
	unsetIfEqual(&c.RecencyHalfLifeDays, d.RecencyHalfLifeDays)
	unsetIfEqual(&c.DateKey, d.DateKey)
	unsetIfEqual(&c.PreferLatest, d.PreferLatest)
	unsetIfEqual(&c.Research, d.Research)
	return c
}

func unsetIfEqual[T comparable](field **T, value *T) {
	if equal(*field, value) {
		*field = nil
	}
}

// Effective is a configuration with every field resolved.
type Effective struct {
	TargetWords      int
	MaxWords         int
	OverlapSentences int
	Model            string
	Mode             SearchMode
	TopN             int
	KeywordWeight    float64
	Fusion           Fusion
	MinScore         float64
	Candidates       int
	Rerank           bool // use the server's reranker, if configured
	Diversity        float64
	TypoTolerance    bool
	Synonyms         string
	Sources          Sources

	MaxPerDocument      int
	RecencyWeight       float64
	RecencyHalfLifeDays int
	DateKey             string
	PreferLatest        bool
	Research            bool // answers use research mode
}

// Sources has the layer that decided each of [SettingPaths].
type Sources [len(SettingPaths)]Layer

// SettingPaths name the fields of a [Config].
var SettingPaths = [...]string{
	"chunking.target_words",
	"chunking.max_words",
	"chunking.overlap_sentences",
	"embedding.model",
	"retrieval.mode",
	"retrieval.top_n",
	"retrieval.keyword_weight",
	"retrieval.fusion",
	"retrieval.min_score",
	"retrieval.candidates",
	"retrieval.rerank",
	"retrieval.diversity",
	"retrieval.typo_tolerance",
	"retrieval.synonyms",
	"retrieval.max_per_document",
	"retrieval.recency_weight",
	"retrieval.recency_half_life_days",
	"retrieval.date_key",
	"retrieval.prefer_latest",
	"retrieval.research",
}

// Of returns the layer that decided the field of a path.
func (s Sources) Of(path string) Layer { return s[slices.Index(SettingPaths[:], path)] }

// Layer names where a setting came from, weakest first. Numbers as in granary.v1.ConfigLayer.
type Layer uint8

// The layers.
const (
	LayerBuiltIn Layer = 1
	LayerTenant  Layer = 2
	LayerKB      Layer = 3
	LayerCall    Layer = 4
)

// BuiltIn is the lowest layer. Chunk sizes and the fusion weight are the best
// of the settings measured on paraphrased questions (see docs/design/relevance.md).
func BuiltIn(model string) Config {
	return Config{
		Chunking:  ChunkingConfig{TargetWords: new(120), MaxWords: new(150), OverlapSentences: new(1)},
		Embedding: EmbeddingConfig{Model: &model},
		Retrieval: RetrievalConfig{
			Mode:                new(ModeHybrid),
			TopN:                new(10),
			KeywordWeight:       new(0.5),
			Fusion:              new(FusionConvex),
			MinScore:            new(0.0),
			Candidates:          new(100),
			Rerank:              new(true),
			Diversity:           new(0.5),
			TypoTolerance:       new(true),
			Synonyms:            new(""),
			MaxPerDocument:      new(0),
			RecencyWeight:       new(0.0),
			RecencyHalfLifeDays: new(365),
			DateKey:             new(""),
			PreferLatest:        new(true),
			Research:            new(false),
		},
	}
}

// Resolve decides every field: call > knowledge base > tenant > built-in.
// builtIn must be complete.
func Resolve(builtIn, tenant, own, call Config) Effective {
	var e Effective
	layers := [...]*Config{&builtIn, &tenant, &own, &call}
	pick(&e, "chunking.target_words", &e.TargetWords, layers, func(c *Config) *int { return c.Chunking.TargetWords })
	pick(&e, "chunking.max_words", &e.MaxWords, layers, func(c *Config) *int { return c.Chunking.MaxWords })
	pick(&e, "chunking.overlap_sentences", &e.OverlapSentences, layers, func(c *Config) *int {
		return c.Chunking.OverlapSentences
	})
	pick(&e, "embedding.model", &e.Model, layers, func(c *Config) *string { return c.Embedding.Model })
	pick(&e, "retrieval.mode", &e.Mode, layers, func(c *Config) *SearchMode { return c.Retrieval.Mode })
	pick(&e, "retrieval.top_n", &e.TopN, layers, func(c *Config) *int { return c.Retrieval.TopN })
	pick(&e, "retrieval.keyword_weight", &e.KeywordWeight, layers, func(c *Config) *float64 {
		return c.Retrieval.KeywordWeight
	})
	pick(&e, "retrieval.fusion", &e.Fusion, layers, func(c *Config) *Fusion { return c.Retrieval.Fusion })
	pick(&e, "retrieval.min_score", &e.MinScore, layers, func(c *Config) *float64 { return c.Retrieval.MinScore })
	pick(&e, "retrieval.candidates", &e.Candidates, layers, func(c *Config) *int { return c.Retrieval.Candidates })
	pick(&e, "retrieval.rerank", &e.Rerank, layers, func(c *Config) *bool { return c.Retrieval.Rerank })
	pick(&e, "retrieval.diversity", &e.Diversity, layers, func(c *Config) *float64 { return c.Retrieval.Diversity })
	pick(&e, "retrieval.typo_tolerance", &e.TypoTolerance, layers, func(c *Config) *bool {
		return c.Retrieval.TypoTolerance
	})
	pick(&e, "retrieval.synonyms", &e.Synonyms, layers, func(c *Config) *string { return c.Retrieval.Synonyms })
	pick(&e, "retrieval.max_per_document", &e.MaxPerDocument, layers, func(c *Config) *int {
		return c.Retrieval.MaxPerDocument
	})
	pick(&e, "retrieval.recency_weight", &e.RecencyWeight, layers, func(c *Config) *float64 {
		return c.Retrieval.RecencyWeight
	})
	pick(&e, "retrieval.recency_half_life_days", &e.RecencyHalfLifeDays, layers, func(c *Config) *int {
		return c.Retrieval.RecencyHalfLifeDays
	})
	pick(&e, "retrieval.date_key", &e.DateKey, layers, func(c *Config) *string { return c.Retrieval.DateKey })
	pick(&e, "retrieval.prefer_latest", &e.PreferLatest, layers, func(c *Config) *bool {
		return c.Retrieval.PreferLatest
	})
	pick(&e, "retrieval.research", &e.Research, layers, func(c *Config) *bool { return c.Retrieval.Research })
	return e
}

// pick sets dst from the strongest layer that has the field.
func pick[T any](e *Effective, path string, dst *T, layers [4]*Config, get func(*Config) *T) {
	for i := len(layers) - 1; i >= 0; i-- {
		if v := get(layers[i]); v != nil {
			*dst = *v
			e.Sources[slices.Index(SettingPaths[:], path)] = Layer(i + 1)
			return
		}
	}
}

var modelPattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._:/-]{0,127}$`)

// Violation names a setting that is invalid, and why.
type Violation struct{ Field, Description string }

// Violations checks one layer by itself against the ranges of the API. known
// reports whether a model is offered; nil accepts every well-formed name.
func (c Config) Violations(known func(model string) bool) []Violation {
	var v []Violation
	v = checkRange(v, "config.chunking.target_words", c.Chunking.TargetWords, 20, 1000)
	v = checkRange(v, "config.chunking.max_words", c.Chunking.MaxWords, 20, 2000)
	v = checkRange(v, "config.chunking.overlap_sentences", c.Chunking.OverlapSentences, 0, 5)
	v = checkRange(v, "config.retrieval.mode", c.Retrieval.Mode, ModeHybrid, ModeKeyword)
	v = checkRange(v, "config.retrieval.top_n", c.Retrieval.TopN, 1, 100)
	v = checkRange(v, "config.retrieval.keyword_weight", c.Retrieval.KeywordWeight, 0, 1)
	v = checkRange(v, "config.retrieval.fusion", c.Retrieval.Fusion, FusionConvex, FusionReciprocalRank)
	v = checkRange(v, "config.retrieval.min_score", c.Retrieval.MinScore, 0, 1)
	v = checkRange(v, "config.retrieval.candidates", c.Retrieval.Candidates, 10, 1000)
	v = checkRange(v, "config.retrieval.diversity", c.Retrieval.Diversity, 0, 1)
	v = checkRange(v, "config.retrieval.max_per_document", c.Retrieval.MaxPerDocument, 0, 100)
	v = checkRange(v, "config.retrieval.recency_weight", c.Retrieval.RecencyWeight, 0, 1)
	v = checkRange(v, "config.retrieval.recency_half_life_days", c.Retrieval.RecencyHalfLifeDays, 1, 36500)
	if s := c.Retrieval.Synonyms; s != nil {
		if _, err := ParseSynonyms(*s); err != nil {
			v = append(v, Violation{"config.retrieval.synonyms", err.Error()})
		}
	}
	if m := c.Embedding.Model; m != nil {
		switch {
		case !modelPattern.MatchString(*m):
			v = append(v, Violation{"config.embedding.model", "not a valid model id"})
		case strings.HasPrefix(*m, externalPrefix) && !IsExternalModel(*m):
			v = append(
				v,
				Violation{
					"config.embedding.model",
					fmt.Sprintf(
						"an external model has the form external:NAME/DIMENSIONS, with 1 to %d dimensions",
						maxExternalDimensions,
					),
				},
			)
		case known != nil && !known(*m):
			v = append(v, Violation{"config.embedding.model", fmt.Sprintf("model %q is not available on this server",
				*m)})
		}
	}
	return v
}

// Violations checks the constraints that depend on all layers.
func (e Effective) Violations() []Violation {
	if e.MaxWords < e.TargetWords {
		return []Violation{{"config.chunking.max_words",
			fmt.Sprintf("max_words (%d) must not be less than target_words (%d)", e.MaxWords, e.TargetWords)}}
	}
	return nil
}

// checkRange appends a violation when the value is set and outside [low, high]. NaN is outside.
func checkRange[T ~int | ~uint8 | ~float64](v []Violation, field string, value *T, low, high T) []Violation {
	if value == nil || (*value >= low && *value <= high) {
		return v
	}
	return append(v, Violation{field, fmt.Sprintf("%v is out of range: must be between %v and %v", *value, low, high)})
}

// CopyField copies the fields that an update mask path names from src. It returns false for an unknown path.
func (c *Config) CopyField(path string, src *Config) bool {
	set, ok := configFields[path]
	if ok {
		set(c, src)
	}
	return ok
}

// configFields are the paths an update mask may name, with what they copy.
var configFields = map[string]func(dst, src *Config){
	"config":                            func(d, s *Config) { *d = *s },
	"config.chunking":                   func(d, s *Config) { d.Chunking = s.Chunking },
	"config.embedding":                  func(d, s *Config) { d.Embedding = s.Embedding },
	"config.retrieval":                  func(d, s *Config) { d.Retrieval = s.Retrieval },
	"config.chunking.target_words":      func(d, s *Config) { d.Chunking.TargetWords = s.Chunking.TargetWords },
	"config.chunking.max_words":         func(d, s *Config) { d.Chunking.MaxWords = s.Chunking.MaxWords },
	"config.chunking.overlap_sentences": func(d, s *Config) { d.Chunking.OverlapSentences = s.Chunking.OverlapSentences },
	"config.embedding.model":            func(d, s *Config) { d.Embedding.Model = s.Embedding.Model },
	"config.retrieval.mode":             func(d, s *Config) { d.Retrieval.Mode = s.Retrieval.Mode },
	"config.retrieval.top_n":            func(d, s *Config) { d.Retrieval.TopN = s.Retrieval.TopN },
	"config.retrieval.keyword_weight":   func(d, s *Config) { d.Retrieval.KeywordWeight = s.Retrieval.KeywordWeight },
	"config.retrieval.fusion":           func(d, s *Config) { d.Retrieval.Fusion = s.Retrieval.Fusion },
	"config.retrieval.min_score":        func(d, s *Config) { d.Retrieval.MinScore = s.Retrieval.MinScore },
	"config.retrieval.candidates":       func(d, s *Config) { d.Retrieval.Candidates = s.Retrieval.Candidates },
	"config.retrieval.rerank":           func(d, s *Config) { d.Retrieval.Rerank = s.Retrieval.Rerank },
	"config.retrieval.diversity":        func(d, s *Config) { d.Retrieval.Diversity = s.Retrieval.Diversity },
	"config.retrieval.typo_tolerance":   func(d, s *Config) { d.Retrieval.TypoTolerance = s.Retrieval.TypoTolerance },
	"config.retrieval.synonyms":         func(d, s *Config) { d.Retrieval.Synonyms = s.Retrieval.Synonyms },

	"config.assistant":                   func(d, s *Config) { d.Assistant = s.Assistant },
	"config.assistant.instructions":      func(d, s *Config) { d.Assistant.Instructions = s.Assistant.Instructions },
	"config.assistant.greeting":          func(d, s *Config) { d.Assistant.Greeting = s.Assistant.Greeting },
	"config.assistant.starter_questions": func(d, s *Config) { d.Assistant.StarterQuestions = s.Assistant.StarterQuestions },

	"config.retrieval.max_per_document":       func(d, s *Config) { d.Retrieval.MaxPerDocument = s.Retrieval.MaxPerDocument },
	"config.retrieval.recency_weight":         func(d, s *Config) { d.Retrieval.RecencyWeight = s.Retrieval.RecencyWeight },
	"config.retrieval.recency_half_life_days": func(d, s *Config) { d.Retrieval.RecencyHalfLifeDays = s.Retrieval.RecencyHalfLifeDays },
	"config.retrieval.date_key":               func(d, s *Config) { d.Retrieval.DateKey = s.Retrieval.DateKey },
	"config.retrieval.prefer_latest":          func(d, s *Config) { d.Retrieval.PreferLatest = s.Retrieval.PreferLatest },
	"config.retrieval.research":               func(d, s *Config) { d.Retrieval.Research = s.Retrieval.Research },
}
