package kbindex

import (
	"bytes"
	"context"
	"errors"
	"io"

	"granary.dev/granary/internal/domain/storeapi"
)

// CopySnapshot copies a stored index to another incarnation of a knowledge base, which must have the same
// attempts and no earlier revision. A missing or corrupt snapshot is skipped, because the index can be rebuilt.
func CopySnapshot(
	ctx context.Context,
	from storeapi.Store,
	id storeapi.Identity,
	to storeapi.Store,
	fence storeapi.Fence,
	uid string,
) error {
	var size int64
	err := withSnapshot(ctx, from, id, func(_ snapshotHeader, body io.Reader) (err error) {
		size, err = io.Copy(io.Discard, body)
		return err
	})
	if errors.Is(err, storeapi.ErrNotFound) || errors.Is(err, storeapi.ErrCorrupt) {
		return nil
	}
	if err != nil {
		return err
	}
	return withSnapshot(ctx, from, id, func(h snapshotHeader, body io.Reader) error {
		h.UID = uid
		head, err := h.encode()
		if err != nil {
			return err
		}
		return to.SaveIndexFrom(ctx, fence, io.MultiReader(bytes.NewReader(head), body), int64(len(head))+size)
	})
}

func withSnapshot(
	ctx context.Context,
	store storeapi.Store,
	id storeapi.Identity,
	use func(snapshotHeader, io.Reader) error,
) error {
	r, err := store.OpenIndex(ctx, id)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }() // read-only
	h, err := readSnapshotHeader(r)
	if err != nil {
		return err
	}
	return use(h, r)
}
