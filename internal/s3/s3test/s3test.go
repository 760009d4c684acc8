// Package s3test runs gofakes3 in the test's process, with a hook for faults. It checks no signatures.
package s3test

import (
	"context"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/s3"
)

// Bucket is the name of the server's bucket.
const Bucket = "granary"

// Hook may answer a request instead of the server, to which it passes all others.
type Hook func(w http.ResponseWriter, r *http.Request, server http.Handler)

// Server is an S3 server on loopback.
type Server struct {
	URL  string
	hook atomic.Pointer[Hook]
}

// Start runs a server with an empty bucket until the test ends.
func Start(t testing.TB) *Server {
	t.Helper()
	store, s := s3mem.New(), &Server{}
	if err := store.CreateBucket(Bucket); err != nil {
		t.Fatal(err)
	}
	handler := gofakes3.New(store, gofakes3.WithTimeSkewLimit(0)).Server()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if hook := s.hook.Load(); hook != nil && *hook != nil {
			(*hook)(w, r, handler)
		} else {
			handler.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	s.URL = server.URL
	return s
}

// SetHook replaces the hook. nil removes it.
func (s *Server) SetHook(h Hook) { s.hook.Store(&h) }

// Fail answers every request with an S3 error.
func Fail(status int, code string) Hook {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.WriteHeader(status)
		_, _ = w.Write([]byte("<Error><Code>" + code + "</Code></Error>"))
	}
}

// BreakDownload serves a GET request, but closes the connection after at most n bytes of the body.
func BreakDownload(w http.ResponseWriter, r *http.Request, server http.Handler, n int) {
	whole := httptest.NewRecorder()
	server.ServeHTTP(whole, r)

	maps.Copy(w.Header(), whole.Header())
	w.Header().Set("Content-Length", strconv.Itoa(whole.Body.Len()))
	w.WriteHeader(whole.Code)
	_, _ = w.Write(whole.Body.Next(n))
}

// Client returns a client for a folder of [Bucket] at an endpoint, with the access key "test-key" and the
// secret "secret". Its parts have 1 MiB, and its circuit breaker never opens.
func Client(t testing.TB, endpoint, prefix string) *s3.Client {
	t.Helper()
	return ClientWithPartSize(t, endpoint, prefix, 1<<20)
}

// ClientWithPartSize is like [Client], with another size of parts.
func ClientWithPartSize(t testing.TB, endpoint, prefix string, partSize int64) *s3.Client {
	t.Helper()
	breakers := breaker.New(breaker.Config{Settings: map[string]breaker.Settings{breaker.Bucket: {Failures: 1 << 20}}})
	c, err := s3.New(s3.Config{
		Endpoint:    endpoint,
		Bucket:      Bucket,
		Prefix:      prefix,
		PartSize:    partSize,
		Breaker:     breakers.For(breaker.Bucket, "test"),
		Credentials: s3.FixedKey("test-key", "secret"),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		breakers.Close()
		c.Close()
	})
	return c
}

// Keys lists the keys that start with prefix, sorted.
func Keys(t testing.TB, c *s3.Client, prefix string) (keys []string) {
	t.Helper()
	err := c.List(context.Background(), prefix, func(page []s3.Object) error {
		for _, o := range page {
			keys = append(keys, o.Key)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(keys)
	return keys
}
