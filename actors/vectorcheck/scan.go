// Package vectorcheck compares an external vector store with a knowledge base's documents. It removes orphaned
// vectors, and rewrites missing ones from the chunk store, which has all vectors too.
//
// The caller must list the store first and read the knowledge base's state afterwards. Otherwise vectors that
// were written meanwhile would count as orphans. Methods that take a context must not run on a grain's mailbox.
//
// Tests that run this package on a node are in the parent directory: actors/vectorcheck_test.go.
package vectorcheck

import (
	"context"
	"maps"
	"slices"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/storeapi"
)

// Scan is one search for orphaned vectors: List, Exclude, then Remove.
type Scan struct {
	Vectors     storeapi.VectorStore // nil: none is configured, and List fails
	VerifyFence func(context.Context, storeapi.Fence) error
	Scope       storeapi.Scope
	Fence       storeapi.Fence
	Models      []string // in use

	points   map[string]map[string]int // count by model and attempt
	attempts []string                  // candidates for removal
}

// List counts the stored vectors of each attempt.
func (s *Scan) List(ctx context.Context) error {
	store, err := storeio.RequireVectorStore(s.Vectors)
	if err != nil {
		return err
	}
	s.points = make(map[string]map[string]int, len(s.Models))
	for _, model := range s.Models {
		if s.points[model], err = store.AttemptPoints(ctx, s.Scope, model); err != nil {
			return err
		}
		s.attempts = slices.AppendSeq(s.attempts, maps.Keys(s.points[model]))
	}
	return s.VerifyFence(ctx, s.Fence) // otherwise the list may include the next owner's vectors
}

// Exclude protects the given attempts from removal.
func (s *Scan) Exclude(keep map[string]bool) {
	s.attempts = slices.DeleteFunc(s.attempts, func(a string) bool { return keep[a] })
}

// Remove deletes the vectors of the remaining attempts, and of all models that are not in use. No reindex may
// begin to write between the last update of Models and the end of Remove.
func (s *Scan) Remove(ctx context.Context) error {
	if err := s.Vectors.DeletePoints(ctx, s.Scope, s.attempts); err != nil {
		return err
	}
	if err := s.VerifyFence(ctx, s.Fence); err != nil { // the next owner may use other models
		return err
	}
	return s.Vectors.DeleteScopePoints(ctx, s.Scope, s.Models...)
}
