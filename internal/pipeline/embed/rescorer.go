package embed

import (
	"context"
	"sync"

	"granary.dev/granary/internal/pipeline/embed/minilm"
)

// RescoringModel is the stable id of the rescoring model. It changes whenever its vectors do.
const RescoringModel = "all-minilm-l6-2/1"

// rescoreQueryTokens is the token limit of a query.
const rescoreQueryTokens = 64

// Rescorer is the rescoring model. It is more accurate for English than [BuiltinModel], at several
// times the cost. It loads lazily, starts no goroutines and needs no Close.
type Rescorer struct {
	load     func() (*loadedRescorer, error)
	passages workspaces[minilm.Workspace]
	queries  workspaces[minilm.Workspace] // separate, so that a query never waits for a passage
}

type loadedRescorer struct {
	tokenizer *minilm.Tokenizer
	model     *minilm.Model
}

// NewRescorer returns the rescoring model. It embeds one passage at a time, as background work for idle CPUs.
func NewRescorer() *Rescorer {
	return &Rescorer{
		load: sync.OnceValues(func() (*loadedRescorer, error) {
			tokenizer, model, err := minilm.Open()
			return &loadedRescorer{tokenizer, model}, err
		}),
		passages: newWorkspaces(1, func() *minilm.Workspace { return minilm.NewWorkspace(minilm.MaxTokens) }),
		queries:  newWorkspaces(0, func() *minilm.Workspace { return minilm.NewWorkspace(rescoreQueryTokens) }),
	}
}

// Model returns the stable id of the model.
func (s *Rescorer) Model() string { return RescoringModel }

// SupportsPassage reports whether the model supports a passage's language.
func (s *Rescorer) SupportsPassage(in Input) bool { return !isBlank(in.Text) && englishSupports(in) }

// SupportsQuery reports whether the model supports a query's language. A query of unknown language must
// look English, because other languages yield noise.
func (s *Rescorer) SupportsQuery(in Input) bool {
	return s.SupportsPassage(in) && (in.Language != "" || isEnglishQuery(in.Text))
}

// Passage embeds the beginning of a passage, some 180 words.
func (s *Rescorer) Passage(ctx context.Context, text string) ([]float32, error) {
	return s.run(ctx, s.passages, text, minilm.MaxTokens)
}

// Query embeds the beginning of a question.
func (s *Rescorer) Query(ctx context.Context, text string) ([]float32, error) {
	return s.run(ctx, s.queries, text, rescoreQueryTokens)
}

func (s *Rescorer) run(ctx context.Context, from workspaces[minilm.Workspace], text string, limit int) ([]float32, error) {
	loaded, err := s.load()
	if err != nil {
		return nil, err
	}
	tokens := loaded.tokenizer.Encode(text, limit)
	ws, err := from.acquire(ctx)
	if err != nil {
		return nil, err
	}
	defer from.release(ws)
	vectors, err := loaded.model.Embed(ws, [][]int32{tokens})
	if err != nil {
		return nil, err
	}
	return vectors[0], nil
}
