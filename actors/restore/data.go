package restore

import (
	"context"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/internal/domain/kb"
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
	err := c.copyAttempts(ctx)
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

		if err := c.copyBlobs(ctx, ids); err != nil {
			return err
		}
		for _, id := range ids {
			c.pending.ClaimBlobs = append(c.pending.ClaimBlobs, c.blobs[id])
		}
		if err := c.flush(ctx); err != nil {
			return err
		}
		after = ids[len(ids)-1]
	}
}

// copyBlobs copies the small ones of some blobs together, and streams the others. It notes their new ids.
func (c *copier) copyBlobs(ctx context.Context, ids []string) error {
	found, err := c.From.ReadBlobs(ctx, c.SourceTenant, ids)
	if err != nil {
		return err
	}

	var small, large []string
	var contents [][]byte
	for _, id := range ids {
		if content, ok := found[id]; ok {
			small = append(small, id)
			contents = append(contents, content)
		} else {
			large = append(large, id) // or damaged, which reading it reports
		}
	}

	stored, err := c.To.PutBlobs(ctx, c.tenant(), contents)
	if err != nil {
		return err
	}
	for i, blob := range stored {
		c.blobs[small[i]] = blob.ID
	}

	var mu sync.Mutex
	return inParallel(ctx, large, func(ctx context.Context, id string) error {
		copied, err := c.copyBlob(ctx, id)
		mu.Lock()
		defer mu.Unlock()
		c.blobs[id] = copied
		return err
	})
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
