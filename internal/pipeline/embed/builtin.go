package embed

import (
	"context"
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// Stable ids of the built-in models. An id changes whenever the vectors of either space
// do, because vectors of two ids are never mixed.
const (
	// BuiltinModel is the default model of new knowledge bases.
	BuiltinModel = "use-multilingual-3/1"
	// LegacyModel is the legacy model of knowledge bases from the first release.
	LegacyModel = "use-lite-int8/1"
)

const stage = "embed"

// ReasonEmptyText is the reason of a [pipeline.Error] for a query without text.
const ReasonEmptyText = "EMPTY_TEXT"

// Input is a text to embed.
type Input struct {
	Text     string
	Language string // ISO 639-1; if "", support is inferred from the script
	Context  string // title and headings of a passage, one per line; may be empty
}

// engine is a model that runs in this process.
type engine interface {
	// passages sets vectors[i] to the window vectors of texts[i], skipping empty texts. After an
	// error, vectors is undefined.
	passages(ctx context.Context, texts []string, vectors [][][]float32) error
	query(ctx context.Context, text string) ([]float32, error)
}

// Builtin is the in-process embedder. It loads its model lazily, starts no goroutines and needs no Close.
type Builtin struct {
	id       string
	supports func(Input) bool
	engine   engine
}

// NewBuiltin returns the embedder with [BuiltinModel]. parallel bounds how many forward
// passes of passages, and as many of queries, run at a time; below 1 it is the number of
// processors the program may use.
func NewBuiltin(parallel int) *Builtin {
	return &Builtin{BuiltinModel, multilingualSupports, newMultilingual(parallel)}
}

// NewLegacy returns the embedder with the legacy model, for knowledge bases that were made
// with it.
func NewLegacy(parallel int) *Builtin {
	return &Builtin{LegacyModel, englishSupports, newEnglish(parallel)}
}

// Model returns the stable id of the model.
func (b *Builtin) Model() string { return b.id }

// Supports reports whether the model reads the input's language. Other inputs are embedded as n-grams.
func (b *Builtin) Supports(in Input) bool { return b.supports(in) }

// Passages embeds each passage in one space: the model's if it supports the language, otherwise
// the n-gram space. It checks ctx between batches.
func (b *Builtin) Passages(ctx context.Context, in []Input) ([]pipeline.Embedding, error) {
	out := make([]pipeline.Embedding, len(in))
	texts, vectors := make([]string, len(in)), make([][][]float32, len(in))
	for i, input := range in {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		switch {
		case isBlank(input.Text):
		case b.supports(input):
			texts[i] = input.Text
		default:
			out[i].Space, vectors[i] = pipeline.SpaceNGrams, ngramWindows(input.Text)
		}
	}
	if err := b.engine.passages(ctx, texts, vectors); err != nil {
		return nil, err
	}
	for i := range out {
		out[i].Vectors = vectors[i]
	}
	return out, nil
}

// Query embeds a query as n-grams, and also with the model if it supports the language. Long text
// is truncated. A blank query returns a *[pipeline.Error].
func (b *Builtin) Query(ctx context.Context, in Input) ([]pipeline.QueryVector, error) {
	if isBlank(in.Text) {
		return nil, emptyQuery()
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	var out []pipeline.QueryVector
	if b.supports(in) {
		vector, err := b.engine.query(ctx, in.Text)
		if err != nil {
			return nil, err
		}
		out = append(out, pipeline.QueryVector{Space: pipeline.SpaceModel, Vector: vector})
	}
	return append(out, pipeline.QueryVector{Space: pipeline.SpaceNGrams, Vector: ngramVector(in.Text)}), nil
}

func emptyQuery() error {
	return &pipeline.Error{Stage: stage, Reason: ReasonEmptyText, Message: "The query is empty."}
}

func isBlank(text string) bool { return strings.TrimSpace(text) == "" }
