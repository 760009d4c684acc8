package models

import (
	"context"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/service"
)

// An Embedder computes embeddings. Its errors are *pipeline.Error.
type Embedder interface {
	Model() string
	Dims() int
	Passages(ctx context.Context, in []embed.Input) ([]pipeline.Embedding, error)
	Query(ctx context.Context, in embed.Input) ([]pipeline.QueryVector, error)
}

// A Rescorer is a rescoring model: stronger than the [Embedder], for one language, and several times as
// expensive. It embeds passages while the CPUs are idle. Searches rescore those top candidates that it has
// already embedded.
//
// Its vectors are stored only in the index and its snapshot, and are deleted with their documents.
type Rescorer interface {
	Model() string
	SupportsPassage(in embed.Input) bool // whether it supports a passage
	SupportsQuery(in embed.Input) bool   // whether it supports a query
	Passage(ctx context.Context, text string) ([]float32, error)
	Query(ctx context.Context, text string) ([]float32, error)
}

// Model is an embedding model with its rescorer and its health check.
type Model struct {
	Embedder Embedder
	Rescorer Rescorer // rescores the best candidates; nil: none
	// Outage reports whether the embedder is unavailable; nil: it never is.
	Outage func() service.Outage
}

// Name returns the name under which the model's vectors are stored.
func (m *Model) Name() string { return m.Embedder.Model() }

// Set is the embedding models that a node offers.
type Set struct {
	Default *Model // of new knowledge bases
	Legacy  *Model // of the first release, kept for knowledge bases that use it; nil: none
	// Upgraded reports whether no node of the first release shares the store. Those offer Legacy only.
	Upgraded func() bool
}

// Of returns the model of a knowledge base. If this node no longer offers it, that is the default.
func (s *Set) Of(k *kb.KB) *Model {
	if s.Legacy != nil && k.Model() == "" {
		return s.Legacy
	}
	return s.Named(k.Model())
}

// Named returns the model with this name, or the default if there is none.
func (s *Set) Named(name string) *Model {
	if s.Legacy != nil && name == s.Legacy.Name() {
		return s.Legacy
	}
	return s.Default
}

// Offers reports whether knowledge bases may be configured with a model.
func (s *Set) Offers(name string) bool {
	return name == s.Default.Name() && (s.Legacy == nil || s.Upgraded()) || s.Legacy != nil && name == s.Legacy.Name()
}

// BuiltInConfig returns the lowest configuration layer of this node.
func (s *Set) BuiltInConfig() kb.Config { return kb.BuiltIn(s.Default.Name()) }
