package embed

import (
	"context"
	"sync"

	"granary.dev/granary/internal/pipeline/embed/minilm"
)

// SecondModel is the stable id of the second model. It changes whenever its vectors do.
const SecondModel = "all-minilm-l6-2/1"

// secondQuery is how many tokens of a question are read.
const secondQuery = 64

// Second is a stronger model for English than [BuiltinModel], at several times the cost. It
// loads what it needs at the first use, starts no goroutine and needs no Close.
type Second struct {
	load     func() (*loadedSecond, error)
	passages workspaces[minilm.Workspace]
	queries  workspaces[minilm.Workspace] // of their own, so that a query never waits for a passage
}

type loadedSecond struct {
	tokenizer *minilm.Tokenizer
	model     *minilm.Model
}

// NewSecond returns the model. One passage is embedded at a time: it is work for free
// processors.
func NewSecond() *Second {
	return &Second{
		load: sync.OnceValues(func() (*loadedSecond, error) {
			tokenizer, model, err := minilm.Open()
			return &loadedSecond{tokenizer, model}, err
		}),
		passages: newWorkspaces(1, func() *minilm.Workspace { return minilm.NewWorkspace(minilm.MaxTokens) }),
		queries:  newWorkspaces(0, func() *minilm.Workspace { return minilm.NewWorkspace(secondQuery) }),
	}
}

// Model returns [SecondModel].
func (s *Second) Model() string { return SecondModel }

// Reads tells whether a passage is in the language of the model.
func (s *Second) Reads(in Input) bool { return !isBlank(in.Text) && speaksEnglish(in) }

// Answers tells whether a question is in the language of the model. One of unknown language
// has to look like it: of questions in another one, the model would make noise.
func (s *Second) Answers(in Input) bool {
	return s.Reads(in) && (in.Language != "" || soundsEnglish(in.Text))
}

// Passage embeds the beginning of a passage, some 180 words.
func (s *Second) Passage(ctx context.Context, text string) ([]float32, error) {
	return s.run(ctx, s.passages, text, minilm.MaxTokens)
}

// Query embeds the beginning of a question.
func (s *Second) Query(ctx context.Context, text string) ([]float32, error) {
	return s.run(ctx, s.queries, text, secondQuery)
}

func (s *Second) run(ctx context.Context, from workspaces[minilm.Workspace], text string, limit int) ([]float32, error) {
	loaded, err := s.load()
	if err != nil {
		return nil, err
	}
	tokens := loaded.tokenizer.Encode(text, limit)
	ws, err := from.take(ctx)
	if err != nil {
		return nil, err
	}
	defer from.give(ws)
	vectors, err := loaded.model.Embed(ws, [][]int32{tokens})
	if err != nil {
		return nil, err
	}
	return vectors[0], nil
}
