package sealed

import (
	"bytes"
	"container/list"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// fakeKeyStore holds one tenant's key record. Its KeyChanges can be made to fail.
type fakeKeyStore struct {
	storeapi.KeyStore
	mu      sync.Mutex
	rec     storeapi.KeyRecord
	reads   int
	changes error
}

func (s *fakeKeyStore) Keys(context.Context, string) (storeapi.KeyRecord, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reads++
	if s.rec.Version == 0 {
		return s.rec, storeapi.ErrNotFound
	}
	return s.rec, nil
}

func (s *fakeKeyStore) PutKeys(_ context.Context, r storeapi.KeyRecord) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Version != s.rec.Version+1 {
		return storeapi.ErrKeysChanged
	}
	s.rec = r
	return nil
}

func (s *fakeKeyStore) KeyChanges(context.Context, int64, int) ([]storeapi.KeyChange, int64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return nil, 0, s.changes
}

func (s *fakeKeyStore) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reads
}

// failPolls makes KeyChanges fail from now on.
func (s *fakeKeyStore) failPolls() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changes = storeapi.ErrUnavailable
}

func newTestKeyCache(t *testing.T, s *fakeKeyStore, lone bool) *keyCache {
	t.Helper()
	text, err := NewMasterKey()
	if err != nil {
		t.Fatal(err)
	}
	m, err := FixedMaster(text)
	if err != nil {
		t.Fatal(err)
	}
	return &keyCache{
		store:       s,
		master:      m,
		start:       time.Now(),
		byTenant:    map[string]*list.Element{},
		destroyedAt: map[string]int64{},
		cfg:         Config{SingleNode: lone, Poll: time.Second, Trust: 4 * time.Second, Cache: 2, Idle: time.Minute},
	}
}

// I2: cached keys are used without a read only while polling shows that they were not destroyed. A single node
// does not need to poll.
func TestI2_CachedKeysExpireWhenPollingFails(t *testing.T) {
	for _, lone := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			s := &fakeKeyStore{}
			r := newTestKeyCache(t, s, lone)
			if _, err := r.getOrCreate(t.Context(), "acme"); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go r.maintain(ctx, 0, func(error) {})
			use := func() int {
				before := s.count()
				for range 10 {
					if _, err := r.get(t.Context(), "acme"); err != nil {
						t.Fatal(err)
					}
				}
				return s.count() - before
			}
			time.Sleep(30 * time.Second)
			if n := use(); n != 0 {
				t.Errorf("lone %v: %d reads while the store answers", lone, n)
			}
			s.failPolls()
			time.Sleep(4*time.Second - 1) // just under Config.Trust
			if n := use(); n > 1 {
				t.Errorf("lone %v: %d reads within the time of trust", lone, n)
			}
			time.Sleep(5 * time.Second)
			if n := use(); lone && n != 0 || !lone && n != 1 {
				t.Errorf("lone %v: %d reads after it", lone, n)
			}
			time.Sleep(2 * time.Minute)
			r.mu.Lock()
			defer r.mu.Unlock()
			if r.lru.Len() != 0 || len(r.byTenant) != 0 {
				t.Errorf("lone %v: idle keys are still held", lone)
			}
		})
	}
}

// I2: a destroyed tenant gets new keys only when no node can still use the old ones.
func TestI2_NewKeysWaitForCachedOnesToExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeKeyStore{rec: storeapi.KeyRecord{Tenant: "acme", Version: 2}} // destroyed
		r := newTestKeyCache(t, s, false)
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := r.getOrCreate(short, "acme"); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("at once: %v", err)
		}
		start := time.Now()
		k, err := r.getOrCreate(t.Context(), "acme")
		if err != nil || k.version != 3 ||
			time.Since(start) != 3*time.Second { // the first call already waited one second
			t.Fatalf("got version %v after %v, %v", k.version, time.Since(start), err)
		}
	})
}

// I2: the key cache has a bounded size.
func TestI2_KeyCacheIsBounded(t *testing.T) {
	r := newTestKeyCache(t, &fakeKeyStore{}, true)
	for i := range 5 {
		k, err := newKeys(fmt.Sprint("t", i))
		if err != nil {
			t.Fatal(err)
		}
		r.put(k)
	}
	if r.lru.Len() != 2 || len(r.byTenant) != 2 || r.byTenant["t4"] == nil || r.byTenant["t3"] == nil {
		t.Fatalf("%d held", r.lru.Len())
	}
}

// F4: a restart of the database must not raise the alert for encryption, but a wrong master key must.
func TestF4_AStoreOutageIsNoEncryptionFailure(t *testing.T) {
	f := &failures{log: slog.New(slog.DiscardHandler)}
	for _, outage := range []error{storeapi.ErrUnavailable, storeapi.ErrInDoubt} {
		if err := f.unreadable("acme", "event", outage); !errors.Is(err, outage) || f.Stats().Failures() != 0 {
			t.Errorf("%v became %v, and counted %+v", outage, err, f.Stats())
		}
	}

	store := &fakeKeyStore{}
	if _, err := newTestKeyCache(t, store, true).getOrCreate(t.Context(), "acme"); err != nil {
		t.Fatal(err)
	}
	_, err := newTestKeyCache(t, store, true).get(t.Context(), "acme")
	if err = f.unreadable("acme", "event", err); !errors.Is(err, storeapi.ErrUnavailable) || f.Stats().Keys != 1 {
		t.Errorf("another master key gave %v, and counted %+v", err, f.Stats())
	}
}

// F4: each kind of failure is counted, and logged once a minute. No message contains a key.
func TestF4_FailuresAreCountedAndLoggedOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		f := &failures{log: slog.New(slog.NewTextHandler(&out, nil))}
		for range 3 {
			for range 100 {
				if err := f.unreadable("acme", "event", errTampered); !errors.Is(err, storeapi.ErrCorrupt) {
					t.Fatal(err)
				}
				if err := f.failed(failSeal, "acme", "event", errDestroyed); !errors.Is(err, storeapi.ErrUnavailable) {
					t.Fatal(err)
				}
				if err := f.failed(
					failKeys,
					"acme",
					"keys",
					errors.New("away"),
				); !errors.Is(
					err,
					storeapi.ErrUnavailable,
				) {
					t.Fatal(err)
				}
				if err := f.unreadable(
					"acme",
					"event",
					context.Canceled,
				); !errors.Is(err, context.Canceled) ||
					errors.Is(err, storeapi.ErrCorrupt) {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Minute)
		}
		if n := strings.Count(out.String(), "encryption failed"); n != 9 {
			t.Errorf("told %d times:\n%s", n, out.String())
		}
		if st := f.Stats(); st != (Stats{Tampered: 300, Keys: 300, Destroyed: 300}) || st.Failures() != 600 {
			t.Errorf("counted %+v", st)
		}
	})
	k, err := newKeys("acme")
	if err != nil {
		t.Fatal(err)
	}
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%x"} {
		if got := fmt.Sprintf(verb, k); got != redacted {
			t.Errorf("%s prints %s", verb, got)
		}
	}
}

func TestCachedKeysDecryptStreamsInPlace_N5(t *testing.T) {
	k, err := newTestKeyCache(t, &fakeKeyStore{}, true).getOrCreate(t.Context(), "acme")
	if err != nil {
		t.Fatal(err)
	}
	if k.gcm(k.ids[0]) == nil {
		t.Error("every frame would be decrypted into a new buffer")
	}
}
