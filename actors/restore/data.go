package restore

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
)

// workers is the number of concurrent copies. It lets the store group their commits.
const workers = 4

func inParallel[T any](ctx context.Context, items []T, do func(context.Context, T) error) error {
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(workers)
	for i := 0; i < len(items) && groupCtx.Err() == nil; i++ {
		group.Go(func() error { return do(groupCtx, items[i]) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

// copyData copies everything that the knowledge base's events refer to.
func (c *copier) copyData(ctx context.Context) error {
	if err := c.copyFiles(ctx); err != nil {
		return err
	}
	if err := c.copySources(ctx); err != nil {
		return err
	}
	attempts, err := c.From.AttemptsOf(ctx, storeapi.Scope{Tenant: c.SourceTenant, UID: c.source.UID()})
	if err == nil {
		err = inParallel(ctx, attempts, c.copyAttempt)
	}
	if err != nil || c.shift < 0 { // the index would be ahead of the journal, so it is rebuilt
		return err
	}
	return kbindex.CopySnapshot(ctx, c.From, c.from, c.To, c.fence, c.uid)
}

func (c *copier) copySources(ctx context.Context) error {
	for after := ""; ; {
		ids, err := c.From.ClaimedBlobs(ctx, c.from, after, pageSize)
		if err != nil || len(ids) == 0 {
			return err
		}
		var mu sync.Mutex
		err = inParallel(ctx, ids, func(ctx context.Context, id string) error {
			copied, err := c.copyBlob(ctx, id)
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			c.blobs[id], c.pending.ClaimBlobs = copied, append(c.pending.ClaimBlobs, copied)
			return nil
		})
		if err == nil {
			err = c.flush(ctx)
		}
		if err != nil {
			return err
		}
		after = ids[len(ids)-1]
	}
}

// copyFiles points the documents that were created from files to the target tenant's files.
func (c *copier) copyFiles(ctx context.Context) error {
	blobs := make(map[string]string) // in the backup, by file
	for d := range c.source.Documents.All {
		if d.Source.File != "" && d.State != kb.StateDeleting {
			blobs[d.Source.File] = d.Source.Blob
		}
	}
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(blobs)), pageSize) {
		rows, err := c.From.Files(ctx, c.SourceTenant, ids)
		if err == nil {
			err = inParallel(ctx, rows, c.restoreFile)
		}
		if err == nil {
			rows, err = c.To.UseFiles(ctx, c.fence.Identity, ids)
		}
		if err != nil {
			return err
		}
		for _, row := range rows {
			f, err := tenant.ReadFile(row.Data)
			if err != nil {
				return err
			}
			c.blobs[blobs[f.ID]] = f.Blob
			delete(blobs, f.ID)
		}
	}
	c.missingFiles = slices.Sorted(maps.Keys(blobs))
	return nil
}

func (c *copier) copyAttempt(ctx context.Context, from storeapi.Attempt) error {
	chunks, err := c.From.Chunks(ctx, from.Scope, from.ID, -1, math.MaxInt32)
	if err != nil {
		return err
	}
	to := from
	to.Scope = storeapi.Scope{Tenant: c.tenant(), UID: c.uid}
	if err := c.To.PutChunks(ctx, c.fence, to, chunks); err != nil {
		return err
	}
	for page := range slices.Chunk(chunks, pageSize) {
		hashes := storeio.Hashes(page)
		for _, model := range c.Models {
			vectors, err := c.From.VectorsByHash(ctx, from.Scope, model, hashes)
			if err == nil && len(vectors) > 0 {
				// In order, so that concurrent writers of the same vectors cannot deadlock.
				sorted := slices.SortedFunc(maps.Values(vectors), func(a, b storeapi.Vectors) int {
					return cmp.Compare(a.Hash, b.Hash)
				})
				err = c.To.PutVectors(ctx, c.fence, to.Scope, model, sorted)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
