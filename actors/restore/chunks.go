package restore

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/storeapi"
)

// Attempts of up to fewChunks are copied in groups of about groupChunks.
const (
	fewChunks   = 16
	groupChunks = 512
)

// attemptGroup is small attempts that are copied together.
type attemptGroup struct {
	attempts []storeapi.Attempt
	counts   map[string]int // of chunks, by attempt
	chunks   int
}

func (c *copier) sourceScope() storeapi.Scope {
	return storeapi.Scope{Tenant: c.SourceTenant, UID: c.source.UID()}
}

func (c *copier) targetScope() storeapi.Scope { return storeapi.Scope{Tenant: c.tenant(), UID: c.uid} }

// copyAttempts copies all chunks and their vectors.
func (c *copier) copyAttempts(ctx context.Context) error {
	attempts, err := c.From.AttemptsOf(ctx, c.sourceScope())
	if err != nil {
		return err
	}

	var groups []*attemptGroup
	var others []storeapi.Attempt
	for _, a := range attempts {
		// The size of an attempt is unknown if it was unfinished or garbage at the time of the backup.
		n := c.source.Document(a.Document).ChunksOf(a.ID)
		if n == 0 || n > fewChunks {
			others = append(others, a)
			continue
		}

		if len(groups) == 0 || groups[len(groups)-1].chunks >= groupChunks {
			groups = append(groups, &attemptGroup{counts: make(map[string]int)})
		}
		g := groups[len(groups)-1]
		g.attempts = append(g.attempts, a)
		g.counts[a.ID] = n
		g.chunks += n
	}

	if err := inParallel(ctx, groups, c.copyGroup); err != nil {
		return err
	}
	return inParallel(ctx, others, c.copyAttempt)
}

func (c *copier) copyGroup(ctx context.Context, g *attemptGroup) error {
	rows, err := storeio.ReadAttempts(ctx, c.From, c.sourceScope(), g.counts)
	if err != nil {
		return err
	}

	var complete []storeapi.AttemptChunks
	var chunks []storeapi.Chunk
	for _, a := range g.attempts {
		own := rows[a.ID]
		if own == nil { // it lacks chunks, and is copied as it is
			if err := c.copyAttempt(ctx, a); err != nil {
				return err
			}
			continue
		}

		complete = append(
			complete,
			storeapi.AttemptChunks{ID: a.ID, Document: a.Document, Version: a.Version, Chunks: own},
		)
		chunks = append(chunks, own...)
	}

	if err := c.To.AddAttempts(ctx, c.fence, c.targetScope(), complete); err != nil {
		return err
	}
	return c.copyVectors(ctx, chunks)
}

func (c *copier) copyAttempt(ctx context.Context, a storeapi.Attempt) error {
	chunks, err := c.From.Chunks(ctx, a.Scope, a.ID, -1, math.MaxInt32)
	if err != nil {
		return err
	}

	a.Scope = c.targetScope()
	if err := c.To.PutChunks(ctx, c.fence, a, chunks); err != nil {
		return err
	}
	return c.copyVectors(ctx, chunks)
}

// copyVectors copies the vectors of some chunks, of every model.
func (c *copier) copyVectors(ctx context.Context, chunks []storeapi.Chunk) error {
	for page := range slices.Chunk(chunks, pageSize) {
		hashes := storeio.Hashes(page)
		for _, model := range c.Models {
			vectors, err := c.From.VectorsByHash(ctx, c.sourceScope(), model, hashes)
			if err == nil && len(vectors) > 0 {
				// In order, so that concurrent writers of the same vectors cannot deadlock.
				sorted := slices.SortedFunc(maps.Values(vectors), func(a, b storeapi.Vectors) int {
					return cmp.Compare(a.Hash, b.Hash)
				})
				err = c.To.PutVectors(ctx, c.fence, c.targetScope(), model, sorted)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
