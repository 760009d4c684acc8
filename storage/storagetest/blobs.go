package storagetest

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
)

// blobSizes returns sizes around each threshold at which a store may change how it stores a blob.
func blobSizes() []int { return []int{0, 1, 1000, 64<<10 - 1, 64 << 10, 64<<10 + 1, 3<<20 + 5} }

func blobTests() []testCase {
	return []testCase{
		{"C3_BlobsOfEverySizeComeBack", blobsRoundTrip},
		{"N5_BlobsAreWrittenAndReadInBatches", blobBatches},
		{"C3_AbortedBlobLeavesNothing", blobAborted},
		{"C3_DeletedBlobIsGoneAndOpenReadersFinish", blobDeleted},
		{"I3_PurgeTakesDeletedBlobsFromOpenReaders", blobsPurged},
		{"C3_ClaimIsPartOfTheCommit", blobClaims},
		{"I3_ClaimedBlobsAreListedByTheirGrain", blobsListed},
		{"C3_UnclaimedBlobsAreCollectedAfterADay", blobsCollected},
		{"INV13_ForeignAndUnknownBlobsAnswerAlike", blobIsolation},
	}
}

// RunBlobs runs only the tests of blobs, which need Journal and Blobs.
func RunBlobs(t *testing.T, open func(t *testing.T) Stores) {
	if testsize.Race {
		t.Skip("one goroutine at a time: run it without the race detector")
	}
	for _, p := range blobTests() {
		t.Run(p.name, func(t *testing.T) { p.run(t, &suite{Stores: open(t), ctx: t.Context()}) })
	}
}

func blobsRoundTrip(t *testing.T, s *suite) {
	ids := map[string]bool{}
	for _, n := range blobSizes() {
		want := noise(uint64(n), n)
		info := s.putBlob(t, "acme", want)
		sum := sha256.Sum256(want)
		if info.Size != int64(n) || info.SHA256 != hex.EncodeToString(sum[:]) || info.ID == "" || ids[info.ID] {
			t.Fatalf("blob of %d bytes: %+v", n, info)
		}
		ids[info.ID] = true
		r, opened, err := s.Blobs.OpenBlob(s.ctx, "acme", info.ID)
		must(t, err)
		if opened != info {
			t.Fatalf("opened %+v, committed %+v", opened, info)
		}
		got, err := io.ReadAll(r)
		must(t, err)
		must(t, r.Close())
		if !bytes.Equal(got, want) {
			t.Fatalf("blob of %d bytes came back different", n)
		}
	}
}

func blobAborted(t *testing.T, s *suite) {
	for _, n := range blobSizes() {
		w, err := s.Blobs.CreateBlob(s.ctx, "acme")
		must(t, err)
		_, err = w.Write(noise(1, n))
		must(t, err)
		w.Abort()
		w.Abort()
		if _, err := w.Write([]byte("more")); err == nil {
			t.Fatal("an aborted blob accepted a write")
		}
		if _, err := w.Commit(s.ctx); err == nil {
			t.Fatal("an aborted blob was committed")
		}
		if w, err = s.Blobs.CreateBlob(s.ctx, "acme"); err != nil {
			t.Fatal(err)
		}
		_, err = w.Write(noise(1, n))
		must(t, err)
		ended, cancel := context.WithCancel(s.ctx)
		cancel()
		_, err = w.Commit(ended)
		wantErr(t, "commit with an ended context", err, context.Canceled)
		w.Abort()
		info := s.putBlob(t, "acme", noise(2, n)) // its deferred Abort comes after Commit and does nothing
		if got := s.blob(t, "acme", info.ID); len(got) != n {
			t.Fatalf("abort after commit cut the blob to %d bytes", len(got))
		}
	}
}

func blobDeleted(t *testing.T, s *suite) {
	for _, n := range blobSizes() {
		want := noise(9, n)
		info := s.putBlob(t, "acme", want)
		r, _, err := s.Blobs.OpenBlob(s.ctx, "acme", info.ID)
		must(t, err)
		must(t, s.Blobs.DeleteBlob(s.ctx, "acme", info.ID))
		must(t, s.Blobs.DeleteBlob(s.ctx, "acme", info.ID))
		_, _, err = s.Blobs.OpenBlob(s.ctx, "acme", info.ID)
		wantErr(t, "open after delete", err, storeapi.ErrNotFound)
		got, err := io.ReadAll(r)
		must(t, err)
		must(t, r.Close())
		if !bytes.Equal(got, want) {
			t.Fatalf("a reader of %d bytes lost them when the blob was deleted", n)
		}
	}
}

func blobsPurged(t *testing.T, s *suite) {
	mine := grain("acme", "k1")
	f, _ := s.acquire(t, mine)
	g, _ := s.acquire(t, grain("acme", "k2"))
	want := noise(9, 3<<20)
	open := func(tenant string, owner *storeapi.Fence, deleted bool) io.Reader {
		id := s.putBlob(t, tenant, want).ID
		if owner != nil {
			head := int64(len(checkGapless(s.ctx, t, s.Journal, owner.Identity)))
			must(t, s.claim(*owner, head, id))
		}
		r, _, err := s.Blobs.OpenBlob(s.ctx, tenant, id)
		must(t, err)
		t.Cleanup(func() { must(t, r.Close()) })
		if deleted {
			must(t, s.Blobs.DeleteBlob(s.ctx, tenant, id))
		}
		return r
	}
	purged := map[string]io.Reader{"the grain's": open("acme", &f, true), "an unclaimed": open("acme", nil, true)}
	kept := map[string]io.Reader{
		"the grain's live": open("acme", &f, false), "a live unclaimed": open("acme", nil, false),
		"another grain's": open("acme", &g, true), "another tenant's": open("other", nil, true),
	}
	must(t, s.Journal.SaveIndex(s.ctx, f, want))
	must(t, s.Journal.PurgeDeleted(s.ctx, mine))
	for name, r := range purged {
		_, err := io.ReadAll(r)
		wantErr(t, "reading "+name+" blob after the purge", err, storeapi.ErrNotFound)
	}
	for name, r := range kept {
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s blob: read %d bytes, %v", name, len(got), err)
		}
	}
	s.wantIndex(t, mine, want)
}

func (s *suite) claim(f storeapi.Fence, head int64, blobs ...string) error {
	return s.Journal.Append(s.ctx, f, storeapi.Batch{Head: head, Events: events(head, 1), ClaimBlobs: blobs})
}

func blobClaims(t *testing.T, s *suite) {
	mine, theirs := grain("acme", "k1"), grain("acme", "k2")
	f, _ := s.acquire(t, mine)
	g, _ := s.acquire(t, theirs)
	b1, b2 := s.putBlob(t, "acme", noise(1, 10)), s.putBlob(t, "acme", noise(2, 100_000))
	foreign := s.putBlob(t, "other", noise(3, 10))
	must(t, s.claim(f, 0, b1.ID))
	must(t, s.claim(f, 1, b1.ID)) // claiming twice is harmless
	wantErr(t, "claim of another grain's blob", s.claim(g, 0, b1.ID), storeapi.ErrNotFound)
	wantErr(t, "claim of another tenant's blob", s.claim(f, 2, foreign.ID), storeapi.ErrNotFound)
	wantErr(t, "claim of no blob", s.claim(f, 2, b2.ID, "00000000-0000-4000-8000-000000000000"), storeapi.ErrNotFound)
	if n := len(checkGapless(s.ctx, t, s.Journal, mine)); n != 2 {
		t.Fatalf("%d events after two good claims", n)
	}
	must(t, s.claim(g, 0, b2.ID)) // the failed batch above did not claim it
}

// listed returns all blobs that a grain has claimed, or the unclaimed ones if id has only a tenant.
func (s *suite) listed(t *testing.T, id storeapi.Identity) []string {
	t.Helper()
	return allPages(t, "", func(last string) ([]string, error) { return s.Blobs.ClaimedBlobs(s.ctx, id, last, 2) })
}

func blobsListed(t *testing.T, s *suite) {
	mine, theirs := grain("acme", "k1"), grain("acme", "k2")
	f, _ := s.acquire(t, mine)
	g, _ := s.acquire(t, theirs)
	var own, unclaimed []string
	for _, n := range blobSizes() {
		own = append(own, s.putBlob(t, "acme", noise(uint64(n), n)).ID)
	}
	other := s.putBlob(t, "acme", noise(1, 10)).ID
	for range 3 {
		unclaimed = append(unclaimed, s.putBlob(t, "acme", noise(2, 10)).ID)
	}
	s.putBlob(t, "foreign", noise(3, 10))
	must(t, s.claim(f, 0, own...))
	must(t, s.claim(g, 0, other))
	slices.Sort(own)
	slices.Sort(unclaimed)
	for _, want := range []struct {
		of   storeapi.Identity
		list []string
	}{{mine, own}, {theirs, []string{other}}, {storeapi.Identity{Tenant: "acme"}, unclaimed}, {grain("foreign", "k1"), nil}} {
		if got := s.listed(t, want.of); !slices.Equal(got, want.list) {
			t.Errorf("blobs of %v: %v, want %v", want.of, got, want.list)
		}
	}
	must(t, s.Blobs.DeleteBlob(s.ctx, "acme", own[0]))
	if got := s.listed(t, mine); !slices.Equal(got, own[1:]) {
		t.Errorf("a deleted blob is listed: %v", got)
	}
}

func blobsCollected(t *testing.T, s *suite) {
	if s.CollectAt == nil {
		t.Skip("this adapter collects elsewhere")
	}
	id := grain("acme", "k1")
	f, _ := s.acquire(t, id)
	var kept, unclaimed []string
	for _, n := range blobSizes() {
		kept = append(kept, s.putBlob(t, "acme", noise(1, n)).ID)
		unclaimed = append(unclaimed, s.putBlob(t, "acme", noise(2, n)).ID)
	}
	must(t, s.claim(f, 0, kept...))
	now := time.Now()
	s.CollectAt(t, now.Add(23*time.Hour))
	for _, b := range append(kept, unclaimed...) {
		s.blob(t, "acme", b)
	}
	s.CollectAt(t, now.Add(25*time.Hour))
	for _, b := range kept {
		s.blob(t, "acme", b)
	}
	for _, b := range unclaimed {
		_, _, err := s.Blobs.OpenBlob(s.ctx, "acme", b)
		wantErr(t, "unclaimed blob after a day", err, storeapi.ErrNotFound)
	}
	must(t, s.Journal.Erase(s.ctx, f)) // an erased grain's blobs are collected too
	s.CollectAt(t, now.Add(25*time.Hour))
	for _, b := range kept {
		_, _, err := s.Blobs.OpenBlob(s.ctx, "acme", b)
		wantErr(t, "blob of an erased grain", err, storeapi.ErrNotFound)
	}
}

func blobIsolation(t *testing.T, s *suite) {
	for _, n := range []int{10, 100_000} {
		info := s.putBlob(t, "acme", noise(1, n))
		_, _, foreign := s.Blobs.OpenBlob(s.ctx, "other", info.ID)
		wantErr(t, "another tenant's blob", foreign, storeapi.ErrNotFound)
		_, _, unknown := s.Blobs.OpenBlob(s.ctx, "other", "00000000-0000-4000-8000-000000000000")
		wantErr(t, "no blob", unknown, storeapi.ErrNotFound)
		if foreign.Error() != unknown.Error() {
			t.Fatalf("the errors tell them apart: %q and %q", foreign, unknown)
		}
		must(t, s.Blobs.DeleteBlob(s.ctx, "other", info.ID))
		if len(s.blob(t, "acme", info.ID)) != n {
			t.Fatal("another tenant deleted the blob")
		}
		for _, path := range []string{"../granary.db", "/etc/passwd", "", ".", fmt.Sprintf("%s/..", info.ID)} {
			_, _, err := s.Blobs.OpenBlob(s.ctx, "acme", path)
			wantErr(t, "a path as an id", err, storeapi.ErrNotFound)
			must(t, s.Blobs.DeleteBlob(s.ctx, "acme", path))
		}
	}
}

func blobBatches(t *testing.T, s *suite) {
	var contents [][]byte
	for _, n := range []int{0, 1, 1000, storeapi.MaxSmallBlob, storeapi.MaxSmallBlob + 1, 2} {
		contents = append(contents, noise(uint64(n), n))
	}
	infos, err := s.Blobs.PutBlobs(s.ctx, "acme", contents)
	must(t, err)
	var ids []string
	for i, info := range infos {
		r, opened, err := s.Blobs.OpenBlob(s.ctx, "acme", info.ID)
		must(t, err)
		got, err := io.ReadAll(r)
		must(t, errors.Join(err, r.Close()))
		if ids = append(ids, info.ID); opened != info || !bytes.Equal(got, contents[i]) {
			t.Fatalf("blob %d: stored %+v, opened %+v", i, info, opened)
		}
	}
	must(t, s.Blobs.DeleteBlob(s.ctx, "acme", ids[5]))
	read, err := s.Blobs.ReadBlobs(s.ctx, "acme", ids)
	must(t, err)
	for i, id := range ids {
		if got, ok := read[id]; ok && (i > 3 || !bytes.Equal(got, contents[i])) ||
			!ok && i < 2 { // a bucket may have the others
			t.Errorf("blob %d: found %v, with %d bytes", i, ok, len(got))
		}
	}
	if foreign, err := s.Blobs.ReadBlobs(s.ctx, "other", ids); err != nil || len(foreign) > 0 {
		t.Errorf("another tenant read %d blobs: %v", len(foreign), err)
	}

	// The list has small blobs, a large one, one that is gone, a repetition and an impossible id.
	must(t, s.Blobs.DeleteBlobs(s.ctx, "other", ids))
	must(t, s.Blobs.DeleteBlobs(s.ctx, "acme", append([]string{ids[1], "../nothing"}, ids[1:]...)))
	left, err := s.Blobs.ClaimedBlobs(s.ctx, storeapi.Identity{Tenant: "acme"}, "", 10)
	if err != nil || len(left) != 1 || left[0] != ids[0] {
		t.Errorf("the blobs %v are left, want only %s: %v", left, ids[0], err)
	}
}
