package storagetest

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

func receiptTests() []testCase {
	return []testCase{
		{"I3_ReceiptsOutliveTheJournalThatWroteThemAndAreWrittenOnce", receiptsOutlive},
		{"INV13_ReceiptsAreTheTenantsOrTheClustersAndNobodyElses", receiptsAreKeptApart},
		{"M4_ATombstoneReplacesOnlyItsEventAndKeepsTheChain", tombstonesKeepTheChain},
		{"INV1_FencedBatchAddsNoReceipt", fencedAddsNoReceipt},
		{"I3_AttemptsAreCountedAsTheyAreDeleted", attemptsAreCounted},
		{"P18_ManyAttemptsOfMixedSizesAreDeletedAsCounted", manyAttemptsAreDeleted},
		{"I3_ErasureLeavesTheWakeUpOfItsOwnEnd", eraseKeepsItsWakeup},
	}
}

func receipt(name, kb string, at int, cluster bool) storeapi.Receipt {
	return storeapi.Receipt{
		Name:          name,
		KnowledgeBase: kb,
		Cluster:       cluster,
		Time:          time.Date(2026, 1, 1, 0, 0, at, 0, time.UTC),
		Body:          []byte("proof of " + name),
	}
}

func (s *suite) wantReceipts(t *testing.T, q storeapi.ReceiptQuery, want ...string) []storeapi.ReceiptRow {
	t.Helper()
	if q.Limit == 0 {
		q.Limit = 100
	}
	rows, err := s.Receipts.Receipts(s.ctx, q)
	must(t, err)
	var got []string
	for _, r := range rows {
		got = append(got, r.Tenant+"/"+r.Name)
	}
	if !slices.Equal(got, want) {
		t.Errorf("receipts %v, want %v", got, want)
	}
	return rows
}

func receiptsOutlive(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	f, _ := s.acquire(t, id)
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{Events: events(0, 2), AddReceipts: []storeapi.Receipt{
		receipt("b", "k1", 2, false), receipt("a", "k1", 1, false)}}))
	other := receipt("a", "k1", 9, false)
	other.Body = []byte("another")
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{
		Head:        2,
		AddReceipts: []storeapi.Receipt{other, receipt("c", "k2", 2, false)},
	}))
	must(t, s.Journal.Erase(s.ctx, f))
	got, err := s.Receipts.Receipt(s.ctx, "acme", "a")
	must(t, err)
	if want := receipt(
		"a",
		"k1",
		1,
		false,
	); string(got.Body) != string(want.Body) || !got.Time.Equal(want.Time) ||
		got.KnowledgeBase != "k1" {
		t.Errorf("receipt %+v, want %+v", got, want)
	}
	page := s.wantReceipts(t, storeapi.ReceiptQuery{Tenant: "acme", Limit: 2}, "acme/a", "acme/b")
	s.wantReceipts(t, storeapi.ReceiptQuery{Tenant: "acme", After: page[1]}, "acme/c")
	s.wantReceipts(t, storeapi.ReceiptQuery{Tenant: "acme", KnowledgeBase: "k2"}, "acme/c")
	s.wantReceipts(t, storeapi.ReceiptQuery{Tenant: "acme", NamePrefix: "b"}, "acme/b")
	s.Stores = s.Reopen(t)
	s.wantReceipts(t, storeapi.ReceiptQuery{Tenant: "acme"}, "acme/a", "acme/b", "acme/c")
}

func receiptsAreKeptApart(t *testing.T, s *suite) {
	for i, tenant := range []string{"acme", "umbrella"} {
		f, _ := s.acquire(t, grain(tenant, "k1"))
		must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{AddReceipts: []storeapi.Receipt{
			receipt("own", "k1", i, false), receipt("gone", "", i, true)}}))
	}
	s.wantReceipts(t, storeapi.ReceiptQuery{Tenant: "acme"}, "acme/own")
	s.wantReceipts(t, storeapi.ReceiptQuery{Tenant: "acme", NamePrefix: "ow"}, "acme/own")
	s.wantReceipts(t, storeapi.ReceiptQuery{Tenant: "acme", Cluster: true}, "acme/gone")
	s.wantReceipts(t, storeapi.ReceiptQuery{Cluster: true}, "acme/gone", "umbrella/gone")
	if rows, err := s.Receipts.Receipts(s.ctx, storeapi.ReceiptQuery{Limit: 10}); err == nil {
		t.Errorf("receipts of all tenants: %v", rows)
	}
	for _, name := range []string{"gone", "nothing", "own\x00"} {
		if _, err := s.Receipts.Receipt(s.ctx, "acme", name); !errors.Is(err, storeapi.ErrNotFound) {
			t.Errorf("receipt %q: %v", name, err)
		}
	}
	f, head := s.acquire(t, grain("acme", "k2"))
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{
		Head:         head,
		DropReceipts: true,
		AddReceipts:  []storeapi.Receipt{receipt("end", "", 5, true)},
	}))
	s.wantReceipts(t, storeapi.ReceiptQuery{Tenant: "acme"})
	s.wantReceipts(t, storeapi.ReceiptQuery{Tenant: "umbrella"}, "umbrella/own")
	s.wantReceipts(t, storeapi.ReceiptQuery{Cluster: true}, "acme/gone", "umbrella/gone", "acme/end")
}

func tombstonesKeepTheChain(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	old, _ := s.acquire(t, id)
	var b storeapi.Batch
	var hash []byte
	var tombstones []storeapi.Event
	for i, kind := range []string{storeapi.ErasableType, "other", storeapi.ErasableType} {
		e := storeapi.Event{
			Seq:  int64(i + 1),
			Time: time.Unix(1, 0).UTC(),
			Type: kind,
			Data: []byte(`{"query":"secret"}`),
		}
		e.Hash = storeapi.Link(hash, id, e)
		hash = e.Hash
		b.Events = append(b.Events, e)
		tombstones = append(tombstones, storeapi.Tombstone(e.Seq, storeapi.DataHash(kind, e.Data)))
	}
	must(t, s.Journal.Append(s.ctx, old, b))
	f, head := s.acquire(t, id)
	wantErr(t, "a previous owner",
		s.Journal.Append(s.ctx, old, storeapi.Batch{Head: head, Tombstones: tombstones}), storeapi.ErrFenced)
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{Head: head, Tombstones: tombstones[:2]}))
	events, err := s.Journal.Events(s.ctx, id, 0, 10)
	must(t, err)
	var chain storeapi.Chain
	for _, e := range events {
		must(t, chain.Follow(id, e))
		if bytes.Contains(e.Data, []byte("secret")) != (e.Seq > 1) {
			t.Errorf("event %d has the data %s", e.Seq, e.Data)
		}
	}
}

func fencedAddsNoReceipt(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	old, _ := s.acquire(t, id)
	s.acquire(t, id)
	err := s.Journal.Append(s.ctx, old, storeapi.Batch{
		AddReceipts:  []storeapi.Receipt{receipt("a", "k1", 1, false)},
		DropReceipts: true,
	})
	if !errors.Is(err, storeapi.ErrFenced) {
		t.Errorf("append: %v", err)
	}
	s.wantReceipts(t, storeapi.ReceiptQuery{Tenant: "acme"})
}

// attemptsAreCounted checks that the counts predict what a deletion removes, also when attempts share texts.
func attemptsAreCounted(t *testing.T, s *suite) {
	f, _ := s.acquire(t, grain("acme", "k1"))
	sc := storeapi.Scope{Tenant: "acme", UID: "uid-1"}
	put := func(attempt string, hashes ...string) {
		t.Helper()
		var rows []storeapi.Chunk
		var vectors []storeapi.Vectors
		for i, h := range hashes {
			rows = append(rows, storeapi.Chunk{Ordinal: i, Text: h, Hash: h})
			vectors = append(vectors, storeapi.Vectors{Hash: h, Data: [][]float32{{1, 2}}})
		}
		must(t, s.Chunks.PutChunks(s.ctx, f, storeapi.Attempt{Scope: sc, Document: "d", Version: 1, ID: attempt}, rows))
		must(t, s.Chunks.PutVectors(s.ctx, f, sc, "m", vectors))
	}
	put("a1", "h1", "h2", "h3")
	put("a1", "h1", "h2") // replaced
	put("a2", "h2", "h4")
	want := func(attempts []string, counts ...storeapi.RowCounts) {
		t.Helper()
		got, err := s.Chunks.CountAttempts(s.ctx, sc, attempts)
		must(t, err)
		if !slices.Equal(got, counts) {
			t.Errorf("%v have %+v, want %+v", attempts, got, counts)
		}
	}

	// The vector of h2 goes only with both attempts, and is counted with the later one.
	alone, withShared := storeapi.RowCounts{Chunks: 2, Vectors: 1}, storeapi.RowCounts{Chunks: 2, Vectors: 2}
	want([]string{"a1"}, alone)
	want([]string{"a1", "a2"}, alone, withShared)
	want([]string{"a2", "a1"}, alone, withShared)
	want([]string{"a1", "nothing", "a1"}, storeapi.RowCounts{}, storeapi.RowCounts{}, alone)
	want(nil)

	counted, err := s.Chunks.CountScope(s.ctx, sc)
	must(t, err)
	chunks, vectors, err := s.Chunks.DeleteScope(s.ctx, sc)
	must(t, err)
	if counted != (storeapi.RowCounts{Chunks: chunks, Vectors: vectors}) || chunks != 4 {
		t.Errorf("counted %+v, deleted %d chunks and %d vectors", counted, chunks, vectors)
	}
}

// manyAttemptsAreDeleted spans several transactions of a deletion, with an attempt that exceeds one.
func manyAttemptsAreDeleted(t *testing.T, s *suite) {
	const small, large = 600, 700
	f, _ := s.acquire(t, grain("acme", "k1"))
	sc := storeapi.Scope{Tenant: "acme", UID: "uid-1"}

	// Every attempt has a text of its own, and one that it shares with the attempt that stays.
	var attempts []storeapi.AttemptChunks
	var ids []string
	vectors := []storeapi.Vectors{{Hash: "shared", Data: [][]float32{{1, 2}}}}
	add := func(id string, own int) {
		a := storeapi.AttemptChunks{
			ID:       id,
			Document: id,
			Version:  1,
			Chunks:   []storeapi.Chunk{{Text: "x", Hash: "shared"}},
		}
		for i := range own {
			hash := fmt.Sprint(id, "-", i)
			a.Chunks = append(a.Chunks, storeapi.Chunk{Ordinal: 1 + i, Text: hash, Hash: hash})
			vectors = append(vectors, storeapi.Vectors{Hash: hash, Data: [][]float32{{1, 2}}})
		}
		attempts = append(attempts, a)
		ids = append(ids, id)
	}
	add("stays", 1)
	for i := range small {
		add(fmt.Sprint("a", i), 1)
		if i == small/3 {
			add("large", large)
		}
	}
	must(t, s.Chunks.AddAttempts(s.ctx, f, sc, attempts))
	must(t, s.Chunks.PutVectors(s.ctx, f, sc, "m", vectors))

	counts, err := s.Chunks.CountAttempts(s.ctx, sc, ids[1:])
	must(t, err)
	for i, a := range attempts[1:] {
		if want := (storeapi.RowCounts{Chunks: len(a.Chunks), Vectors: len(a.Chunks) - 1}); counts[i] != want {
			t.Fatalf("%s has %+v, want %+v", a.ID, counts[i], want)
		}
	}

	removed, err := s.Chunks.DeleteAttempts(s.ctx, sc, append(ids[1:], "a0", "unknown"))
	must(t, err)
	rows, err := s.Chunks.CountScope(s.ctx, sc)
	must(t, err)
	listed, err := s.Chunks.AttemptsOf(s.ctx, sc)
	must(t, err)
	if removed != 2*small+large+1 || rows != (storeapi.RowCounts{Chunks: 2, Vectors: 2}) || len(listed) != 1 {
		t.Errorf("removed %d chunks; %+v in %d attempts are left", removed, rows, len(listed))
	}
}

func eraseKeepsItsWakeup(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	f, _ := s.acquire(t, id)
	due := time.Now().Add(-time.Hour)
	must(t, s.Journal.Append(s.ctx, f, storeapi.Batch{
		Events:     events(0, 1),
		SetWakeups: []storeapi.Wakeup{{Key: "work", Due: due}, {Key: storeapi.WakeErasing, Due: due}},
	}))
	must(t, s.Journal.Erase(s.ctx, f))
	rows, err := s.Journal.DueWakeups(s.ctx, time.Now(), 10)
	must(t, err)
	if len(rows) != 1 || rows[0].Key != storeapi.WakeErasing {
		t.Errorf("wake-ups after the erasure: %+v", rows)
	}
}
