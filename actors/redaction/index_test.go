package redaction

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/embeddedtest"
	"granary.dev/granary/storage/sealed"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// countingStore counts the events that are asked for.
type countingStore struct {
	*sealed.Store
	read int
}

func (s *countingStore) RewriteEvents(
	ctx context.Context,
	id storeapi.Identity,
	after int64,
	limit int,
	rewrite func(storeapi.Event) ([]byte, error),
) error {
	s.read += limit
	return s.Store.RewriteEvents(ctx, id, after, limit, rewrite)
}

// newJournal stores events up to head. Those at some revisions are about the document ann.
func newJournal(t *testing.T, head int64, aboutAnn []int64) (*countingStore, storeapi.Fence) {
	key, err := sealed.NewMasterKey()
	check(t, err)
	master, err := sealed.FixedMaster(key)
	check(t, err)
	inner, err := embedded.Open(t.Context(), embedded.Config{Dir: embeddedtest.Folder(t)})
	check(t, err)
	store, err := sealed.Open(t.Context(), inner, sealed.Config{Master: master, SingleNode: true})
	check(t, err)
	t.Cleanup(func() { check(t, store.Close()) })

	id := storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "customers"}
	fence, _, err := store.Acquire(t.Context(), id, storeapi.Claim{Node: "n"})
	check(t, err)

	var batch storeapi.Batch
	e := storeapi.Event{Type: "document.updated"}
	for e.Seq = 1; e.Seq <= head; e.Seq++ {
		e.Data = fmt.Appendf(nil, `{"id":"d%d","name":"Someone"}`, e.Seq)
		if slices.Contains(aboutAnn, e.Seq) {
			e.Data = []byte(`{"id":"ann","name":"Ann"}`)
		}
		e.Hash = storeapi.Link(e.Hash, id, e)
		batch.Events = append(batch.Events, e)
	}
	check(t, store.Append(t.Context(), fence, batch))
	return &countingStore{Store: store}, fence
}

func TestARedactionFindsAllEventsAndScansOnlyWhatIsNotIndexed_M4_P17(t *testing.T) {
	const deletedAt = 2*pageEvents + 700
	want := []int64{1, 4 * segmentEvents, 12*segmentEvents + 1, pageEvents, 2*pageEvents + 1, deletedAt - 1}

	for _, indexed := range []int64{0, 500, pageEvents, deletedAt + 1} {
		// The last event is about another document with the same ID.
		store, fence := newJournal(t, deletedAt+1, append(slices.Clone(want), deletedAt+1))
		r := Redactor{Rewriter: store, Index: store}
		check(t, r.UpdateIndex(t.Context(), fence, 0, indexed))

		store.read = 0
		check(t, r.Redact(t.Context(), fence, 1, Deletions{"ann": deletedAt}))
		if most := int(max(0, deletedAt-indexed)) + len(want)*segmentEvents; store.read > most {
			t.Errorf("with %d events indexed, %d are read instead of %d", indexed, store.read, most)
		}

		events, err := store.Events(t.Context(), fence.Identity, 0, deletedAt+1)
		check(t, err)
		var got []int64
		for _, e := range events {
			if storeapi.IsRedacted(e.Type, e.Data) {
				got = append(got, e.Seq)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("with %d events indexed, %v are redacted instead of %v", indexed, got, want)
		}
	}
}
