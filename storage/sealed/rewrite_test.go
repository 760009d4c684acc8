package sealed_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// redact redacts one event. meanwhile runs between the read of its row and the write.
func (j *chainedJournal) redact(t *testing.T, seq int64, meanwhile func()) {
	t.Helper()
	check(t, j.store.RewriteEvents(t.Context(), j.fence.Identity, 0, 100, func(e storeapi.Event) ([]byte, error) {
		if e.Seq != seq || storeapi.IsRedacted(e.Type, e.Data) {
			return nil, nil
		}
		meanwhile()
		j.events[seq-1].Data = storeapi.Redacted(e, []byte(`{"id":"x"}`))
		return j.events[seq-1].Data, nil
	}))
}

func TestM4_RedactionsInOneBlockKeepEachOtherAndTheChain(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		j := newChainedJournal(t, w.open(t), "shop")
		j.commit(t, 20, 1, 1)
		j.redact(t, 1, func() { j.redact(t, 20, func() {}) })

		breakChain := func(storeapi.Event) ([]byte, error) { return []byte("{}"), nil }
		if j.store.RewriteEvents(t.Context(), j.fence.Identity, 0, 100, breakChain) == nil {
			t.Error("data with another hash is accepted")
		}
		j.wantPage(t, 0, 100, j.events)

		// A damaged row does not keep the next one from being redacted.
		w.exec(t, "UPDATE events SET type = 'damaged' WHERE seq = 21")
		j.redact(t, 22, func() {})
		j.wantPage(t, 21, 1, j.events[21:])
		if last := j.events[21]; !storeapi.IsRedacted(last.Type, last.Data) {
			t.Errorf("the last event is %s", last.Data)
		}
	})
}

func TestM4_AllResponsesOfOneGrainAreRewritten(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		var records []storeapi.Idempotency
		for n := range 300 { // more than a page
			records = append(records, storeapi.Idempotency{
				IdempotencyKey: storeapi.IdempotencyKey{Principal: "ada", Method: "Add", Key: fmt.Sprint(n)},
				RequestHash:    "hash",
				Response:       []byte("name"),
				Expires:        time.Now().Add(time.Hour),
			})
		}

		s := w.open(t)
		want := map[storeapi.Fence]string{
			acquire(t, s, grain("acme", "a")): "name",
			acquire(t, s, grain("acme", "b")): "NAME",
			acquire(t, s, grain("acme", "c")): "name",
		}
		for fence := range want {
			check(t, s.Append(t.Context(), fence, storeapi.Batch{Idempotency: records}))
		}

		capitalize := func(response []byte) ([]byte, error) { return bytes.ToUpper(response), nil }
		check(t, s.RewriteResponses(t.Context(), grain("acme", "b"), capitalize))
		for fence, response := range want {
			for _, r := range records {
				got, _, err := s.FindIdempotency(t.Context(), fence, r.IdempotencyKey)
				if string(got.Response) != response || got.RequestHash != r.RequestHash {
					t.Fatalf("%s has %+v: %v", fence.Identity, got, err)
				}
			}
		}

		// Each erasure of a reused ID matches the responses that the earlier ones have redacted.
		firstRowOfB := func() []byte {
			id := grain("acme", "b")
			after := []string{id.Kind, id.ID, "", "", ""}
			rows, err := s.SealedRows(t.Context(), id.Tenant, storeapi.SealedResponses, nil, after, 1)
			check(t, err)
			return rows[0].Data
		}
		before := firstRowOfB()
		check(t, s.RewriteResponses(t.Context(), grain("acme", "b"), capitalize))
		if !bytes.Equal(firstRowOfB(), before) {
			t.Error("an unchanged response was written again")
		}
	})
}
