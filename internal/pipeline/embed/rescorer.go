package embed

import (
	"context"
	"sync"

	"granary.dev/granary/internal/pipeline/embed/minilm"
	"granary.dev/granary/internal/pipeline/transformer"
)

// RescoringModel is the stable id of the rescoring model. It changes whenever its vectors do.
const RescoringModel = "all-minilm-l6-2/1"

// Rescorer is the rescoring model. It is more accurate for English than [BuiltinModel], at several
// times the cost. It loads lazily, starts no goroutines and needs no Close.
type Rescorer struct {
	load func() (*transformer.Model, error)
}

// NewRescorer returns the rescoring model. It embeds one passage at a time, as background work for idle CPUs.
func NewRescorer() *Rescorer { return &Rescorer{load: sync.OnceValues(minilm.Open)} }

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
	model, err := s.load()
	if err != nil {
		return nil, err
	}
	vectors, err := model.EmbedPassages(ctx, []string{text})
	if err != nil {
		return nil, err
	}
	return vectors[0], nil
}

// Query embeds the beginning of a question.
func (s *Rescorer) Query(ctx context.Context, text string) ([]float32, error) {
	model, err := s.load()
	if err != nil {
		return nil, err
	}
	return model.EmbedQuery(ctx, text)
}
