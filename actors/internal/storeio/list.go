package storeio

import (
	"context"
	"time"

	"granary.dev/granary/internal/domain/journal"
)

// PageSize is how many blobs are listed at a time.
const PageSize = 1000

// ListAll reads a list to its end, from page to page.
func ListAll(read func(after string) ([]string, error)) (all []string, err error) {
	for after := ""; ; after = all[len(all)-1] {
		page, err := read(after)
		all = append(all, page...)
		if err != nil || len(page) < PageSize {
			return all, err
		}
	}
}

// RevisionBefore finds the last event of a journal, up to head, before the first one of a time
// or later.
func RevisionBefore(ctx context.Context, store journal.Store, id journal.Identity, at time.Time, head int64) (int64, error) {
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
