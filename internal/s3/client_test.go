package s3_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"granary.dev/granary/internal/connector/connectortest"
	"granary.dev/granary/internal/s3"
	"granary.dev/granary/internal/s3/s3test"
)

func check(t *testing.T, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func roundTrip(t *testing.T, c *s3.Client) {
	t.Helper()
	ctx := t.Context()
	for _, size := range []int{1, 1 << 20, 2<<20 + 1} {
		key, want := fmt.Sprint("a b+ü/", size), make([]byte, size)
		rand.NewChaCha8([32]byte{}).Read(want)
		w, err := c.NewWriter(ctx, key)
		check(t, err)
		_, err = w.Write(want)
		check(t, err, w.Commit(ctx), w.Abort())
		body, _, err := c.Get(ctx, key)
		check(t, err)
		got, err := io.ReadAll(body)
		if check(t, err, body.Close()); !bytes.Equal(got, want) {
			t.Errorf("%d bytes came back as %d others", size, len(got))
		}
		if keys := s3test.Keys(t, c, "a b+ü/"); !slices.Equal(keys, []string{key}) {
			t.Errorf("listed %q, want %q", keys, key)
		}
		check(t, c.Delete(ctx, key), c.Delete(ctx, key))
		if _, _, err := c.Get(ctx, key); !s3.IsNotFound(err) {
			t.Errorf("a deleted object: %v", err)
		}
	}
	w, err := c.NewWriter(ctx, "unfinished/object")
	check(t, err)
	_, err = w.Write(make([]byte, 1<<20+1))
	before, err1 := c.Uploads(ctx, "unfinished/")
	check(t, err, err1, w.Abort())
	after, err := c.Uploads(ctx, "unfinished/")
	retention, err1 := c.Retention(ctx)
	if check(t, err, err1); len(before) != 1 || len(after) != 0 || retention != (s3.Retention{}) {
		t.Errorf("uploads %v, after the abort %v; retention %+v", before, after, retention)
	}
}

// rclone checks signatures.
func TestO3_ClientWorksWithRclone(t *testing.T) {
	dir := t.TempDir()
	check(t, os.Mkdir(filepath.Join(dir, s3test.Bucket), 0o700))
	address, _ := connectortest.Rclone(t, "s3", dir, "--auth-key", "test-key,secret")
	roundTrip(t, s3test.Client(t, address, "some/prefix"))
}

func TestO3_ClientRetriesAFailedPart(t *testing.T) {
	server := s3test.Start(t)
	var failed atomic.Bool
	server.SetHook(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.URL.Query().Get("partNumber") == "2" && !failed.Swap(true) {
			s3test.Fail(http.StatusServiceUnavailable, "SlowDown")(w, r, next)
			return
		}
		next.ServeHTTP(w, r)
	})
	if roundTrip(t, s3test.Client(t, server.URL, "")); !failed.Load() {
		t.Error("no upload had a second part")
	}
}

func TestO3_ClientFollowsPagesAndDistrustsOtherAnswers(t *testing.T) {
	server, ctx := s3test.Start(t), t.Context()
	c := s3test.Client(t, server.URL, "p")
	server.SetHook(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		r.URL.RawQuery += "&max-keys=1"
		next.ServeHTTP(w, r)
	})
	check(t, c.Put(ctx, "a", []byte("a")), c.Put(ctx, "b", []byte("b")), c.Put(ctx, "c", []byte("c")))
	if keys := s3test.Keys(t, c, ""); !slices.Equal(keys, []string{"a", "b", "c"}) {
		t.Errorf("listed %q", keys)
	}
	for name, body := range map[string]string{
		"a web page":          "<html></html>",
		"an error in a 200":   "<Error><Code>InternalError</Code></Error>",
		"a page that repeats": "<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken></ListBucketResult>",
	} {
		server.SetHook(func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { io.WriteString(w, body) })
		if err := c.List(ctx, "", func([]s3.Object) error { return nil }); err == nil {
			t.Errorf("%s passed for a listing", name)
		}
	}
	server.SetHook(func(w http.ResponseWriter, r *http.Request, _ http.Handler) { http.NotFound(w, r) })
	if err := c.Delete(ctx, "a"); err == nil {
		t.Error("a proxy's 404 passed for a deletion")
	}
}
