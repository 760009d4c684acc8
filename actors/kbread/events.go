package kbread

import (
	"context"
	"fmt"
	"slices"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// ascendingSpan and descendingSpan are how far apart two events may be for one query to read both.
const (
	ascendingSpan  = 32
	descendingSpan = 64
)

// ReadEventsAscending reads the events at the given revisions, which are in ascending order.
func ReadEventsAscending(
	ctx context.Context,
	store storeapi.Store,
	id storeapi.Identity,
	revisions []int64,
) ([]storeapi.Event, error) {
	return readEvents(ctx, store, id, revisions, ascendingSpan)
}

// ReadEventsDescending reads the events at the given revisions, which are in descending order.
func ReadEventsDescending(
	ctx context.Context,
	store storeapi.Store,
	id storeapi.Identity,
	revisions []int64,
) ([]storeapi.Event, error) {
	events, err := readEvents(ctx, store, id, slices.Sorted(slices.Values(revisions)), descendingSpan)
	slices.Reverse(events)
	return events, err
}

func readEvents(
	ctx context.Context,
	store storeapi.Store,
	id storeapi.Identity,
	revisions []int64,
	maxSpan int64,
) ([]storeapi.Event, error) {
	var out []storeapi.Event
	for len(revisions) > 0 {
		first := revisions[0]
		near, _ := slices.BinarySearch(revisions, first+maxSpan)
		span := int(revisions[near-1]-first) + 1
		page, err := store.Events(ctx, id, first-1, span)
		if err != nil {
			return nil, err
		}
		if len(page) != span || page[0].Seq != first {
			return nil, grain.ErrChanged // the knowledge base is being erased
		}
		for _, revision := range revisions[:near] {
			out = append(out, page[revision-first])
		}
		revisions = revisions[near:]
	}
	return out, nil
}

// DecodeAs decodes an event whose type is known from the state.
func DecodeAs[E kb.Event](e storeapi.Event) (E, error) {
	decoded, err := event.Decode(e.Type, e.Data)
	out, ok := decoded.(E)
	if err == nil && !ok {
		err = fmt.Errorf("event %d is not a %T", e.Seq, out)
	}
	return out, err
}
