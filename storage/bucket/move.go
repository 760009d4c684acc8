package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"golang.org/x/sync/errgroup"

	"granary.dev/granary/internal/domain/storeapi"
)

const (
	// movePage is the number of blobs that one query scans.
	movePage = 1000
	// moveConcurrency blobs are moved at a time, which leaves database connections for other work.
	moveConcurrency = 3
	// moveAttempts limits the attempts to move a blob that is being re-encrypted concurrently.
	moveAttempts = 3
)

// MoveProgress counts what a move has done.
type MoveProgress struct{ Total, Checked, Moved, MovedBytes, Damaged int64 }

// Move moves existing blobs to the bucket, or back to the database. It keeps no state, so it can be
// interrupted and repeated. report receives the progress, one call at a time.
func (s *Store) Move(ctx context.Context, toBucket bool, report func(MoveProgress)) error {
	var mu sync.Mutex
	var p MoveProgress
	if err := s.eachMovable(ctx, toBucket, func(storeapi.BlobRef) { p.Total++ }); err != nil {
		return err
	}
	report(p)
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(moveConcurrency)
	err := s.eachMovable(running, toBucket, func(ref storeapi.BlobRef) {
		g.Go(func() error {
			size, err := s.moveBlob(running, ref, toBucket)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case errors.Is(err, storeapi.ErrCorrupt):
				p.Damaged++
				s.cfg.Logger.Error("a damaged source file was not moved",
					"tenant", ref.Tenant, "blob", ref.ID, "error", err)
			case errors.Is(err, storeapi.ErrNotFound): // deleted meanwhile
			case err != nil:
				return err
			case size > 0:
				p.Moved, p.MovedBytes = p.Moved+1, p.MovedBytes+size
			}
			p.Checked++
			report(p)
			return nil
		})
	})
	if failed := g.Wait(); failed != nil {
		return failed
	}
	return err
}

func (s *Store) eachMovable(ctx context.Context, toBucket bool, visit func(storeapi.BlobRef)) error {
	var size int64
	if toBucket {
		size = int64(s.cfg.MinBytes)
	}
	for after := (storeapi.BlobRef{}); ; {
		list, next, err := s.LargeBlobs(ctx, after, size, !toBucket, movePage)
		if err != nil {
			return err
		}
		for _, ref := range list {
			visit(ref)
		}
		if after = next; next.ID == "" {
			return nil
		}
	}
}

// moveBlob returns the number of bytes moved, or 0 if the blob stays.
func (s *Store) moveBlob(ctx context.Context, ref storeapi.BlobRef, toBucket bool) (int64, error) {
	defer s.lockBlob(ref.ID)()
	move := s.moveToDatabase
	if toBucket {
		move = s.moveToBucket
	}
	for range moveAttempts {
		b, err := s.openStored(ctx, ref)
		if err != nil {
			return 0, err
		}
		size, done, err := move(ctx, b, storeapi.BlobSwap{BlobRef: ref, OldNote: b.note, Note: b.note})
		if err = errors.Join(err, b.Close()); err != nil || done {
			return size, err
		}
	}
	return 0, fmt.Errorf("%w: blob %s keeps changing", storeapi.ErrUnavailable, ref.ID)
}

func (s *Store) moveToBucket(
	ctx context.Context,
	b storedBlob,
	swap storeapi.BlobSwap,
) (size int64, done bool, err error) {
	if b.object != nil {
		return 0, true, nil
	}
	start, err := io.ReadAll(io.LimitReader(b, int64(s.cfg.MinBytes)+1))
	if err != nil || len(start) <= s.cfg.MinBytes { // compressed, it is small enough for the database
		return 0, true, err
	}
	return s.swapToObject(ctx, swap, io.MultiReader(bytes.NewReader(start), b))
}

// moveToDatabase downloads to a temporary file first, so that no transaction waits for the bucket.
func (s *Store) moveToDatabase(
	ctx context.Context,
	b storedBlob,
	swap storeapi.BlobSwap,
) (size int64, done bool, err error) {
	if b.object == nil {
		return 0, true, nil
	}
	body, err := s.openObject(ctx, s.cfg.Client, *b.object)
	if err != nil {
		return 0, false, err
	}
	defer func() { _ = body.Close() }() // read-only
	spool, err := s.cfg.Client.NewSpool()
	if err != nil {
		return 0, false, storeError(ctx, err)
	}
	defer func() { _ = spool.Close() }() // temporary
	if size, err = io.Copy(spool, body); err != nil {
		return 0, false, err
	}
	swap.OldObject, swap.Body = b.object.ID, io.NewSectionReader(spool, 0, size)
	done, err = s.SwapBlob(ctx, swap)
	return size, done, err
}
