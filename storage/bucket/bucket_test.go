//go:build unix

package bucket_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/s3/s3test"
	"granary.dev/granary/internal/testkit/testsize"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/bucket"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/storagetest"
)

func TestConformance_O3(t *testing.T) {
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			if kind == "postgres" {
				testsize.Long(t)
			}
			storagetest.RunBlobs(t, func(t *testing.T) storagetest.Stores {
				w := newTestEnv(t, kind)
				return storagetest.Stores{Journal: w.store, Blobs: w.store}
			})
		})
	}
}

func TestO3_OnlyErasureOrTimeRemovesAnObject(t *testing.T) {
	onEachStore(t, func(w *testEnv) {
		small, first, second := w.put(minBytes/2), w.put(large), w.put(large)
		body, _, err := w.client.Get(w.Context(), w.expectObjects(2)[0])
		w.must(err)
		if stored, err := io.ReadAll(body); errors.Join(err, body.Close()) != nil || bytes.Contains(stored, noise(32)) {
			w.Fatalf("an object is plaintext, or cannot be read: %v", err)
		}
		w.delete(first)
		w.sweep(false)
		w.must(w.store.PurgeDeleted(w.Context(), storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "another"}))
		w.expectObjects(2)

		w.server.SetHook(s3test.Fail(http.StatusForbidden, "AccessDenied"))
		w.expectError("an erasure during an outage", w.purge(), storeapi.ErrBucketUnavailable)
		_, err = w.tryPut(large)
		w.expectError("an upload during an outage", err, storeapi.ErrBucketUnavailable)
		_, _, err = w.store.OpenBlob(w.Context(), "acme", second)
		w.expectError("a read during an outage", err, storeapi.ErrBucketUnavailable)
		w.expectBytes(w.openBlob(small), minBytes/2)
		w.put(minBytes / 2)

		w.server.SetHook(nil)
		w.must(w.purge())
		w.expectObjects(1)
		w.expectBytes(w.openBlob(second), large)
	})
}

func TestO3_PartsOfUploadsExpireBeforeReplacedFiles(t *testing.T) {
	onEachStore(t, func(w *testEnv) {
		part, err := w.tryPut(large)
		w.must(err)
		w.delete(part)
		w.delete(w.put(large))
		_, err = w.inner.RecordOrphans(w.Context(), "original", []string{uuid.NewString()})
		list, err1 := w.inner.ExpiredObjects(w.Context(), "original", 24*time.Hour, 0, 10)
		if w.must(err, err1); len(list) != 1 || list[0].Blob != part {
			w.Errorf("expired: %+v, want only blob %s", list, part)
		}
	})
}

// crashingStore is a store that fails to record the outcome of an upload, as if the node had crashed.
type crashingStore struct{ bucket.Inner }

func (crashingStore) CommitObject(context.Context, storeapi.Object, int64, []byte, []byte) error {
	return storeapi.ErrInDoubt
}
func (crashingStore) AbandonObject(context.Context, storeapi.Object) error {
	return storeapi.ErrUnavailable
}

func TestO3_SweepRemovesOrphansAndUnfinishedUploads(t *testing.T) {
	onEachStore(t, func(w *testEnv) {
		kept, healthy, ctx := w.put(large), w.inner, w.Context()
		w.inner = crashingStore{healthy}
		w.open("original", w.client)
		_, err := w.tryPut(large)
		w.expectError("a commit that never happens", err, storeapi.ErrInDoubt)
		w.inner = healthy
		w.open("original", w.client)
		w.must(w.client.Put(ctx, "sources/original/"+uuid.NewString(), []byte("its record was lost in a failover")))
		w.must(w.client.Put(ctx, "sources/another-cluster/"+uuid.NewString(), []byte("not ours")))
		slow, err := w.store.CreateBlob(ctx, "acme")
		w.must(err)
		defer slow.Abort()
		_, err = slow.Write(noise(1<<20 + 200_000))
		w.must(err)

		if p := w.sweep(false); p != (bucket.SweepProgress{Listed: 3, Orphans: 1}) {
			w.Errorf("a sweep that waits: %+v", p)
		}
		w.expectObjects(4)
		if p := w.sweep(true); p.Aborted != 1 {
			w.Errorf("an immediate sweep: %+v", p)
		}
		_, err = slow.Commit(ctx)
		w.expectError("the commit of a swept upload", err, storeapi.ErrUnavailable)
		w.expectObjects(2)
		uploads, err := w.client.Uploads(ctx, "")
		counts, err1 := w.bucket.Count(ctx)
		if w.must(err, err1); len(uploads) > 0 || counts.Live != 1 || counts.Deleted+counts.Uploading != 0 {
			w.Errorf("after the sweep: uploads %v, records %+v", uploads, counts)
		}
		w.expectBytes(w.openBlob(kept), large)
	})
}

func TestO3_UploadThatASweepOvertakesFails(t *testing.T) {
	onEachStore(t, func(w *testEnv) {
		b, err := w.store.CreateBlob(w.Context(), "acme")
		w.must(err)
		_, err = b.Write(noise(3 * large))
		w.must(err)
		w.sweep(true)
		_, err = b.Commit(w.Context())
		w.expectError("the commit", err, storeapi.ErrUnavailable)
		w.expectObjects(0)
	})
}

func TestO3_MoveAndReencryptionKeepOpenReadersWorking(t *testing.T) {
	const parts = backup.BlobPartSize + large
	onEachStore(t, func(w *testEnv) {
		w.uploads = false
		id, small := w.put(parts), w.put(100)
		fromDatabase := w.openBlob(id)
		if p, again := w.move(true), w.move(true); p.Moved != 1 || p.Total != 1 || p.MovedBytes < parts ||
			again.Total != 0 {
			w.Errorf("to the bucket: %+v, and again: %+v", p, again)
		}
		w.expectBytes(fromDatabase, parts)
		before := w.expectObjects(1)

		_, err := w.store.Rotate(w.Context(), "acme")
		w.must(err)
		for complete := false; !complete; { // until a pass begins in a later millisecond
			pass, err := w.store.Reencrypt(w.Context(), "acme", "", 0)
			if complete = pass.Complete; err != nil || pass.Broken > 0 {
				w.Fatalf("re-encryption: %+v, %v", pass, err)
			}
		}
		if w.sweep(true); w.expectObjects(1)[0] == before[0] {
			w.Error("the re-encrypted blob has its old object")
		}

		fromBucket := w.openBlob(id)
		if p := w.move(false); p.Moved != 1 {
			w.Errorf("to the database: %+v", p)
		}
		w.expectBytes(fromBucket, parts)
		w.open("original", nil)
		w.expectBytes(w.openBlob(id), parts)
		w.expectBytes(w.openBlob(small), 100)
		w.delete(id)
		w.expectError("an erasure without the bucket that has a copy", w.purge(), storeapi.ErrBucketUnavailable)
		w.open("original", w.client)
		w.must(w.purge())
		w.expectObjects(0)
	})
}

func TestO3_BlobThatIsErasedDuringItsMoveLeavesNothing(t *testing.T) {
	onEachStore(t, func(w *testEnv) {
		w.uploads = false
		id := w.put(large)
		w.server.SetHook(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
			if r.Method == http.MethodPut && r.ContentLength > large {
				if err := errors.Join(w.store.DeleteBlob(r.Context(), "acme", id), w.purge()); err != nil {
					w.Error(err)
				}
			}
			next.ServeHTTP(out, r)
		})
		if p := w.move(true); p.Checked != 1 || p.Moved != 0 {
			w.Errorf("the move: %+v", p)
		}
		w.expectObjects(0)
	})
}

func TestO3_CopyDeletesTheOriginalsObjectsOnlyAfterAdoption(t *testing.T) {
	onEachStore(t, func(w *testEnv) {
		inherited := w.put(large)
		w.must(
			w.client.Put(w.Context(), "sources/original/"+uuid.NewString(), []byte("uploaded after the copy was made")),
		)
		w.open("copy", w.client)
		w.expectBytes(w.openBlob(inherited), large)
		w.delete(w.put(large))
		w.must(w.purge())
		w.delete(inherited)
		w.expectError("the erasure of an inherited object", w.purge(), storeapi.ErrUnavailable)
		w.sweep(true)
		w.expectObjects(2)
		warnings, err := w.bucket.Check(w.Context())
		if w.must(err); len(warnings) != 1 || !strings.Contains(warnings[0], "bucket adopt") {
			w.Errorf("warnings: %q", warnings)
		}
		if n, err := w.bucket.Adopt(w.Context()); n != 1 || err != nil {
			w.Fatalf("adopted %d: %v", n, err)
		}
		w.must(w.purge())
		w.sweep(true)
		w.expectObjects(0)
	})
}

func TestO1_BackupHasTheObjectsAndDelaysTheirErasure(t *testing.T) {
	const parts = backup.BlobPartSize + large
	onEachStore(t, func(w *testEnv) {
		id, ctx := w.put(parts), w.Context()
		var file bytes.Buffer
		out, err := backup.NewWriter(&file, backup.Header{})
		w.must(err)
		out.OpenPointer = func(part []byte) (io.ReadCloser, error) {
			w.delete(id)
			w.expectError("an erasure during the backup", w.purge(), storeapi.ErrBackupRunning)
			return w.bucket.OpenPointer(ctx, part)
		}
		source := w.inner.(interface {
			Backup(context.Context, *backup.Writer) error
		})
		w.must(source.Backup(ctx, out), out.Close(nil), w.purge())
		w.expectObjects(0)

		in, err := backup.NewReader(bytes.NewReader(file.Bytes()))
		for w.must(err); in.NextTable(); {
			if in.Table().Name == "blobs" && in.Next() && in.Int("parts") != 2 {
				w.Errorf("the blob has %d parts", in.Int("parts"))
			}
		}
		if _, isEmbedded := w.inner.(*embedded.Store); isEmbedded {
			return // a restore is the same for both
		}
		dir := filepath.Join(w.TempDir(), "restored")
		in, err = backup.NewReader(&file)
		w.must(err, embedded.Restore(ctx, dir, in, storeapi.Revival{}))
		w.inner, err = embedded.Open(ctx, embedded.Config{Dir: dir})
		w.must(err)
		w.open("restored", nil)
		w.expectBytes(w.openBlob(id), parts)
	})
}

func TestO3_WrongBucketLostObjectAndBrokenConnectionAreDistinguished(t *testing.T) {
	w := newTestEnv(t, "embedded")
	id, err := w.tryPut(large)
	w.must(err)
	var cut atomic.Bool
	w.server.SetHook(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
		if cut.Swap(true) {
			next.ServeHTTP(out, r)
			return
		}
		s3test.BreakDownload(out, r, next, large/2)
	})
	w.expectBytes(w.openBlob(id), large)

	w.open("original", s3test.Client(t, w.server.URL, "mistyped"))
	_, _, err = w.store.OpenBlob(t.Context(), "acme", id)
	w.expectError("a read from the wrong bucket", err, bucket.ErrWrongBucket)
	if _, err := w.bucket.Check(t.Context()); !bucket.IsMisconfigured(err) {
		t.Errorf("the check of the wrong bucket: %v", err)
	}

	w.open("original", w.client)
	w.must(w.client.Delete(t.Context(), w.expectObjects(1)[0]))
	_, _, err = w.store.OpenBlob(t.Context(), "acme", id)
	w.expectError("a read of a lost object", err, storeapi.ErrCorrupt)
	if p := w.move(false); p.Damaged != 1 {
		t.Errorf("the move of a lost object: %+v", p)
	}
	out, err := backup.NewWriter(io.Discard, backup.Header{})
	w.must(err)
	out.OpenPointer = func(part []byte) (io.ReadCloser, error) { return w.bucket.OpenPointer(t.Context(), part) }
	if w.must(w.inner.(*embedded.Store).Backup(t.Context(), out)); w.bucket.Stats().LostObjects != 3 {
		t.Errorf("a read, a move and a backup of a lost object: %+v", w.bucket.Stats())
	}

	w.server.SetHook(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
		out.Header().Set("X-GUploader-UploadID", "from Google Cloud Storage")
		switch query := r.URL.Query(); {
		case query.Has("versioning"):
			io.WriteString(out, "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
		case query.Has("object-lock"):
			io.WriteString(
				out,
				"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>",
			)
		default:
			next.ServeHTTP(out, r)
		}
	})
	warnings, err := w.bucket.Check(t.Context())
	w.must(err)
	if len(warnings) != 3 || !strings.Contains(warnings[0], "versioning") ||
		!strings.Contains(warnings[1], "object lock") || !strings.Contains(warnings[2], "soft delete") {
		t.Errorf("warnings: %q", warnings)
	}
}

// Cloudflare R2 allows one write a second to a key.
func TestO3_ChecksNeverWriteTheSameKeyTwice(t *testing.T) {
	w := newTestEnv(t, "embedded")
	var written sync.Map
	w.server.SetHook(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodPut {
			if _, repeated := written.LoadOrStore(r.URL.Path, true); repeated {
				s3test.Fail(http.StatusTooManyRequests, "TooManyRequests")(out, r, next)
				return
			}
		}
		next.ServeHTTP(out, r)
	})

	for range 3 {
		_, err := w.bucket.Check(t.Context())
		w.must(err)
	}
	if keys := s3test.Keys(t, w.client, "sources/original/check/"); len(keys) > 0 {
		t.Errorf("the checks left %q", keys)
	}
}

func TestO1_BackupReadsASourceFileThroughFaultsOfTheBucket(t *testing.T) {
	w := newTestEnv(t, "embedded")
	_, err := w.tryPut(large)
	w.must(err)
	body, _, err := w.client.Get(t.Context(), w.expectObjects(1)[0])
	w.must(err)
	want, err := io.ReadAll(body)
	w.must(err, body.Close())

	// These are more failures and breaks than other reads survive.
	var requests atomic.Int32
	w.server.SetHook(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
		if requests.Add(1) <= 3 {
			s3test.Fail(http.StatusServiceUnavailable, "SlowDown")(out, r, next)
		} else {
			s3test.BreakDownload(out, r, next, large/8)
		}
	})

	var file bytes.Buffer
	out, err := backup.NewWriter(&file, backup.Header{})
	w.must(err)
	out.OpenPointer = func(part []byte) (io.ReadCloser, error) { return w.bucket.OpenPointer(t.Context(), part) }
	w.must(w.inner.(*embedded.Store).Backup(t.Context(), out), out.Close(nil))
	if !bytes.Contains(file.Bytes(), want) {
		t.Error("the backup lacks the object's bytes")
	}
}
