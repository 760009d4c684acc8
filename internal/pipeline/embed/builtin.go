package embed

import (
	"context"
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// Stable ids of the built-in models. An id changes whenever the vectors of either space
// do, because vectors of two ids are never mixed.
const (
	// BuiltinModel is the one that new knowledge bases get.
	BuiltinModel = "use-multilingual-3/1"
	// FormerModel is the one that knowledge bases of the first release have.
	FormerModel = "use-lite-int8/1"
)

const stage = "embed"

// ReasonEmptyText is the reason of a [pipeline.Error] for a query without text.
const ReasonEmptyText = "EMPTY_TEXT"

// Input is a text to embed.
type Input struct {
	Text     string
	Language string // ISO 639-1; "" when unknown: the letters tell whether the model can read it
}

// engine is a model that runs in this process.
type engine interface {
	id() string
	reads(in Input) bool
	// passages sets vectors[i] to those of the windows of texts[i]; "" has none. An error
	// leaves vectors undefined.
	passages(ctx context.Context, texts []string, vectors [][][]float32) error
	query(ctx context.Context, text string) ([]float32, error)
}

// Builtin is an embedder inside the binary. It loads its model at the first use, starts
// no goroutine and needs no Close.
type Builtin struct{ engine engine }

// NewBuiltin returns the embedder with [BuiltinModel]. parallel bounds how many forward
// passes of passages, and as many of queries, run at a time; below 1 it is the number of
// processors the program may use.
func NewBuiltin(parallel int) *Builtin { return &Builtin{newMultilingual(parallel)} }

// NewFormer returns the embedder with [FormerModel], for knowledge bases that were made
// with it.
func NewFormer(parallel int) *Builtin { return &Builtin{newEnglish(parallel)} }

// Model returns the stable id of the model.
func (b *Builtin) Model() string { return b.engine.id() }

// Dims returns 512, in both spaces.
func (b *Builtin) Dims() int { return ngramDims }

// Passages embeds passages, each in one space: the model's if it reads the language, else
// the n-grams'. Between batches it looks whether ctx is done.
func (b *Builtin) Passages(ctx context.Context, in []Input) ([]pipeline.Embedding, error) {
	out := make([]pipeline.Embedding, len(in))
	texts, vectors := make([]string, len(in)), make([][][]float32, len(in))
	for i, input := range in {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		switch {
		case isBlank(input.Text):
		case b.engine.reads(input):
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

// Query embeds a question: always as n-grams, and by the model if it reads the language.
// Only the beginning of a long text is read. A blank query is a *[pipeline.Error].
func (b *Builtin) Query(ctx context.Context, in Input) ([]pipeline.QueryVector, error) {
	if isBlank(in.Text) {
		return nil, emptyQuery()
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	var out []pipeline.QueryVector
	if b.engine.reads(in) {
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
