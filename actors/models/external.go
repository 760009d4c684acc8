package models

import (
	"context"
	"errors"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
)

// External is a model whose vectors the callers supply. It is also the [Embedder] of its [Model], and always
// fails, unless the node's embedding service runs the same model.
type External struct {
	id         string
	dimensions int
}

// external returns nil unless id is that of an external model.
func (s *Set) external(id string) *Model {
	serviceID, dimensions := settings.ParseExternalModel(id)
	if dimensions == 0 {
		return nil
	}
	e := &External{id, dimensions}
	// The id of a service may go on with a prefix or a task.
	if _, remote := s.Default.Embedder.(*embed.Remote); remote &&
		strings.HasPrefix(s.Default.Name()+"/", serviceID+"/") {
		return &Model{Embedder: s.Default.Embedder, Outage: s.Default.Outage, External: e}
	}
	return &Model{Embedder: e, External: e}
}

// NeedsVectors reports whether the node cannot embed texts with the model.
func (m *Model) NeedsVectors() bool {
	_, ok := m.Embedder.(*External)
	return ok
}

// UnitVector checks a caller's vector against the model, and returns a copy of length 1. owner is what it belongs
// to, and field its path in the request. The error is a *apierror.Error.
func (m *Model) UnitVector(owner, field string, vector []float32) ([]float32, error) {
	if err := kb.CheckDimensions(owner, len(vector), m.Name()); err != nil {
		return nil, err
	}
	if unit := slices.Clone(vector); embed.Normalize(unit) {
		return unit, nil
	}
	return nil, kb.CheckVector(field, vector)
}

// Model implements [Embedder].
func (e *External) Model() string { return e.id }

// Passages implements [Embedder].
func (e *External) Passages(context.Context, []embed.Input) ([]pipeline.Embedding, error) {
	return nil, VectorFailure(kb.CheckDimensions("the document", 0, e.id))
}

// Query implements [Embedder].
func (e *External) Query(context.Context, embed.Input) ([]pipeline.QueryVector, error) {
	return nil, VectorFailure(kb.CheckDimensions("the query", 0, e.id))
}

// VectorFailure turns the rejection of a vector into the permanent failure of a document.
func VectorFailure(err error) error {
	if e, ok := errors.AsType[*apierror.Error](err); ok {
		return &pipeline.Error{Stage: "embed", Reason: e.Reason, Message: e.Message}
	}
	return err
}
