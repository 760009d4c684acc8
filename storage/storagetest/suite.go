// Package storagetest is the conformance suite of the interfaces in internal/domain/storeapi. Every store in
// storage/ passes it against its real back end, without mocks. Test names cite what they prove: INV1 and the
// like are invariants (ARCHITECTURE.md), and A4, C2 and the like are promises (PROMISES.md).
package storagetest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
)

// Stores is one empty store under test. The opener closes it, or empties it for the next test.
type Stores struct {
	Journal storeapi.Store
	Blobs   storeapi.BlobStore
	Chunks  storeapi.ChunkStore
	// Counters reads what Journal's batches set.
	Counters  storeapi.CounterStore
	Receipts  storeapi.ReceiptStore
	Keys      storeapi.KeyStore    // nil if the store leaves keys to an underlying one
	Sealed    storeapi.SealedStore // set with Keys
	Audit     storeapi.AuditStore
	Usage     storeapi.UsageStore
	Directory storeapi.Directory
	TTLStore  storeapi.TTLStore
	Files     storeapi.FileStore

	// Reopen closes the store and opens it again over the same data.
	Reopen func(t *testing.T) Stores
	// Crash opens a copy of what a crash at this moment would leave, while the store itself stays open. It is
	// nil if the store cannot simulate that.
	Crash func(t *testing.T) Stores
	// CollectAt runs garbage collection as if the time were now. It is nil if the store does not support that.
	CollectAt func(t *testing.T, now time.Time)
}

// Options sizes the concurrent tests; zero values take the defaults.
type Options struct {
	Writers int // concurrent writers, default 64 in the long tier, else 16
}

type suite struct {
	Stores
	opts Options
	ctx  context.Context
}

type testCase struct {
	name string
	run  func(t *testing.T, s *suite)
}

// concurrentGroups are the test groups in which several goroutines use a store at once.
var concurrentGroups = []string{"Audit", "Concurrency", "FencedBulk", "Keys", "Snapshots"}

// Run runs the whole suite, and calls open once for each test. With the race detector, under which the suite
// takes five times as long, it runs only the concurrent groups.
func Run(t *testing.T, open func(t *testing.T) Stores, opts Options) {
	t.Helper()
	opts.Writers = cmp.Or(opts.Writers, testsize.Of(64, 16))
	groups := []struct {
		name  string
		tests []testCase
	}{
		{"Fence", fenceTests()},
		{"FencedReads", fencedReadTests()},
		{"FencedBulk", fencedBulkTests()},
		{
			"Journal",
			journalTests(),
		},
		{"Chains", chainTests()},
		{"Audit", auditTests()},
		{"Usage", usageTests()},
		{"Billing", billingTests()},
		{"Directory", directoryTests()},
		{"Idempotency", idempotencyTests()},
		{
			"Wakeups",
			wakeupTests(),
		},
		{"DeadLetters", deadLetterTests()},
		{"Counters", counterTests()},
		{"Receipts", receiptTests()},
		{"Snapshots", snapshotTests()},
		{"Index", indexTests()},
		{"Erase", eraseTests()},
		{"Isolation", isolationTests()},
		{"Chunks", chunkTests()},
		{"Vectors", vectorTests()},
		{"Delete", deleteTests()},
		{"Blobs", blobTests()},
		{"Concurrency", concurrencyTests()},
		{
			"Durability",
			durabilityTests(),
		},
		{"Keys", keyTests()},
		{"TTLStore", ttlTests()},
		{"Files", fileTests()},
	}
	if !testsize.Race {
		RunTTL(t, func(t *testing.T) storeapi.TTLStore { return open(t).TTLStore })
	}
	for _, g := range groups {
		t.Run(g.name, func(t *testing.T) {
			if testsize.Race && !slices.Contains(concurrentGroups, g.name) {
				t.Skip("one goroutine at a time: run it without the race detector")
			}
			if g.name == "Keys" && open(t).Keys == nil {
				t.Skip("what encrypts keeps its keys in the store below")
			}
			for _, p := range g.tests {
				t.Run(p.name, func(t *testing.T) {
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					defer cancel()
					p.run(t, &suite{Stores: open(t), opts: opts, ctx: ctx})
				})
			}
		})
	}
}

// grain names a knowledge base's grain.
func grain(tenant, id string) storeapi.Identity {
	return storeapi.Identity{Kind: "kb", Tenant: tenant, ID: id}
}

// at is a fixed time in whole microseconds, which every store keeps exactly.
func at(offset time.Duration) time.Time {
	return time.Date(2026, 3, 4, 5, 6, 7, 891_234_000, time.UTC).Add(offset)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantErr(t *testing.T, what string, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("%s: got error %v, want %v", what, err, want)
	}
}

func (s *suite) acquire(t *testing.T, id storeapi.Identity) (storeapi.Fence, int64) {
	t.Helper()
	f, head, err := s.Journal.Acquire(s.ctx, id, storeapi.Claim{Node: "node-1"})
	must(t, err)
	return f, head
}

// current returns a grain's current fence from its owner row, without acquiring the grain.
func (s *suite) current(t *testing.T, id storeapi.Identity) storeapi.Fence {
	t.Helper()
	o, err := s.Journal.Owner(s.ctx, id)
	must(t, err)
	return o.Fence
}

// putChunks writes chunks under a valid fence, as putVectors does for vectors.
func (s *suite) putChunks(t *testing.T, a storeapi.Attempt, chunks []storeapi.Chunk) error {
	t.Helper()
	return s.Chunks.PutChunks(s.ctx, s.writer(t, a.Scope), a, chunks)
}

func (s *suite) putVectors(t *testing.T, sc storeapi.Scope, model string, v []storeapi.Vectors) error {
	t.Helper()
	return s.Chunks.PutVectors(s.ctx, s.writer(t, sc), sc, model, v)
}

// writer acquires a grain that can write to the scope.
func (s *suite) writer(t *testing.T, sc storeapi.Scope) storeapi.Fence {
	t.Helper()
	f, _ := s.acquire(t, grain(cmp.Or(sc.Tenant, "nobody"), "of "+sc.UID))
	return f
}

// events returns n events that follow head, each with distinct data.
func events(head int64, n int) []storeapi.Event {
	out := make([]storeapi.Event, n)
	for i := range out {
		seq := head + int64(i) + 1
		out[i] = storeapi.Event{
			Seq:       seq,
			Time:      at(time.Duration(seq) * time.Second),
			Type:      "document.added",
			Data:      fmt.Appendf(nil, "event %d", seq),
			Principal: "alice",
			RequestID: fmt.Sprintf("r%d", seq),
			Remote:    "192.0.2.1",
			Hash:      noise(uint64(seq), storeapi.HashSize),
		}
	}
	return out
}

// append commits n events after head and returns the new head.
func (s *suite) append(t *testing.T, f storeapi.Fence, head int64, n int) int64 {
	t.Helper()
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{Head: head, Events: events(head, n)}))
	return head + int64(n)
}

// all reads a whole journal, a page at a time.
func (s *suite) all(t *testing.T, id storeapi.Identity) []storeapi.Event {
	t.Helper()
	return readAll(s.ctx, t, s.Journal, id)
}

func readAll(ctx context.Context, t *testing.T, st storeapi.Store, id storeapi.Identity) []storeapi.Event {
	t.Helper()
	return allPages(t, storeapi.Event{}, func(last storeapi.Event) ([]storeapi.Event, error) {
		return st.Events(ctx, id, last.Seq, 100)
	})
}

// allPages reads a list until a page is empty. next returns the page after an item, and is first called with
// last.
func allPages[T any](t *testing.T, last T, next func(last T) ([]T, error)) (all []T) {
	t.Helper()
	for {
		page, err := next(last)
		must(t, err)
		if len(page) == 0 {
			return all
		}
		all, last = append(all, page...), page[len(page)-1]
	}
}

// checkDurable runs check on a simulated crash image, and on the reopened store.
func (s *suite) checkDurable(t *testing.T, check func(*suite)) {
	t.Helper()
	if s.Crash != nil {
		check(&suite{Stores: s.Crash(t), opts: s.opts, ctx: s.ctx})
	}
	s.Stores = s.Reopen(t)
	check(s)
}

// checkGapless verifies INV3, head = max(seq) = count(events), and returns the events.
func checkGapless(ctx context.Context, t *testing.T, st storeapi.Store, id storeapi.Identity) []storeapi.Event {
	t.Helper()
	list := readAll(ctx, t, st, id)
	for i, e := range list {
		if e.Seq != int64(i)+1 {
			t.Fatalf("INV3: event %d has sequence number %d", i, e.Seq)
		}
	}
	o, err := st.Owner(ctx, id)
	must(t, err)
	if o.Head != int64(len(list)) {
		t.Fatalf("INV3: head is %d with %d events", o.Head, len(list))
	}
	return list
}

func sameEvents(t *testing.T, got, want []storeapi.Event) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("got %d events, want %d", len(got), len(want))
	}
	for i := range got {
		g, w := got[i], want[i]
		same := g.Seq == w.Seq && g.Time.Equal(w.Time) && g.Type == w.Type &&
			bytes.Equal(g.Data, w.Data) && g.Principal == w.Principal && g.RequestID == w.RequestID &&
			g.Remote == w.Remote && bytes.Equal(g.Hash, w.Hash)
		if !same {
			t.Fatalf("event %d: got %+v, want %+v", i, g, w)
		}
	}
}

func (s *suite) putBlob(t *testing.T, tenant string, data []byte) storeapi.BlobInfo {
	t.Helper()
	w, err := s.Blobs.CreateBlob(s.ctx, tenant)
	must(t, err)
	defer w.Abort()
	_, err = io.Copy(w, bytes.NewReader(data))
	must(t, err)
	info, err := w.Commit(s.ctx)
	must(t, err)
	return info
}

func (s *suite) blob(t *testing.T, tenant, id string) []byte {
	t.Helper()
	r, _, err := s.Blobs.OpenBlob(s.ctx, tenant, id)
	must(t, err)
	data, err := io.ReadAll(r)
	must(t, err)
	must(t, r.Close())
	return data
}

// noise returns n pseudo-random bytes that depend on seed.
func noise(seed uint64, n int) []byte {
	b := make([]byte, n)
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], seed)
	_, _ = rand.NewChaCha8(key).Read(b) // never fails
	return b
}
