//go:build unix

package bucket_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"go.uber.org/goleak"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/s3"
	"granary.dev/granary/internal/s3/s3test"
	"granary.dev/granary/internal/testkit/testsize"
	"granary.dev/granary/storage/bucket"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/embeddedtest"
	"granary.dev/granary/storage/pgtest"
	"granary.dev/granary/storage/postgres"
	"granary.dev/granary/storage/sealed"
)

var pg = pgtest.New(pgtest.Options{Migrate: func(ctx context.Context, url string) error {
	s, err := postgres.Open(ctx, postgres.Config{URL: postgres.Secret(url)})
	if err != nil {
		return err
	}
	return s.Close()
}})

func TestMain(m *testing.M) {
	code := m.Run()
	if err := errors.Join(pg.Close(), goleak.Find()); err != nil {
		slog.Error("after the tests", "err", err)
		code = max(code, 1)
	}
	os.Exit(code)
}

const (
	minBytes = 4096
	large    = 70_000 // stored as a file by the embedded store, and encrypted in two frames
)

// testEnv is an encrypted store with a bucket and one knowledge base.
type testEnv struct {
	*testing.T
	inner   bucket.Inner
	server  *s3test.Server
	client  *s3.Client
	master  *sealed.Master
	bucket  *bucket.Store
	store   *sealed.Store
	uploads bool
	fence   storeapi.Fence
	head    int64
}

var kinds = []string{"embedded", "postgres"}

func onEachStore(t *testing.T, test func(w *testEnv)) {
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			if kind == "postgres" {
				testsize.Long(t)
			}
			w := newTestEnv(t, kind)
			var err error
			w.fence, _, err = w.store.Acquire(
				t.Context(),
				storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "kb"},
				storeapi.Claim{Node: "n"},
			)
			w.must(err)
			test(w)
		})
	}
}

func newTestEnv(t *testing.T, kind string) *testEnv {
	w := &testEnv{T: t, server: s3test.Start(t), uploads: true}
	w.client = s3test.Client(t, w.server.URL, "prefix")
	key, err := sealed.NewMasterKey()
	w.must(err)
	w.master, err = sealed.FixedMaster(key)
	if w.must(err); kind == "postgres" {
		w.inner, err = postgres.Open(t.Context(), postgres.Config{URL: postgres.Secret(pg.Database(t))})
	} else {
		w.inner, err = embedded.Open(t.Context(), embedded.Config{Dir: embeddedtest.Folder(t)})
	}
	w.must(err)
	w.open("original", w.client)
	return w
}

// open opens the database as the cluster clusterID, with the bucket of client.
func (w *testEnv) open(clusterID string, client *s3.Client) {
	w.bucket = bucket.New(w.inner, bucket.Config{
		Client:      client,
		MinBytes:    minBytes,
		KeepDeleted: time.Hour,
		Uploads:     func() bool { return w.uploads },
	})
	w.bucket.Start(clusterID)
	store, err := sealed.Open(w.Context(), w.bucket, sealed.Config{
		Master:     w.master,
		SingleNode: true,
		Settle:     time.Nanosecond,
	})
	w.must(err)
	w.store = store
	w.Cleanup(func() { w.must(store.Close()) })
}

func (w *testEnv) must(errs ...error) {
	w.Helper()
	if err := errors.Join(errs...); err != nil {
		w.Fatal(err)
	}
}

func (w *testEnv) expectError(what string, err, want error) {
	w.Helper()
	if !errors.Is(err, want) {
		w.Fatalf("%s: got %v, want %v", what, err, want)
	}
}

func noise(size int) []byte {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func (w *testEnv) tryPut(size int) (string, error) {
	b, err := w.store.CreateBlob(w.Context(), "acme")
	w.must(err)
	defer b.Abort()
	if _, err := b.Write(noise(size)); err != nil {
		return "", err
	}
	info, err := b.Commit(w.Context())
	return info.ID, err
}

// put stores a blob that the knowledge base claims.
func (w *testEnv) put(size int) string {
	w.Helper()
	id, err := w.tryPut(size)
	w.must(err)
	w.head++
	w.must(w.store.Append(w.Context(), w.fence, storeapi.Batch{Head: w.head - 1, ClaimBlobs: []string{id},
		Events: []storeapi.Event{{Seq: w.head, Time: time.Now(), Type: "added", Data: []byte("{}")}}}))
	return id
}

func (w *testEnv) openBlob(id string) io.Reader {
	w.Helper()
	r, _, err := w.store.OpenBlob(w.Context(), "acme", id)
	w.must(err)
	w.Cleanup(func() { r.Close() })
	return r
}

func (w *testEnv) expectBytes(r io.Reader, size int) {
	w.Helper()
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, noise(size)) {
		w.Fatalf("read %d bytes instead of the %d stored: %v", len(got), size, err)
	}
}

// expectObjects checks the number of objects in the bucket itself, and returns their keys.
func (w *testEnv) expectObjects(n int) []string {
	w.Helper()
	keys := slices.DeleteFunc(s3test.Keys(w, w.client, ""), func(key string) bool {
		return uuid.Validate(path.Base(key)) != nil
	})
	if len(keys) != n {
		w.Fatalf("the bucket has the objects %q, want %d", keys, n)
	}
	return keys
}

func (w *testEnv) sweep(immediately bool) (last bucket.SweepProgress) {
	w.Helper()
	w.must(w.bucket.Sweep(w.Context(), immediately, func(p bucket.SweepProgress) { last = p }))
	return last
}

func (w *testEnv) move(toBucket bool) (last bucket.MoveProgress) {
	w.Helper()
	w.must(w.bucket.Move(w.Context(), toBucket, func(p bucket.MoveProgress) { last = p }))
	return last
}

func (w *testEnv) delete(id string) { w.must(w.store.DeleteBlob(w.Context(), "acme", id)) }

func (w *testEnv) purge() error { return w.store.PurgeDeleted(w.Context(), w.fence.Identity) }
