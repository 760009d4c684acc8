package models

import (
	"context"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
)

// noEmbedder is the [Embedder] of [settings.NoModel]. Callers check [Model.IsNone] first, so it only fails.
type noEmbedder struct{}

// IsNone reports whether the model is that of a knowledge base without vectors.
func (m *Model) IsNone() bool {
	_, ok := m.Embedder.(noEmbedder)
	return ok
}

// Model implements [Embedder].
func (noEmbedder) Model() string { return settings.NoModel }

// Passages implements [Embedder].
func (noEmbedder) Passages(context.Context, []embed.Input) ([]pipeline.Embedding, error) {
	return nil, VectorFailure(kb.NoModelError("embedding"))
}

// Query implements [Embedder].
func (noEmbedder) Query(context.Context, embed.Input) ([]pipeline.QueryVector, error) {
	return nil, VectorFailure(kb.NoModelError("embedding"))
}
