package embed

import (
	"context"
	"strings"
)

// NewStub returns a cheap stand-in for [NewBuiltin], for tests that are not about relevance. It
// has the same id, dimensions and vector spaces, but hashes n-grams instead of running the
// model: texts are similar when they share words.
func NewStub() *Builtin { return &Builtin{BuiltinModel, multilingualSupports, stub{}} }

type stub struct{}

func (stub) passages(_ context.Context, texts []string, vectors [][][]float32) error {
	for i, text := range texts {
		if text != "" {
			// white space costs the model nothing either
			vectors[i] = ngramWindows(strings.Join(strings.Fields(text), " "))
		}
	}
	return nil
}

func (stub) query(_ context.Context, text string) ([]float32, error) { return ngramVector(text), nil }
