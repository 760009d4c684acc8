package models

import (
	"cmp"
	"context"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/service"
)

// An Embedder computes embeddings. Its errors are *pipeline.Error.
type Embedder interface {
	Model() string
	Passages(ctx context.Context, in []embed.Input) ([]pipeline.Embedding, error)
	Query(ctx context.Context, in embed.Input) ([]pipeline.QueryVector, error)
}

// A Rescorer is a rescoring model: stronger than the [Embedder], for one language, and several times as
// expensive. It embeds passages while the CPUs are idle. Searches rescore those top candidates that it has
// already embedded.
//
// Its vectors have rows under its name, like those of the embedder, and are deleted with their chunks.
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
	// Interim is a faster model that embeds new documents first, so that they are ready sooner. This model
	// replaces its vectors in the background. nil: documents are embedded once.
	Interim *Model
	// External is set if callers supply the vectors.
	External *External
}

// Ingest returns the model that embeds new documents.
func (m *Model) Ingest() *Model { return cmp.Or(m.Interim, m) }

// InterimName returns the name of the interim model, or "" if there is none.
func (m *Model) InterimName() string {
	if m.Interim == nil {
		return ""
	}
	return m.Interim.Name()
}

// IsInterim reports whether a document has vectors of the interim model. d may be nil.
func (m *Model) IsInterim(d *kb.Document) bool {
	kind, ok := d.VectorKind()
	return ok && m.IsInterimKind(kind)
}

// IsInterimKind is [Model.IsInterim] for a kind of vectors.
func (m *Model) IsInterimKind(v kb.VectorKind) bool {
	return m.Interim != nil && v.IsStale(m.Name(), "") && v.Model == m.Interim.Name()
}

// Name returns the name under which the model's vectors are stored.
func (m *Model) Name() string {
	if m.External != nil {
		return m.External.id
	}
	return m.Embedder.Model()
}

// typicalDimensions is the length of the built-in model's vectors. Those of local models are similar.
const typicalDimensions = 512

// EstimateDimensions returns the approximate length of the model's vectors, without loading it.
func (m *Model) EstimateDimensions() int {
	if m.IsNone() {
		return 0
	}
	if m.External != nil {
		return m.External.dimensions
	}
	if remote, ok := m.Embedder.(*embed.Remote); ok {
		return remote.Dimensions()
	}
	return typicalDimensions
}

// Set is the embedding models that a node offers.
type Set struct {
	Default *Model // of knowledge bases that use no other
	Legacy  *Model // of the first release, kept for knowledge bases that use it; nil: none
	// Prefixed is Default with the prefixes that earlier releases did not add; nil: there are none.
	Prefixed *Model
	// Allows reports whether all nodes know a feature. Those of the first release offer Legacy only.
	Allows func(kb.Feature) bool
	Local  *Local // nil: the node uses an embedding service
}

// Initial returns the model of new knowledge bases.
func (s *Set) Initial() *Model { return cmp.Or(s.Local.initial(), s.preferred()) }

// DefaultFor returns the model of a knowledge base that names none, and has the model current. It neither gets nor
// loses prefixes without a request.
func (s *Set) DefaultFor(current string) *Model {
	if current == s.Default.Name() || s.isPrefixed(current) {
		return s.Named(current)
	}
	return s.preferred()
}

// preferred waits with the prefixed model until no node of an earlier release can replace it with its own.
func (s *Set) preferred() *Model {
	if s.Prefixed != nil && s.Allows(kb.FeaturePrefixedModels) {
		return s.Prefixed
	}
	return s.Default
}

func (s *Set) isPrefixed(name string) bool { return s.Prefixed != nil && name == s.Prefixed.Name() }

// Of returns the model of a knowledge base. If this node no longer offers it, that is the default.
func (s *Set) Of(k *kb.KB) *Model {
	if s.Legacy != nil && k.Model() == "" {
		return s.Legacy
	}
	return s.Named(k.Model())
}

// Named returns the model with this name, or the default if there is none. A local model that this node
// lacks is represented by one that is always unavailable.
func (s *Set) Named(name string) *Model {
	if name == settings.NoModel {
		return &Model{Embedder: noEmbedder{}}
	}
	if m := cmp.Or(s.external(name), s.Local.named(name)); m != nil {
		return m
	}
	if s.isPrefixed(name) {
		return s.Prefixed
	}
	if s.Legacy != nil && name == s.Legacy.Name() {
		return s.Legacy
	}
	return s.Default
}

// StoredWith returns the names under which a model's vectors are stored: its own, and that of its rescoring model.
func (s *Set) StoredWith(name string) []string {
	if name == s.Default.Name() && s.Default.Rescorer != nil {
		return []string{name, s.Default.Rescorer.Model()}
	}
	return []string{name}
}

// Offers reports whether knowledge bases may be configured with a model.
func (s *Set) Offers(name string) bool {
	return name == s.Default.Name() && (s.Legacy == nil || s.Allows(kb.FeatureReindexing)) ||
		s.Legacy != nil && name == s.Legacy.Name() ||
		s.isPrefixed(name) && s.Allows(kb.FeaturePrefixedModels) ||
		s.Local.offers(name) ||
		settings.IsExternalModel(name) ||
		name == settings.NoModel
}

// Keeps reports whether a knowledge base may go on using a model. Unlike [Set.Offers], this includes a local
// model that only this node lacks, because replacing it would discard the vectors of all documents.
func (s *Set) Keeps(name string) bool { return s.Offers(name) || s.IsLocal(name) }

// IsLocal reports whether name is the id of a local model, and the node can run such models.
func (s *Set) IsLocal(name string) bool { return s.Local != nil && embed.LocalName(name) != "" }

// BuiltInConfig returns the lowest configuration layer of this node.
func (s *Set) BuiltInConfig() settings.Config { return settings.BuiltIn(s.Initial().Name()) }

// IsInProcess reports whether the model uses this node's CPUs.
func (m *Model) IsInProcess() bool {
	_, isService := m.Embedder.(*embed.Remote)
	return !isService && m.External == nil && !m.IsNone()
}

// FindInProcess returns the model with exactly this id if it runs in this process, and otherwise nil.
func (s *Set) FindInProcess(id string) *Model {
	candidates := []*Model{s.Default, s.Legacy}
	if s.Local != nil {
		candidates = append(candidates, s.Local.find(id))
	}

	for _, m := range candidates {
		if m != nil && m.Name() == id && m.IsInProcess() {
			return m
		}
	}
	return nil
}
