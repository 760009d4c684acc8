//go:build unix

package sealed_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/sealed"
	"granary.dev/granary/storage/storagetest"
)

// reencrypt runs a pass to its end, in steps of limit.
func reencrypt(t *testing.T, s *sealed.Store, tenant string, limit time.Duration) (sum sealed.Reencryption, calls int) {
	t.Helper()
	for next := ""; ; calls++ {
		r, err := s.Reencrypt(t.Context(), tenant, next, limit)
		check(t, err)
		r.Seen, r.Sealed, r.Broken = r.Seen+sum.Seen, r.Sealed+sum.Sealed, r.Broken+sum.Broken
		if sum = r; r.Next == "" {
			return sum, calls + 1
		}
		next = r.Next
	}
}

// countCiphertexts counts the occurrences of a key's Tink prefix in a dump.
func countCiphertexts(t *testing.T, dump []byte, key string) int {
	t.Helper()
	id, err := hex.DecodeString(key)
	check(t, err)
	return bytes.Count(dump, append([]byte{1}, id...)) + strings.Count(string(dump), "01"+key)
}

// I2: re-encryption moves all of a tenant's data to its latest key, in any number of calls, and then destroys
// the old keys. Other tenants are unaffected.
func TestI2_ReencryptedTenantNeedsItsLastKeyOnly(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		s := w.openOver(t, w.inner(t), sealed.Config{SingleNode: w.url == "", Settle: time.Millisecond})
		p := writeFixture(t, s, "acme", "handbook")
		q := writeFixture(t, s, "acme", shortKeysUID)
		other := writeFixture(t, s, "other", "k")
		first, err := s.Keys(t.Context(), "acme")
		check(t, err)
		_, err = s.Rotate(t.Context(), "acme")
		check(t, err)
		r := writeFixture(t, s, "acme", "between")
		last, err := s.Rotate(t.Context(), "acme")
		check(t, err)
		time.Sleep(2 * time.Millisecond) // wait for Config.Settle
		sum, calls := reencrypt(t, s, "acme", 1)
		// Per knowledge base: 2 events, a snapshot, a response, a dead letter, 2 chunks, 2 vectors, 3 blobs, an
		// index, a TTL entry and a file.
		if !sum.Complete || sum.Dropped != 2 || sum.Sealed != 3*15 || sum.Seen != 3*15 || sum.Broken != 0 || calls < 8 {
			t.Fatalf("in %d calls: %+v", calls, sum)
		}
		for _, x := range []*fixture{p, q, r} {
			if _, err := storagetest.ReadIndex(t.Context(), s, x.f.Identity); !errors.Is(err, storeapi.ErrNotFound) {
				t.Errorf("an index under an earlier key: %v", err)
			}
			check(t, s.SaveIndex(t.Context(), x.f, []byte("built anew")))
		}
		wantReadable(t, s, p, q, r, other)
		if again, calls := reencrypt(t, s, "acme", 0); !again.Complete || again.Seen != 0 || calls != 1 {
			t.Errorf("once more: %+v", again)
		}
		check(t, s.Close())
		s = w.open(t)
		wantReadable(t, s, p, q, r, other)
		if n, embedded, err := s.CountChunks(t.Context(), p.scope, "a", "m"); err != nil || n != 2 || embedded != 2 {
			t.Errorf("%d chunks, %d with vectors, %v", n, embedded, err)
		}
		for what, want := range map[string][]byte{"event": p.secrets["event"], "blob": sourceOf(p.secrets["blob"], 20_000)} {
			got, err := readBlob(t.Context(), s, "acme", p.blobs[2].ID)
			if what == "event" {
				var list []storeapi.Event
				list, err = s.Events(t.Context(), p.f.Identity, 0, 10)
				got = list[0].Data
			}
			if err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s is another, %v", what, err)
			}
		}
		if w.url != "" {
			if dump := w.dump(t); countCiphertexts(t, dump, first.Primary) != 0 ||
				countCiphertexts(t, dump, last.Primary) == 0 {
				t.Errorf("values are left under the first key, or there are none under the last")
			}
		}
		if _, err := s.Reencrypt(t.Context(), "nobody", "", 0); !errors.Is(err, sealed.ErrUnknownTenant) {
			t.Errorf("an unknown tenant: %v", err)
		}
		if _, err := s.Reencrypt(t.Context(), "acme", "nonsense", 0); !errors.Is(err, sealed.ErrPosition) {
			t.Errorf("a position that is none: %v", err)
		}
	})
}

// I2: old keys are retained while writes in flight may still use them. An upload that takes longer is rejected.
func TestI2_OldKeysAreRetainedUntilWritesHaveSettled(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		s := w.openOver(t, w.inner(t), sealed.Config{SingleNode: w.url == "", Settle: time.Hour})
		writeFixture(t, s, "acme", "handbook")
		quick, err := s.CreateBlob(t.Context(), "acme")
		check(t, err)
		slow, err := s.CreateBlob(t.Context(), "acme")
		check(t, err)
		content := noise(180_000) // large enough that frames are sealed before the rotation
		for _, b := range []storeapi.BlobWriter{quick, slow} {
			_, err := b.Write(content)
			check(t, err)
		}
		rotated, err := s.Rotate(t.Context(), "acme")
		check(t, err)
		early, _ := reencrypt(t, s, "acme", 0)
		if early.Complete || early.Dropped != 0 || early.Sealed == 0 ||
			early.NotBefore.Sub(rotated.Rotated.Add(time.Hour)).Abs() > time.Millisecond {
			t.Errorf("right after the rotation: %+v", early)
		}
		info, err := quick.Commit(t.Context())
		check(t, err)
		s.SetSettle(time.Millisecond)
		time.Sleep(2 * time.Millisecond)
		if _, err := slow.Commit(t.Context()); !errors.Is(err, storeapi.ErrUnavailable) {
			t.Errorf("an upload that took too long: %v", err)
		}
		late, _ := reencrypt(t, s, "acme", 0)
		if !late.Complete || late.Dropped != 1 || late.Sealed != 1 {
			t.Errorf("when all has settled: %+v", late)
		}
		if got, err := readBlob(t.Context(), s, "acme", info.ID); err != nil || !bytes.Equal(got, content) {
			t.Errorf("the upload that came after the first pass: %v", err)
		}
		if s.Stats().Failures() != 0 {
			t.Errorf("counted %+v", s.Stats())
		}
	})
}

// I2: re-encryption leaves forged values unchanged and continues with the rest.
func TestI2_ReencryptionSkipsForgedValues(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		s := w.openOver(t, w.inner(t), sealed.Config{SingleNode: w.url == "", Settle: time.Millisecond})
		p, q := writeFixture(t, s, "acme", "handbook"), writeFixture(t, s, "acme", "second")
		w.exec(
			t,
			"UPDATE events SET data = (SELECT data FROM events WHERE id = 'handbook' AND seq = 2) WHERE id = 'handbook' AND seq = 1",
		)
		_, err := s.Rotate(t.Context(), "acme")
		check(t, err)
		time.Sleep(2 * time.Millisecond)
		if sum, _ := reencrypt(t, s, "acme", 0); !sum.Complete || sum.Broken != 1 || sum.Sealed != 2*15-1 {
			t.Fatalf("%+v", sum)
		}
		if _, err := s.Events(t.Context(), p.f.Identity, 0, 1); !errors.Is(err, storeapi.ErrCorrupt) {
			t.Errorf("the forged event: %v", err)
		}
		check(t, s.SaveIndex(t.Context(), q.f, []byte("built anew")))
		wantReadable(t, s, q)
	})
}

// I2: one node re-encrypts repeatedly while another writes and reads everything, including slow reads of
// multi-part blobs. No call fails or returns wrong data.
func TestI2_ReencryptionUnderLoad(t *testing.T) {
	w := newPostgresEnv(t)
	cfg := sealed.Config{Poll: 20 * time.Millisecond, Trust: 100 * time.Millisecond, Settle: time.Hour}
	a, b := w.openOver(t, w.inner(t), cfg), w.openOver(t, w.inner(t), cfg)
	p := writeFixture(t, a, "acme", "handbook")
	large := make([]byte, 5<<20+123)
	for i := range large {
		large[i] = byte(i * i >> 8)
	}
	blob := putBlob(t, a, "acme", large)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var wg sync.WaitGroup
	var inFlight sync.RWMutex // each step of the load holds it for reading
	loop := func(what string, do func(i int) error) {
		wg.Go(func() {
			n := 0
			for ; ctx.Err() == nil; n++ {
				inFlight.RLock()
				err := do(n)
				inFlight.RUnlock()
				if err != nil && ctx.Err() == nil {
					t.Errorf("%s: %v", what, err)
					return
				}
				time.Sleep(20 * time.Millisecond) // limits the data that each pass must re-encrypt
			}
			t.Logf("%s: %d", what, n)
		})
	}
	reads := p.reads(context.WithoutCancel(ctx), b)
	delete(reads, "index") // re-encryption drops an index that is stored as a whole
	shards := writeShards(t, a, p.f, 300)
	reads["shards and blocks"] = func() error { return shards.check(context.WithoutCancel(ctx), b) }
	loop("reads", func(int) error {
		for what, read := range reads {
			if err := read(); err != nil {
				return fmt.Errorf("%s: %w", what, err)
			}
		}
		return nil
	})
	loop("reads of a large blob", func(i int) error {
		r, _, err := b.OpenBlob(context.WithoutCancel(ctx), "acme", blob.ID)
		if err != nil {
			return err
		}
		defer r.Close()
		got := make([]byte, 0, len(large))
		part := make([]byte, 300_000)
		for {
			n, err := r.Read(part)
			if got = append(got, part[:n]...); err == io.EOF {
				break
			}
			if err != nil {
				return fmt.Errorf("after %d bytes: %w", len(got), err)
			}
			if i%2 == 0 {
				time.Sleep(2 * time.Millisecond)
			}
		}
		if !bytes.Equal(got, large) {
			return errors.New("other bytes")
		}
		return nil
	})
	f := acquire(t, b, grain("acme", "written"))
	loop("appends", func(i int) error {
		return b.Append(context.WithoutCancel(ctx), f, storeapi.Batch{
			Head:   int64(i),
			Events: []storeapi.Event{{Seq: int64(i) + 1, Type: "t", Data: fmt.Append(nil, i)}},
		})
	})
	dropped := 0
	for range 4 {
		_, err := a.Rotate(t.Context(), "acme")
		check(t, err)
		known := time.Now().Add(cfg.Trust) // by then the other node has the new key
		reencrypt(t, a, "acme", 0)
		time.Sleep(time.Until(known))
		// Settle must outlast every write that began with the old key. No short duration guarantees that, so
		// wait for the steps in flight before shortening it.
		inFlight.Lock()
		a.SetSettle(time.Millisecond)
		inFlight.Unlock()
		sum, _ := reencrypt(t, a, "acme", 0)
		if dropped += sum.Dropped; !sum.Complete {
			t.Errorf("when all has settled: %+v", sum)
		}
		a.SetSettle(cfg.Settle)
	}
	cancel()
	wg.Wait()
	if dropped != 4 {
		t.Errorf("%d keys were destroyed", dropped)
	}
	for _, s := range []*sealed.Store{a, b} {
		if st := s.Stats(); st != (sealed.Stats{}) {
			t.Errorf("failures were counted: %+v", st)
		}
	}
}
