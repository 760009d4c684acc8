package settings

import (
	"errors"
	"fmt"
	"iter"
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

// Config is one layer of settings; nil fields fall through to the layer below. Each setting also has a
// descriptor, see descriptors.go.
type Config struct {
	Chunking  ChunkingConfig  `json:"chunking,omitzero"`
	Embedding EmbeddingConfig `json:"embedding,omitzero"`
	Assistant AssistantConfig `json:"assistant,omitzero"`
	Retrieval RetrievalConfig `json:"retrieval,omitzero"`
	Fields    FieldsConfig    `json:"fields,omitzero"`
	Figures   FiguresConfig   `json:"figures,omitzero"`
	Vision    VisionConfig    `json:"vision,omitzero"`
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

	return equal(c.TargetWords, o.TargetWords) &&
		equal(c.MaxWords, o.MaxWords) &&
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
	DocumentBoost       *bool    `json:"document_boost,omitempty"`
	ExpandContext       *bool    `json:"expand_context,omitempty"`
	SecondSearch        *bool    `json:"second_search,omitempty"`

	PopularityField  *string  `json:"popularity_field,omitempty"` // see [ParsePopularityField]
	PopularityWeight *float64 `json:"popularity_weight,omitempty"`
	GroupBy          *string  `json:"group_by,omitempty"` // see [MetadataKeyOf]
}

// WithoutNewDefaults unsets the settings that storage format 2 lacks if they have their built-in values, so that
// an earlier format can store the result.
func (c RetrievalConfig) WithoutNewDefaults() RetrievalConfig {
	config := Config{Retrieval: c}
	for _, d := range descriptors {
		d.unsetNewDefault(&config)
	}
	return config.Retrieval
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
	DocumentBoost       bool
	Research            bool // answers use research mode
	ExpandContext       bool // answers get the text around their hits
	SecondSearch        bool // answers search again before they refuse

	PopularityField  string
	PopularityWeight float64
	GroupBy          string
}

// Sources has the layer that decided each of [SettingPaths], at the same index. It is an array so that
// [Effective] is comparable.
type Sources [maxDescriptors]Layer

// Of returns the layer that decided the field of a path.
func (s Sources) Of(path string) Layer { return s[slices.Index(SettingPaths, path)] }

// Layer names where a setting came from, weakest first. Numbers as in granary.v1.ConfigLayer.
type Layer uint8

// The layers.
const (
	LayerBuiltIn Layer = 1
	LayerTenant  Layer = 2
	LayerKB      Layer = 3
	LayerCall    Layer = 4
)

// layers holds a Config for each [Layer], weakest first.
type layers [LayerCall]Config

// BuiltIn returns the lowest layer, with the given embedding model.
func BuiltIn(model string) Config {
	var c Config
	for _, d := range effectiveDescriptors {
		d.setBuiltIn(&c)
	}
	c.Embedding.Model = &model
	return c
}

// Resolve decides every field: call > knowledge base > tenant > built-in.
// builtIn must be complete.
func Resolve(builtIn, tenant, own, call Config) Effective {
	all := layers{builtIn, tenant, own, call}

	var e Effective
	for i, d := range effectiveDescriptors {
		e.Sources[i] = d.resolve(&all, &e)
	}
	return e
}

// resolveGroup decides settings that are not part of [Effective]. It also returns the layer of each that is set.
func resolveGroup(group []descriptor, all layers) (resolved Config, sources map[string]Layer) {
	sources = make(map[string]Layer)
	for _, d := range group {
		for i := range all {
			if _, isSet := d.get(&all[i]); isSet {
				d.copy(&resolved, &all[i])
				sources[d.name()] = LayerBuiltIn + Layer(i)
			}
		}
	}
	return resolved, sources
}

// Config returns a layer that sets every field of e.
func (e Effective) Config() Config {
	var c Config
	for _, d := range effectiveDescriptors {
		d.setEffective(&c, &e)
	}
	return c
}

// All iterates over the paths and values of the settings that the layer sets.
func (c *Config) All() iter.Seq2[string, any] {
	return func(yield func(string, any) bool) {
		for _, d := range descriptors {
			value, isSet := d.get(c)
			if isSet && !yield(d.name(), value) {
				return
			}
		}
	}
}

// Set sets the setting of a path, such as "retrieval.top_n". The value must be convertible to the setting's
// type, as an int32 is to an int. Set returns false for an unknown path.
func (c *Config) Set(path string, value any) bool {
	d, ok := descriptorByPath[path]
	if ok {
		d.set(c, value)
	}
	return ok
}

// maskPrefix precedes a setting's path in update masks and in violations.
const maskPrefix = "config."

// CopyField copies the fields that an update mask path names from src. It returns false for an unknown path.
func (c *Config) CopyField(path string, src *Config) bool {
	switch path {
	case "config":
		*c = *src
	case "config.chunking":
		c.Chunking = src.Chunking
	case "config.embedding":
		c.Embedding = src.Embedding
	case "config.assistant":
		c.Assistant = src.Assistant
	case "config.retrieval":
		c.Retrieval = src.Retrieval
	case "config.fields":
		c.Fields = src.Fields
	case "config.figures":
		c.Figures = src.Figures
	case "config.vision":
		c.Vision = src.Vision
	default:
		path, hasPrefix := strings.CutPrefix(path, maskPrefix)
		d, known := descriptorByPath[path]
		if !hasPrefix || !known {
			return false
		}
		d.copy(c, src)
	}
	return true
}

// Violation names a setting that is invalid, and why.
type Violation struct{ Field, Description string }

// Violations checks one layer by itself against the ranges of the API. known
// reports whether a model is offered; nil accepts every well-formed name.
func (c Config) Violations(known func(model string) bool) []Violation {
	var violations []Violation
	for _, d := range descriptors {
		if err := d.validate(&c); err != nil {
			violations = append(violations, Violation{maskPrefix + d.name(), err.Error()})
		}
	}

	// The model's descriptor has no check, because the answer depends on the server.
	if model := c.Embedding.Model; model != nil {
		if err := checkModel(*model, known); err != nil {
			violations = append(violations, Violation{"config.embedding.model", err.Error()})
		}
	}
	return violations
}

var modelPattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._:/-]{0,127}$`)

func checkModel(id string, known func(model string) bool) error {
	switch {
	case !modelPattern.MatchString(id):
		return errors.New("not a valid model id")
	case strings.HasPrefix(id, externalPrefix) && !IsExternalModel(id):
		const form = "an external model has the form external:NAME/DIMENSIONS, with 1 to %d dimensions"
		return fmt.Errorf(form, maxExternalDimensions)
	case known != nil && !known(id):
		return fmt.Errorf("model %q is not available on this server", id)
	}
	return nil
}

// Violations checks the constraints that depend on all layers.
func (e Effective) Violations() []Violation {
	if e.MaxWords >= e.TargetWords {
		return nil
	}
	description := fmt.Sprintf("max_words (%d) must not be less than target_words (%d)", e.MaxWords, e.TargetWords)
	return []Violation{{"config.chunking.max_words", description}}
}
