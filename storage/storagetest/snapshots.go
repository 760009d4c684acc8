package storagetest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

func snapshotTests() []testCase {
	return []testCase{
		{"INV12_NewestSnapshotComesBackAsItWas", snapshotRoundTrip},
		{"INV12_OlderSnapshotIsIgnored", olderSnapshot},
		{"INV12_SnapshotBeyondTheHeadIsRefused", snapshotBeyondHead},
	}
}

func (s *suite) wantSnapshot(t *testing.T, id storeapi.Identity, want storeapi.Snapshot) {
	t.Helper()
	got, err := s.Journal.LoadSnapshot(s.ctx, id)
	must(t, err)
	if got.Seq != want.Seq || !bytes.Equal(got.State, want.State) {
		t.Fatalf("snapshot at %d with %d bytes, want at %d with %d", got.Seq, len(got.State), want.Seq, len(want.State))
	}
}

func snapshotRoundTrip(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	f, _ := s.acquire(t, id)
	head := s.append(t, f, 0, 9)
	for i, want := range []storeapi.Snapshot{
		{Seq: 0, State: []byte("small")},
		{Seq: 1, State: nil},
		{Seq: 2, State: bytes.Repeat([]byte("compresses well "), 10_000)},
		{Seq: 3, State: noise(1, 200_000)},
		{Seq: 4, State: noise(2, 5<<20)},
		{Seq: head, State: []byte("at the head")},
	} {
		must(t, s.Journal.SaveSnapshot(s.ctx, f, want))
		s.wantSnapshot(t, id, want)
		if i%3 == 0 { // the next owner loads and replaces it
			f, _ = s.acquire(t, id)
			s.wantSnapshot(t, id, want)
		}
	}
}

func olderSnapshot(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	f, _ := s.acquire(t, id)
	s.append(t, f, 0, 5)
	want := storeapi.Snapshot{Seq: 4, State: []byte("four")}
	must(t, s.Journal.SaveSnapshot(s.ctx, f, want))
	must(t, s.Journal.SaveSnapshot(s.ctx, f, storeapi.Snapshot{Seq: 3, State: []byte("three")}))
	s.wantSnapshot(t, id, want)
	same := storeapi.Snapshot{Seq: 4, State: []byte("four again")}
	must(t, s.Journal.SaveSnapshot(s.ctx, f, same))
	s.wantSnapshot(t, id, same)
}

func snapshotBeyondHead(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	f, _ := s.acquire(t, id)
	head := s.append(t, f, 0, 2)
	if err := s.Journal.SaveSnapshot(s.ctx, f, storeapi.Snapshot{Seq: head + 1, State: []byte("x")}); err == nil {
		t.Fatal("a snapshot of events that do not exist was accepted")
	}
	_, err := s.Journal.LoadSnapshot(s.ctx, id)
	wantErr(t, "load", err, storeapi.ErrNotFound)
}

func indexTests() []testCase {
	return []testCase{
		{"IndexComesBackAsItWas", indexRoundTrip},
		{"N5_I3_ShardsAreFencedReplacedAndErased", indexShards},
		{"BlocksComeBackInTheOrderAskedFor", blocksRoundTrip},
		{"N5_BlocksChangeWithTheirShardsUnderTheFence", blocksChange},
		{"N5_BlocksAreDeletedByPrefix", blocksDeleted},
		{"I3_BlocksAreErasedWithTheirGrain", blocksErased},
		{"InvalidShardChangesAreRejected", invalidShardChanges},
		{"N5_I3_PartsGoWithTheSnapshotThatObsoletesThem", snapshotParts},
		{"LargeIndexIsReplacedAsAWhole", largeIndexReplaced},
	}
}

// ReadIndex reads the whole stored search index of a grain.
func ReadIndex(ctx context.Context, s storeapi.Store, id storeapi.Identity) ([]byte, error) {
	r, err := s.OpenIndex(ctx, id)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(r)
	return data, errors.Join(err, r.Close())
}

func (s *suite) wantIndex(t *testing.T, id storeapi.Identity, want []byte) {
	t.Helper()
	got, err := ReadIndex(s.ctx, s.Journal, id)
	must(t, err)
	if !bytes.Equal(got, want) {
		t.Fatalf("index of %d bytes differs from the one of %d", len(got), len(want))
	}
}

func indexRoundTrip(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	f, _ := s.acquire(t, id)
	for i, n := range []int{10, 0, 256 << 10, 5<<20 + 17, 1 << 20, 100, 3 << 20, 1000} { // grows into parts and shrinks again
		want := noise(uint64(i), n)
		must(t, s.Journal.SaveIndex(s.ctx, f, want))
		s.wantIndex(t, id, want)
		if i%3 == 0 { // the next owner loads and replaces it
			f, _ = s.acquire(t, id)
			s.wantIndex(t, id, want)
		}
	}
}

// largeIndexReplaced reads an index while another goroutine replaces it. Each read returns one complete
// version, or fails.
func largeIndexReplaced(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	f, _ := s.acquire(t, id)
	const versions = 12
	want := make([][]byte, versions)
	for i := range want {
		want[i] = noise(uint64(i), 2<<20)
		want[i][0] = byte(i)
	}
	must(t, s.Journal.SaveIndex(s.ctx, f, want[0]))
	saved := make(chan error, 1)
	go func() {
		for _, data := range want[1:] {
			if err := s.Journal.SaveIndex(s.ctx, f, data); err != nil {
				saved <- err
				return
			}
		}
		saved <- nil
	}()
	for done := false; !done; {
		select {
		case err := <-saved:
			must(t, err)
			done = true
		default:
		}
		got, err := ReadIndex(s.ctx, s.Journal, id)
		if errors.Is(err, storeapi.ErrCorrupt) && !done { // replaced during the read
			continue
		}
		must(t, err)
		if !bytes.Equal(got, want[got[0]]) {
			t.Fatalf("index version %d is a mixture", got[0])
		}
	}
	s.wantIndex(t, id, want[versions-1])
}

func eraseTests() []testCase {
	return []testCase{
		{"I3_INV3_EraseRemovesAllButEpochAndHead", eraseKeepsHead},
		{"INV12_EraseKeepsTheSnapshotAtTheHead", eraseKeepsSnapshotAtHead},
		{"INV13_EraseLeavesTheNeighboursAlone", eraseLeavesNeighbours},
	}
}

// fill writes one of each kind of data to a grain, with a snapshot at its head.
func (s *suite) fill(t *testing.T, id storeapi.Identity, n int) (storeapi.Fence, storeapi.Idempotency) {
	t.Helper()
	f, head := s.acquire(t, id)
	rec := record(key("AddDocument", "1"), "done", time.Now().Add(time.Hour))
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{
		Head:        head,
		Events:      events(head, n),
		Idempotency: []storeapi.Idempotency{rec},
		SetWakeups:  []storeapi.Wakeup{{Key: "wake " + id.String(), Due: at(0)}},
	}))
	must(t, s.Journal.SaveSnapshot(s.ctx, f, storeapi.Snapshot{
		Seq:   head + int64(n),
		State: []byte("state of " + id.String()),
	}))
	must(t, s.Journal.SaveIndex(s.ctx, f, noise(3, 2<<20)))
	return f, rec
}

func eraseKeepsHead(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	f, rec := s.fill(t, id, 1300)
	s.append(t, f, 1300, 1) // the snapshot lags the head now
	must(t, s.Journal.Erase(s.ctx, f))
	must(t, s.Journal.Erase(s.ctx, f)) // again: nothing left, no error
	if list := s.all(t, id); len(list) != 0 {
		t.Fatalf("%d events after erasure", len(list))
	}
	_, err := s.Journal.LoadSnapshot(s.ctx, id)
	wantErr(t, "snapshot after erasure", err, storeapi.ErrNotFound)
	_, err = ReadIndex(s.ctx, s.Journal, id)
	wantErr(t, "index after erasure", err, storeapi.ErrNotFound)
	s.wantNoKey(t, id, rec.IdempotencyKey)
	s.wantDue(t, at(time.Hour), 10)
	o, err := s.Journal.Owner(s.ctx, id)
	must(t, err)
	if o.Head != 1301 || o.Epoch != f.Epoch || o.Activation != f.Activation {
		t.Fatalf("owner row after erasure is %+v, want head 1301 and fence %+v", o, f)
	}
	// A snapshot that was in flight during the erasure is ignored.
	must(t, s.Journal.SaveSnapshot(s.ctx, f, storeapi.Snapshot{Seq: 1300, State: []byte("late")}))
	_, err = s.Journal.LoadSnapshot(s.ctx, id)
	wantErr(t, "snapshot of before the erasure", err, storeapi.ErrNotFound)
	// The grain can be used again. Sequence numbers and epochs continue, and an erased idempotency key is free.
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{
		Head:        1301,
		Events:      events(1301, 2),
		Idempotency: []storeapi.Idempotency{rec},
	}))
	sameEvents(t, s.all(t, id), events(1301, 2))
	s.wantKey(t, id, rec)
	must(t, s.Journal.SaveSnapshot(s.ctx, f, storeapi.Snapshot{Seq: 1302, State: []byte("anew")}))
	must(t, s.Journal.SaveIndex(s.ctx, f, []byte("anew")))
	s.wantIndex(t, id, []byte("anew"))
	next, head := s.acquire(t, id)
	if next.Epoch != f.Epoch+1 || head != 1303 {
		t.Fatalf("acquired epoch %d at head %d", next.Epoch, head)
	}
}

func eraseKeepsSnapshotAtHead(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	f, _ := s.fill(t, id, 5)
	tombstone := storeapi.Snapshot{Seq: 5, State: []byte("erased")}
	must(t, s.Journal.SaveSnapshot(s.ctx, f, tombstone))
	must(t, s.Journal.Erase(s.ctx, f))
	s.wantSnapshot(t, id, tombstone)
	if list := s.all(t, id); len(list) != 0 {
		t.Fatalf("%d events after erasure", len(list))
	}
	_, err := ReadIndex(s.ctx, s.Journal, id)
	wantErr(t, "index after erasure", err, storeapi.ErrNotFound)
}

func eraseLeavesNeighbours(t *testing.T, s *suite) {
	victim := grain("acme", "k1")
	neighbours := []storeapi.Identity{grain("acme", "k2"), grain("other", "k1"), {
		Kind:   "tenant",
		Tenant: "acme",
		ID:     "k1",
	}}
	recs := map[storeapi.Identity]storeapi.Idempotency{}
	for _, id := range neighbours {
		_, recs[id] = s.fill(t, id, 3)
	}
	f, _ := s.fill(t, victim, 3)
	must(t, s.Journal.Erase(s.ctx, f))
	for _, id := range neighbours {
		if n := len(checkGapless(s.ctx, t, s.Journal, id)); n != 3 {
			t.Fatalf("%s has %d events left of 3", id, n)
		}
		s.wantSnapshot(t, id, storeapi.Snapshot{Seq: 3, State: []byte("state of " + id.String())})
		s.wantIndex(t, id, noise(3, 2<<20))
		s.wantKey(t, id, recs[id])
	}
	due, err := s.Journal.DueWakeups(s.ctx, at(time.Hour), 10)
	must(t, err)
	if len(due) != len(neighbours) {
		t.Fatalf("%d wake-ups left, want %d", len(due), len(neighbours))
	}
}

func indexShards(t *testing.T, s *suite) {
	id, data := grain("acme", "notes"), noise(1, 300<<10)
	stale, _, err := s.Journal.Acquire(s.ctx, id, storeapi.Claim{Node: "n1"})
	must(t, err)
	f, _, err := s.Journal.Acquire(s.ctx, id, storeapi.Claim{Node: "n1"})
	must(t, err)
	want := func(id storeapi.Identity, names ...string) {
		t.Helper()
		if got, err := s.Journal.IndexShards(s.ctx, id); err != nil || !slices.Equal(got, names) {
			t.Fatalf("shards of %s: %v, %v; want %v", id, got, err, names)
		}
	}
	for _, c := range []storeapi.ShardChange{
		{Put: map[string][]byte{"c": nil, "b": nil, "a": nil, "d": nil}}, {Remove: []string{"d"}}, {
			Remove: []string{"b"},
			Put:    map[string][]byte{"a": data},
		},
	} {
		must(t, s.Journal.ChangeIndexShards(s.ctx, f, c))
	}
	wantErr(
		t,
		"a previous owner's shard",
		s.Journal.ChangeIndexShards(
			s.ctx,
			stale,
			storeapi.ShardChange{Remove: []string{"a"}, Put: map[string][]byte{"e": nil}},
		),
		storeapi.ErrFenced,
	)
	want(id, "a", "c")
	want(grain("other", "notes"))
	want(grain("acme", "note"))
	s.wantIndex(t, id.Shard("a"), data)
	must(t, s.Journal.Erase(s.ctx, f))
	want(id)
}

func snapshotParts(t *testing.T, s *suite) {
	id := grain("acme", "notes")
	f, _, err := s.Journal.Acquire(s.ctx, id, storeapi.Claim{Node: "n1"})
	must(t, err)
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{Events: []storeapi.Event{{
		Seq:  1,
		Type: "test",
		Time: time.Now(),
	}}}))
	want := func(id storeapi.Identity, names ...string) {
		t.Helper()
		if got, err := s.Journal.SnapshotParts(s.ctx, id); err != nil || !slices.Equal(got, names) {
			t.Fatalf("parts of %s: %v, %v; want %v", id, got, err, names)
		}
	}
	for _, snap := range []storeapi.Snapshot{{Seq: 1, Part: "a"}, {Part: "b"}, {Seq: 1, Obsolete: []string{"b"}}, {Obsolete: []string{"a"}}} {
		snap.State = []byte("state " + snap.Part)
		must(t, s.Journal.SaveSnapshot(s.ctx, f, snap))
	}
	want(id, "a") // the older snapshot was ignored
	want(grain("other", "notes"))
	if got, err := s.Journal.LoadSnapshot(s.ctx, id.Shard("a")); err != nil || string(got.State) != "state a" {
		t.Errorf("read the part %q: %v", got.State, err)
	}
	must(t, s.Journal.Erase(s.ctx, f))
	want(id)
}
