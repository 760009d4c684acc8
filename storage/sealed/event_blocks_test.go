//go:build unix

package sealed_test

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/sealed"
)

// chainedJournal appends events with valid hashes, as a grain does, and remembers them.
type chainedJournal struct {
	store    *sealed.Store
	fence    storeapi.Fence
	events   []storeapi.Event
	erasable int64 // the sequence number of an event that a tombstone may replace
}

func newChainedJournal(t *testing.T, s *sealed.Store, id string) *chainedJournal {
	return &chainedJournal{store: s, fence: acquire(t, s, grain("acme", id))}
}

// commit appends one batch of each size.
func (j *chainedJournal) commit(t *testing.T, sizes ...int) {
	t.Helper()
	for _, size := range sizes {
		head := len(j.events)
		for range size {
			j.events = append(j.events, j.next())
		}
		check(t, j.store.Append(t.Context(), j.fence, storeapi.Batch{Head: int64(head), Events: j.events[head:]}))
	}
}

func (j *chainedJournal) next() storeapi.Event {
	seq := int64(len(j.events) + 1)
	e := storeapi.Event{
		Seq:       seq,
		Time:      time.Unix(1_800_000_000+seq/10, 0).UTC(),
		Type:      "document.added",
		Data:      fmt.Appendf(nil, `{"id":"product-%d","version":1,"media_type":"text/plain"}`, seq),
		Principal: "alice",
		RequestID: fmt.Sprint("r", seq/10),
		Remote:    "192.0.2.1",
	}
	if seq == j.erasable {
		e.Type = storeapi.ErasableType
	}

	var previous []byte
	if seq > 1 {
		previous = j.events[seq-2].Hash
	}
	e.Hash = storeapi.Link(previous, j.fence.Identity, e)
	return e
}

func (j *chainedJournal) wantPage(t *testing.T, after int64, limit int, want []storeapi.Event) {
	t.Helper()
	got, err := j.store.Events(t.Context(), j.fence.Identity, after, limit)
	check(t, err)
	if len(got)+len(want) > 0 && !reflect.DeepEqual(got, want) {
		t.Fatalf("up to %d events after %d: got %d, which differ from the %d wanted", limit, after, len(got), len(want))
	}
}

func TestINV3_EveryPageOfEventsIsTheSameInBlocks(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		j := newChainedJournal(t, w.open(t), "shop")
		j.commit(t, 20, 1, 3, 260, 8)

		for after := range len(j.events) + 1 {
			for _, limit := range []int{1, 9, math.MaxInt} {
				rest := j.events[after:]
				j.wantPage(t, int64(after), limit, rest[:min(limit, len(rest))])
			}
		}
		j.wantPage(t, -5, 3, j.events[:3])
		j.wantPage(t, math.MaxInt64, math.MaxInt, nil)

		owner, err := j.store.Owner(t.Context(), j.fence.Identity)
		check(t, err)
		if last := j.events[len(j.events)-1]; owner.Head != last.Seq || !reflect.DeepEqual(owner.Hash, last.Hash) {
			t.Errorf("the owner row does not name the last event: %+v", owner)
		}
	})
}

func TestP15_EventsOfABulkLoadShareRows(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		j := newChainedJournal(t, w.open(t), "shop")
		j.commit(t, 2000)

		rows := w.count(t, "SELECT count(*) FROM events")
		size := w.count(t, "SELECT sum(octet_length(data)) FROM events")
		if rows > 10 || size > 2000*10 {
			t.Errorf("2,000 events take %d rows and %d bytes", rows, size)
		}

		read, err := j.store.Inner.Events(t.Context(), j.fence.Identity, 200, 100)
		if err != nil || len(read) != 2 {
			t.Errorf("a page that spans two blocks read %d rows: %v", len(read), err)
		}
	})
}

func TestA4_EventBlocksWaitForTheEndOfAnUpgrade(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		format := kb.FormatFifth
		allows := func(f kb.Feature) bool { return kb.Allows(format, f) }
		j := newChainedJournal(t, w.openOver(t, w.inner(t), sealed.Config{SingleNode: true, Allows: allows}), "shop")

		j.commit(t, 50)
		format = kb.FormatSixth
		j.commit(t, 30)

		if rows := w.count(t, "SELECT count(*) FROM events"); rows != 50+1 {
			t.Errorf("got %d rows, want one for each event of format 5, and one block", rows)
		}
		j.wantPage(t, 0, 100, j.events)
	})
}

func TestErasureReachesTheEventsOfALargeCommit(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		j := newChainedJournal(t, w.open(t), "shop")
		j.erasable = 20
		j.commit(t, 40)

		feedback := &j.events[j.erasable-1]
		tombstone := storeapi.Tombstone(feedback.Seq, storeapi.DataHash(feedback.Type, feedback.Data))
		erasure := storeapi.Batch{Head: 40, Tombstones: []storeapi.Event{tombstone}}
		check(t, j.store.Append(t.Context(), j.fence, erasure))
		feedback.Data = tombstone.Data
		j.wantPage(t, 0, 100, j.events)

		check(t, j.store.Erase(t.Context(), j.fence))
		if rows := w.count(t, "SELECT count(*) FROM events"); rows != 0 {
			t.Errorf("%d rows are left of an erased journal", rows)
		}

		j.commit(t, 10, 10, 10)
		j.wantPage(t, 0, 25, j.events[40:65])
	})
}

func TestI2_EventBlocksAreReencrypted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		s := w.openOver(t, w.inner(t), sealed.Config{SingleNode: true, Settle: time.Millisecond})
		j := newChainedJournal(t, s, "shop")
		j.commit(t, 300)

		_, err := s.Rotate(t.Context(), "acme")
		check(t, err)
		time.Sleep(3 * time.Millisecond) // wait for Config.Settle

		if sum, _ := reencrypt(t, s, "acme", 0); sum.Dropped != 1 || sum.Broken != 0 {
			t.Fatalf("the old key was not destroyed: %+v", sum)
		}
		j.wantPage(t, 0, 300, j.events)
	})
}

func TestINV15_AChangedEventBlockIsCorrupt(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		s := w.open(t)
		for id, change := range map[string]string{
			"shorter":  "type = 'block:9'",
			"single":   "type = 'document.added'",
			"moved":    "seq = 30",
			"replaced": "data = (SELECT data FROM events WHERE id = 'replaced' AND seq = 10)",
			"relinked": "hash = (SELECT hash FROM events WHERE id = 'relinked' AND seq = 10)",
		} {
			j := newChainedJournal(t, s, id)
			j.commit(t, 10, 10)
			w.exec(t, "UPDATE events SET "+change+" WHERE seq = 20 AND id = '"+id+"'")

			j.wantPage(t, 0, 10, j.events[:10])
			if _, err := s.Events(t.Context(), j.fence.Identity, 12, 1); !errors.Is(err, storeapi.ErrCorrupt) {
				t.Errorf("%s: got %v, want ErrCorrupt", id, err)
			}
		}
	})
}
