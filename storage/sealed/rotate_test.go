//go:build unix

package sealed_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/sealed"
)

// keysFile is a file of master keys that a test edits.
type keysFile struct {
	mu   sync.Mutex
	text sealed.Secret
}

func newKeysFile(t testing.TB) *keysFile {
	t.Helper()
	text, err := sealed.NewMasterKey()
	check(t, err)
	return &keysFile{text: text}
}

func (f *keysFile) load(context.Context) (sealed.Secret, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return bytes.Clone(f.text), nil
}

func (f *keysFile) set(text sealed.Secret) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.text = text
}

// read opens the file as a node does.
func (f *keysFile) read(t testing.TB) *sealed.Master {
	t.Helper()
	m, err := sealed.OpenMaster(t.Context(), f.load)
	check(t, err)
	return m
}

func wantReadable(t *testing.T, s *sealed.Store, all ...*fixture) {
	t.Helper()
	for _, p := range all {
		for what, read := range p.reads(t.Context(), s) {
			if err := read(); err != nil {
				t.Errorf("%s of %s: %v", what, p.f.Identity, err)
			}
		}
	}
}

// I2: after a rotation, writes use the new key, older data stays readable, and other tenants keep their keys.
func TestI2_WritesAfterARotationUseTheNewKey(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		s := w.open(t)
		p, other := writeFixture(t, s, "acme", "handbook"), writeFixture(t, s, "other", "k")
		before, err := s.Keys(t.Context(), "acme")
		check(t, err)
		for range 3 {
			after, err := s.Rotate(t.Context(), "acme")
			check(t, err)
			if after.Version != before.Version+1 || after.Primary == before.Primary ||
				!after.Created.Equal(before.Created) ||
				after.Rotated.Before(before.Rotated) {
				t.Fatalf("rotated from %+v to %+v", before, after)
			}
			if before, err = s.Keys(t.Context(), "acme"); err != nil {
				t.Fatal(err)
			}
		}
		again := writeFixture(t, s, "acme", "later")
		wantReadable(t, s, p, again, other)
		if n := w.count(
			t,
			"SELECT count(*) FROM events WHERE id = 'later' AND "+w.hexOf(
				"data",
			)+" LIKE '____01"+strings.ToUpper(
				before.Primary,
			)+"%'",
		); n != 2 {
			t.Errorf("%d events are sealed with the new key", n)
		}
		// Older chunks keep their vectors, because rotation does not change the hash key.
		if n, embedded, err := s.CountChunks(t.Context(), p.scope, "a", "m"); err != nil || n != 2 || embedded != 2 {
			t.Fatalf("%d chunks, %d with vectors, %v", n, embedded, err)
		}
		check(t, s.Close())
		wantReadable(t, w.open(t), p, again, other)
		if _, err := w.openEmpty(t).Rotate(t.Context(), "unknown"); !errors.Is(err, sealed.ErrUnknownTenant) {
			t.Fatalf("rotation of an unknown tenant: %v", err)
		}
	})
}

// hexOf returns the SQL expression for a binary column in upper-case hex.
func (w *testEnv) hexOf(column string) string {
	if w.url != "" {
		return "upper(encode(" + column + ", 'hex'))"
	}
	return "hex(" + column + ")"
}

func (w *testEnv) count(t testing.TB, query string) (n int) {
	t.Helper()
	check(t, w.db(t).QueryRow(query).Scan(&n))
	return n
}

// openEmpty opens a separate, empty store.
func (w *testEnv) openEmpty(t testing.TB) *sealed.Store { return newEmbeddedEnv(t).open(t) }

// I2: keys are rotated while two nodes read and write; nothing fails, and the other
// node seals with the new key soon.
func TestI2_RotationUnderLoad(t *testing.T) {
	w := newPostgresEnv(t)
	file := newKeysFile(t)
	nodes := []*sealed.Store{
		w.openOver(t, w.inner(t), sealed.Config{
			Master: file.read(t),
			Poll:   20 * time.Millisecond,
			Trust:  100 * time.Millisecond,
		}),
		w.openOver(t, w.inner(t), sealed.Config{
			Master: file.read(t),
			Poll:   20 * time.Millisecond,
			Trust:  100 * time.Millisecond,
		}),
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var appended atomic.Int64
	progress := make(chan struct{}, 1)
	var wg sync.WaitGroup
	for i, s := range nodes {
		wg.Go(func() {
			id := grain("acme", fmt.Sprint("k", i))
			f := acquire(t, s, id)
			for head := int64(0); ctx.Err() == nil; head++ {
				want := fmt.Appendf(nil, "event %d", head+1)
				err := s.Append(context.Background(), f, storeapi.Batch{
					Head:   head,
					Events: []storeapi.Event{{Seq: head + 1, Type: "t", Data: want}},
				})
				if err != nil {
					t.Error(err)
					return
				}
				list, err := nodes[1-i].Events(context.Background(), id, head, 1) // through the other node, at once
				if err != nil || !bytes.Equal(list[0].Data, want) {
					t.Errorf("event %d: %+v, %v", head+1, list, err)
					return
				}
				appended.Add(1)
				select {
				case progress <- struct{}{}:
				default:
				}
			}
		})
	}
	for round := range 10 {
		<-progress
		switch round % 3 {
		case 0, 1:
			if _, err := nodes[round%2].Rotate(ctx, "acme"); err != nil && !errors.Is(err, sealed.ErrUnknownTenant) {
				t.Error(err)
			}
		case 2:
			fresh, err := sealed.NewMasterKey()
			check(t, err)
			old, _ := file.load(ctx)
			file.set(append(bytes.Clone(old), fresh...)) // first distribute the key, then make it primary
			file.set(append(bytes.Clone(fresh), old...))
			done, err := nodes[round%2].RotateMaster(ctx, 0)
			if err != nil || !done.Complete {
				t.Errorf("rotation of the master key: %+v, %v", done, err)
			}
		}
	}
	last, err := nodes[0].Rotate(ctx, "acme")
	check(t, err)
	for w.count(t, "SELECT count(*) FROM events WHERE id = 'k1' AND upper(encode(data, 'hex')) LIKE '____01"+strings.ToUpper(last.Primary)+"%'") == 0 {
		<-progress // until the other node writes with the new key
	}
	cancel()
	wg.Wait()
	for _, s := range nodes {
		if st := s.Stats(); st != (sealed.Stats{}) {
			t.Errorf("failures were counted: %+v", st)
		}
	}
	t.Logf("%d events through rotations", appended.Load())
}

// I2: a master key rotation can stop at any point and be resumed. The old key can be removed afterwards.
func TestI2_MasterKeyIsRotatedInSteps(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		file := newKeysFile(t)
		s := w.openOver(t, w.inner(t), sealed.Config{Master: file.read(t), SingleNode: true})
		var all []*fixture
		for i := range 5 {
			all = append(all, writeFixture(t, s, fmt.Sprint("t", i), "k"))
		}
		check(t, s.Destroy(t.Context(), "t4"))
		all = all[:4]
		old, _ := file.load(t.Context())
		fresh, err := sealed.NewMasterKey()
		check(t, err)
		file.set(append(bytes.Clone(fresh), old...))
		steps := 0
		for complete := false; !complete; steps++ {
			done, err := s.RotateMaster(t.Context(), 1) // a nanosecond: at most one record
			check(t, err)
			if steps > 20 {
				t.Fatal("it does not end")
			}
			if complete = done.Complete; !complete && done.Wrapped == 0 {
				done, err = s.RotateMaster(t.Context(), 0)
				check(t, err)
				complete = done.Complete
			}
		}
		if done, err := s.RotateMaster(t.Context(), 0); err != nil || done.Wrapped != 0 || !done.Complete {
			t.Fatalf("a second rotation: %+v, %v", done, err)
		}
		list, err := s.List(t.Context(), "", 100)
		check(t, err)
		for _, k := range list {
			if k.Master != masterID(t, fresh) && !k.Destroyed {
				t.Errorf("%s is wrapped by %s", k.Tenant, k.Master)
			}
		}
		wantReadable(t, s, all...)
		check(t, s.Close())
		inner := w.inner(t)
		if _, err := sealed.Open(
			t.Context(),
			inner,
			sealed.Config{Master: fixed(t, old), SingleNode: true},
		); !errors.Is(
			err,
			sealed.ErrMasterKey,
		) {
			t.Fatalf("the old key alone: %v", err)
		}
		s = w.openOver(t, inner, sealed.Config{Master: fixed(t, fresh), SingleNode: true})
		wantReadable(t, s, all...)
	})
}

func fixed(t testing.TB, text sealed.Secret) *sealed.Master {
	t.Helper()
	m, err := sealed.FixedMaster(text)
	check(t, err)
	return m
}

func masterID(t testing.TB, text sealed.Secret) string { return fixed(t, text).IDs()[0] }

// I2: a node that lacks the new master key returns UNAVAILABLE rather than a corruption error, and recovers
// when it gets the key.
func TestI2_NodeWithoutTheNewMasterKeyWaitsForIt(t *testing.T) {
	w := newPostgresEnv(t)
	first, second := newKeysFile(t), &keysFile{}
	old, _ := first.load(t.Context())
	second.set(old)
	a := w.openOver(t, w.inner(t), sealed.Config{
		Master: first.read(t),
		Poll:   10 * time.Millisecond,
		Trust:  50 * time.Millisecond,
	})
	b := w.openOver(t, w.inner(t), sealed.Config{
		Master: second.read(t),
		Poll:   10 * time.Millisecond,
		Trust:  50 * time.Millisecond,
	})
	p := writeFixture(t, a, "acme", "handbook")
	wantReadable(t, b, p)
	fresh, err := sealed.NewMasterKey()
	check(t, err)
	first.set(append(bytes.Clone(fresh), old...))
	_, err = a.RotateMaster(t.Context(), 0)
	check(t, err)
	for {
		_, err := b.Events(t.Context(), p.f.Identity, 0, 10)
		if errors.Is(err, storeapi.ErrUnavailable) && errors.Is(err, sealed.ErrMasterKey) {
			break
		}
		check(t, err) // succeeds until b polls for changes
	}
	if b.Stats().Keys == 0 {
		t.Error("it was not counted")
	}
	second.set(append(bytes.Clone(fresh), old...))
	wantReadable(t, b, p)
}

// I2: once a tenant's keys are destroyed, no node can decrypt its data, even with cached keys or an open
// reader. A new tenant with the same name gets new keys.
func TestI2_DestroyedTenantIsUnreadableOnEveryNode(t *testing.T) {
	w := newPostgresEnv(t)
	cfg := sealed.Config{Poll: 20 * time.Millisecond, Trust: 200 * time.Millisecond}
	var notified [2]sync.Map
	node := func(i int) *sealed.Store {
		cfg := cfg
		cfg.OnKeysDestroyed = func(tenant string) { notified[i].Store(tenant, true) }
		return w.openOver(t, w.inner(t), cfg)
	}
	a, b := node(0), node(1)
	p, other := writeFixture(t, a, "acme", "handbook"), writeFixture(t, a, "other", "k")
	check(t, a.SaveSnapshot(t.Context(), p.f, storeapi.Snapshot{Seq: 2, State: []byte("gone"), Blank: true}))
	wantReadable(t, b, p, other)
	half, _, err := b.OpenBlob(t.Context(), "acme", p.blobs[2].ID)
	check(t, err)
	defer half.Close()
	_, err = half.Read(make([]byte, 10))
	check(t, err)

	check(t, a.Destroy(t.Context(), "acme"))
	for i, s := range []*sealed.Store{a, b} {
		for what, read := range p.reads(t.Context(), s) {
			err := read()
			if what == "snapshot" { // the blank snapshot uses the store keys
				check(t, err)
				continue
			}
			want := storeapi.ErrCorrupt
			if what == "response" || what == "vectors" { // looked up by keyed hash, so not found
				want = nil
			}
			if want != nil && !errors.Is(err, want) {
				t.Errorf("node %d: %s: %v", i, what, err)
			}
		}
		if _, ok := notified[i].Load("acme"); !ok {
			t.Errorf("node %d was not told", i)
		}
		if _, ok := notified[i].Load("other"); ok {
			t.Errorf("node %d was told of another tenant", i)
		}
	}
	if _, err := bytes.NewBuffer(nil).ReadFrom(half); !errors.Is(err, storeapi.ErrCorrupt) {
		t.Errorf("a blob that was being read: %v", err)
	}
	wantReadable(t, a, other)
	wantReadable(t, b, other)
	if b.Stats().Destroyed == 0 || b.Stats().Failures() > 0 {
		t.Errorf("counted %+v", b.Stats())
	}

	again := writeFixture(t, b, "acme", "new") // the name is used again
	wantReadable(t, a, again)
	if _, err := a.Events(t.Context(), p.f.Identity, 0, 10); !errors.Is(err, storeapi.ErrCorrupt) {
		t.Errorf("an event of the former tenant: %v", err)
	}
	check(t, a.Destroy(t.Context(), "never"))
	for _, name := range []string{"", storeapi.StoreKeys, storeapi.MasterKeys} {
		if a.Destroy(t.Context(), name) == nil {
			t.Errorf("destroyed %q", name)
		}
	}
}

// I2: after keys are destroyed, no file of the data folder contains their wrapped form.
func TestI2_DestroyedKeysLeaveNoTraceInTheDataFolder(t *testing.T) {
	w := newEmbeddedEnv(t)
	s := w.open(t)
	p := writeFixture(t, s, "acme", "handbook")
	_, err := s.Rotate(t.Context(), "acme")
	check(t, err)
	rec, err := s.Keys(t.Context(), "acme")
	check(t, err)
	if !bytes.Contains(w.dump(t), rec.Wrapped[:32]) {
		t.Fatal("the wrapped keys are not in the folder: the test shows nothing")
	}
	check(t, s.Destroy(t.Context(), "acme"))
	if bytes.Contains(w.dump(t), rec.Wrapped[:32]) {
		t.Error("the wrapped keys are still there")
	}
	if _, err := s.Events(t.Context(), p.f.Identity, 0, 10); !errors.Is(err, storeapi.ErrCorrupt) {
		t.Errorf("events of a destroyed tenant: %v", err)
	}
	if o, err := s.Owner(t.Context(), p.f.Identity); err != nil || !bytes.Equal(o.Hash, p.secrets["link"]) {
		t.Errorf("the owner row of a destroyed tenant: %+v, %v", o, err)
	}
}

// fakeKMS wraps by XOR with a constant.
type fakeKMS struct{}

func (fakeKMS) Wrap(_ context.Context, plain sealed.Secret, bind []byte) ([]byte, error) {
	return append([]byte("wrapped:"+string(bind)+":"), flip(plain)...), nil
}

func (fakeKMS) Unwrap(_ context.Context, wrapped, bind []byte) (sealed.Secret, error) {
	b, ok := bytes.CutPrefix(wrapped, []byte("wrapped:"+string(bind)+":"))
	if !ok {
		return nil, errors.New("not mine")
	}
	return flip(b), nil
}

func flip(b []byte) []byte {
	out := bytes.Clone(b)
	for i := range out {
		out[i] ^= 0x5a
	}
	return out
}

// I2: with a KMS, the wrapped master key is in the store. A rotation creates a new one, which other nodes load
// on demand.
func TestI2_KeyServiceWrapsTheMasterKey(t *testing.T) {
	w := newPostgresEnv(t)
	open := func() *sealed.Store {
		inner := w.inner(t)
		m, err := sealed.KMSMaster(t.Context(), inner, fakeKMS{}, "test-kms://key")
		check(t, err)
		return w.openOver(t, inner, sealed.Config{Master: m, Poll: 10 * time.Millisecond, Trust: 50 * time.Millisecond})
	}
	a, b := open(), open()
	p := writeFixture(t, a, "acme", "handbook")
	wantReadable(t, b, p)
	first, err := a.RotateMaster(t.Context(), 0)
	check(t, err)
	second, err := b.RotateMaster(t.Context(), 0)
	check(t, err)
	if first.Master == second.Master || !first.Complete || first.Wrapped != 2 || second.Wrapped != 2 {
		t.Fatalf("rotated to %+v and %+v", first, second)
	}
	wantReadable(t, a, p)
	wantReadable(t, open(), p)
	list, err := a.List(t.Context(), "", 1)
	if err != nil || len(list) != 1 || list[0].Tenant != storeapi.StoreKeys {
		t.Fatalf("listed %+v, %v", list, err)
	}
}

// brokenKeys is a store that fails every change of keys.
type brokenKeys struct{ sealed.Inner }

// PutKeys implements storeapi.KeyStore.
func (brokenKeys) PutKeys(context.Context, storeapi.KeyRecord) error { return storeapi.ErrUnavailable }

// DestroyKeys implements storeapi.KeyStore.
func (brokenKeys) DestroyKeys(context.Context, string) error { return storeapi.ErrUnavailable }

// F4: failures to rotate keys, destroy keys and create secrets are counted.
func TestF4_FailuresOfRotationsAreCounted(t *testing.T) {
	w := newEmbeddedEnv(t)
	file := newKeysFile(t)
	old, _ := file.load(t.Context())
	s := w.openOver(t, w.inner(t), sealed.Config{Master: fixed(t, old), SingleNode: true})
	writeFixture(t, s, "acme", "k")
	check(t, s.Close())
	s = w.openOver(t, brokenKeys{w.inner(t)}, sealed.Config{Master: file.read(t), SingleNode: true})
	fresh, err := sealed.NewMasterKey()
	check(t, err)
	fails := map[string]func() error{
		"rotation":    func() error { _, err := s.Rotate(t.Context(), "acme"); return err },
		"destruction": func() error { return s.Destroy(t.Context(), "acme") },
		"rotation of the master key": func() error {
			file.set(append(bytes.Clone(fresh), old...))
			_, err := s.RotateMaster(t.Context(), 0)
			return err
		},
		"a master key that is none": func() error {
			file.set(sealed.Secret("nonsense"))
			_, err := s.RotateMaster(t.Context(), 0)
			return err
		},
		"a secret": func() error {
			_, err := s.Secret(t.Context(), "new", constantSecret("made"))
			return err
		},
	}
	for what, do := range fails {
		before := s.Stats().Keys
		if err := do(); !errors.Is(err, storeapi.ErrUnavailable) && !errors.Is(err, sealed.ErrMasterKey) {
			t.Errorf("%s: %v", what, err)
		}
		if n := s.Stats().Keys - before; n != 1 {
			t.Errorf("%s: %d failures were counted", what, n)
		}
	}
}
