package settings

import "slices"

// The largest chunk settings.
const (
	MaxChunkWords       = 2000
	MaxOverlapSentences = 5
)

// maxDescriptors is the capacity of [Sources].
const maxDescriptors = 32

// effectiveDescriptors describes the settings that are part of [Effective].
//
// A new setting needs a field in proto/granary/v1/config.proto, in [Config] and in [Effective], and a descriptor
// here. Defaults, layering, validation, update masks and the conversion to and from the API follow from the
// descriptor. A test in actors/internal/wire fails if it is missing, or if its range differs from the API's.
//
// The built-in chunk sizes and keyword weight are the best of those measured on paraphrased questions, see
// docs/design/relevance.md.
var effectiveDescriptors = []descriptor{
	&setting[int]{
		path:      "chunking.target_words",
		field:     func(c *Config) **int { return &c.Chunking.TargetWords },
		effective: func(e *Effective) *int { return &e.TargetWords },
		builtIn:   120,
		check:     between(20, 1000),
	},
	&setting[int]{
		path:      "chunking.max_words",
		field:     func(c *Config) **int { return &c.Chunking.MaxWords },
		effective: func(e *Effective) *int { return &e.MaxWords },
		builtIn:   150,
		check:     between(20, MaxChunkWords),
	},
	&setting[int]{
		path:      "chunking.overlap_sentences",
		field:     func(c *Config) **int { return &c.Chunking.OverlapSentences },
		effective: func(e *Effective) *int { return &e.OverlapSentences },
		builtIn:   1,
		check:     between(0, MaxOverlapSentences),
	},
	&setting[string]{
		path:      "embedding.model", // see BuiltIn and checkModel
		field:     func(c *Config) **string { return &c.Embedding.Model },
		effective: func(e *Effective) *string { return &e.Model },
	},
	&setting[SearchMode]{
		path:      "retrieval.mode",
		field:     func(c *Config) **SearchMode { return &c.Retrieval.Mode },
		effective: func(e *Effective) *SearchMode { return &e.Mode },
		builtIn:   ModeHybrid,
		check:     between(ModeHybrid, ModeKeyword),
	},
	&setting[int]{
		path:      "retrieval.top_n",
		field:     func(c *Config) **int { return &c.Retrieval.TopN },
		effective: func(e *Effective) *int { return &e.TopN },
		builtIn:   10,
		check:     between(1, 100),
	},
	&setting[float64]{
		path:      "retrieval.keyword_weight",
		field:     func(c *Config) **float64 { return &c.Retrieval.KeywordWeight },
		effective: func(e *Effective) *float64 { return &e.KeywordWeight },
		builtIn:   0.5,
		check:     between(0.0, 1.0),
	},
	&setting[Fusion]{
		path:      "retrieval.fusion",
		field:     func(c *Config) **Fusion { return &c.Retrieval.Fusion },
		effective: func(e *Effective) *Fusion { return &e.Fusion },
		builtIn:   FusionConvex,
		check:     between(FusionConvex, FusionReciprocalRank),
	},
	&setting[float64]{
		path:      "retrieval.min_score",
		field:     func(c *Config) **float64 { return &c.Retrieval.MinScore },
		effective: func(e *Effective) *float64 { return &e.MinScore },
		builtIn:   0,
		check:     between(0.0, 1.0),
	},
	&setting[int]{
		path:      "retrieval.candidates",
		field:     func(c *Config) **int { return &c.Retrieval.Candidates },
		effective: func(e *Effective) *int { return &e.Candidates },
		builtIn:   100,
		check:     between(10, 1000),
	},
	&setting[bool]{
		path:      "retrieval.rerank",
		field:     func(c *Config) **bool { return &c.Retrieval.Rerank },
		effective: func(e *Effective) *bool { return &e.Rerank },
		builtIn:   true,
	},
	&setting[float64]{
		path:      "retrieval.diversity",
		field:     func(c *Config) **float64 { return &c.Retrieval.Diversity },
		effective: func(e *Effective) *float64 { return &e.Diversity },
		builtIn:   0.5,
		check:     between(0.0, 1.0),
	},
	&setting[bool]{
		path:         "retrieval.typo_tolerance",
		field:        func(c *Config) **bool { return &c.Retrieval.TypoTolerance },
		effective:    func(e *Effective) *bool { return &e.TypoTolerance },
		builtIn:      true,
		afterFormat2: true,
	},
	&setting[string]{
		path:         "retrieval.synonyms",
		field:        func(c *Config) **string { return &c.Retrieval.Synonyms },
		effective:    func(e *Effective) *string { return &e.Synonyms },
		builtIn:      "",
		check:        checkSynonyms,
		afterFormat2: true,
	},
	&setting[int]{
		path:         "retrieval.max_per_document",
		field:        func(c *Config) **int { return &c.Retrieval.MaxPerDocument },
		effective:    func(e *Effective) *int { return &e.MaxPerDocument },
		builtIn:      0,
		check:        between(0, 100),
		afterFormat2: true,
	},
	&setting[float64]{
		path:         "retrieval.recency_weight",
		field:        func(c *Config) **float64 { return &c.Retrieval.RecencyWeight },
		effective:    func(e *Effective) *float64 { return &e.RecencyWeight },
		builtIn:      0,
		check:        between(0.0, 1.0),
		afterFormat2: true,
	},
	&setting[int]{
		path:         "retrieval.recency_half_life_days",
		field:        func(c *Config) **int { return &c.Retrieval.RecencyHalfLifeDays },
		effective:    func(e *Effective) *int { return &e.RecencyHalfLifeDays },
		builtIn:      365,
		check:        between(1, 36500),
		afterFormat2: true,
	},
	&setting[string]{
		path:         "retrieval.date_key",
		field:        func(c *Config) **string { return &c.Retrieval.DateKey },
		effective:    func(e *Effective) *string { return &e.DateKey },
		builtIn:      "",
		afterFormat2: true,
	},
	&setting[bool]{
		path:         "retrieval.prefer_latest",
		field:        func(c *Config) **bool { return &c.Retrieval.PreferLatest },
		effective:    func(e *Effective) *bool { return &e.PreferLatest },
		builtIn:      true,
		afterFormat2: true,
	},
	&setting[bool]{
		path:         "retrieval.document_boost",
		field:        func(c *Config) **bool { return &c.Retrieval.DocumentBoost },
		effective:    func(e *Effective) *bool { return &e.DocumentBoost },
		builtIn:      true,
		afterFormat2: true,
	},
	&setting[bool]{
		path:         "retrieval.research",
		field:        func(c *Config) **bool { return &c.Retrieval.Research },
		effective:    func(e *Effective) *bool { return &e.Research },
		builtIn:      false,
		afterFormat2: true,
	},
	&setting[bool]{
		path:         "retrieval.expand_context",
		field:        func(c *Config) **bool { return &c.Retrieval.ExpandContext },
		effective:    func(e *Effective) *bool { return &e.ExpandContext },
		builtIn:      true,
		afterFormat2: true,
	},
	&setting[bool]{
		path:         "retrieval.second_search",
		field:        func(c *Config) **bool { return &c.Retrieval.SecondSearch },
		effective:    func(e *Effective) *bool { return &e.SecondSearch },
		builtIn:      true,
		afterFormat2: true,
	},
	&setting[string]{
		path:         "retrieval.popularity_field",
		field:        func(c *Config) **string { return &c.Retrieval.PopularityField },
		effective:    func(e *Effective) *string { return &e.PopularityField },
		builtIn:      "",
		afterFormat2: true,
	},
	&setting[float64]{
		path:         "retrieval.popularity_weight",
		field:        func(c *Config) **float64 { return &c.Retrieval.PopularityWeight },
		effective:    func(e *Effective) *float64 { return &e.PopularityWeight },
		builtIn:      0.3,
		check:        between(0.0, 1.0),
		afterFormat2: true,
	},
	&setting[string]{
		path:         "retrieval.group_by",
		field:        func(c *Config) **string { return &c.Retrieval.GroupBy },
		effective:    func(e *Effective) *string { return &e.GroupBy },
		builtIn:      "",
		afterFormat2: true,
	},
}

// assistantDescriptors describes the settings of [AssistantConfig]. They have no built-in values.
var assistantDescriptors = []descriptor{
	&setting[string]{
		path:  "assistant.instructions",
		field: func(c *Config) **string { return &c.Assistant.Instructions },
	},
	&setting[string]{
		path:  "assistant.greeting",
		field: func(c *Config) **string { return &c.Assistant.Greeting },
	},
	&setting[string]{
		path:  "assistant.starter_questions",
		field: func(c *Config) **string { return &c.Assistant.StarterQuestions },
	},
	&setting[string]{
		path:  "assistant.refusal",
		field: func(c *Config) **string { return &c.Assistant.Refusal },
	},
}

// fieldsDescriptors describes the settings of [FieldsConfig]. They have no built-in values.
var fieldsDescriptors = []descriptor{
	&setting[string]{
		path:  "fields.searched",
		field: func(c *Config) **string { return &c.Fields.Searched },
		check: checkSearchedFields,
	},
	&setting[string]{
		path:  "fields.hidden",
		field: func(c *Config) **string { return &c.Fields.Hidden },
		check: checkHiddenFields,
	},
	&setting[string]{
		path:  "fields.next_hidden",
		field: func(c *Config) **string { return &c.Fields.NextHidden },
		check: checkNextHiddenFields,
	},
}

// figuresDescriptors describes the settings of [FiguresConfig].
var figuresDescriptors = []descriptor{
	&setting[bool]{
		path:    "figures.describe",
		field:   func(c *Config) **bool { return &c.Figures.Describe },
		builtIn: false,
	},
	&setting[int]{
		path:    "figures.max_descriptions",
		field:   func(c *Config) **int { return &c.Figures.MaxDescriptions },
		builtIn: 100,
		check:   between(1, MaxDescriptions),
	},
	&setting[bool]{
		path:    "figures.ocr",
		field:   func(c *Config) **bool { return &c.Figures.OCR },
		builtIn: true,
	},
}

// visionDescriptors describes the settings of [VisionConfig].
var visionDescriptors = []descriptor{
	&setting[VisionPages]{
		path:    "vision.pages",
		field:   func(c *Config) **VisionPages { return &c.Vision.Pages },
		builtIn: VisionNone,
		check:   between(VisionNone, VisionAll),
	},
	&setting[int]{
		path:    "vision.max_pages",
		field:   func(c *Config) **int { return &c.Vision.MaxPages },
		builtIn: 100,
		check:   between(1, maxVisionPages),
	},
}

// descriptors describes every setting.
var descriptors = slices.Concat(
	effectiveDescriptors,
	assistantDescriptors,
	fieldsDescriptors,
	figuresDescriptors,
	visionDescriptors,
)

var descriptorByPath = func() map[string]descriptor {
	index := make(map[string]descriptor, len(descriptors))
	for _, d := range descriptors {
		index[d.name()] = d
	}
	return index
}()

// SettingPaths names the fields of [Effective].
var SettingPaths = func() []string {
	paths := make([]string, len(effectiveDescriptors))
	for i, d := range effectiveDescriptors {
		paths[i] = d.name()
	}
	return paths
}()

func checkSynonyms(rules string) error {
	_, err := ParseSynonyms(rules)
	return err
}
