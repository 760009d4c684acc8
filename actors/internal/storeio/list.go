package storeio

import (
	"context"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// PageSize is the page size for listing blobs and files.
const PageSize = 1000

// ListAll reads all pages of a list.
func ListAll(read func(after string) ([]string, error)) (all []string, err error) {
	for after := ""; ; after = all[len(all)-1] {
		page, err := read(after)
		all = append(all, page...)
		if err != nil || len(page) < PageSize {
			return all, err
		}
	}
}

// RevisionBefore returns the sequence number, at most head, that precedes the first event at or after a
// time.
func RevisionBefore(
	ctx context.Context,
	store storeapi.Store,
	id storeapi.Identity,
	at time.Time,
	head int64,
) (int64, error) {
	low, high := int64(0), head
	for low < high {
		middle := low + (high-low)/2
		next, err := store.Events(ctx, id, middle, 1)
		if err != nil {
			return 0, err
		}
		if len(next) == 0 || !next[0].Time.Before(at) {
			high = middle
		} else {
			low = next[0].Seq
		}
	}
	return low, nil
}
