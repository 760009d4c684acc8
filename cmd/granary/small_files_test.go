//go:build unix

package main

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
)

// P18: a folder of small files takes few API calls, and gives the output of single uploads. A server without
// BatchUploadDocuments, as of an earlier release, gets those.
func TestSmallFilesAreUploadedInBatchesWithTheSameOutput_P18(t *testing.T) {
	const files = 20
	data, folder := t.TempDir(), t.TempDir()
	s := serve(t, currentVersion, filepath.Join(data, "dev-key"), "--dev", "--data", data, "--tier", "unlimited")
	write := func(n int, text string) {
		check(t, os.WriteFile(filepath.Join(folder, fmt.Sprintf("%02d.md", n)), []byte(text), 0o600))
	}
	for n := range files {
		write(n, fmt.Sprint("Note ", n))
	}

	batched, single := newUploadRoute(t, s, "batched", true), newUploadRoute(t, s, "single", false)
	compare := func(wantCode int, want string, flags ...string) {
		t.Helper()
		got, code := batched.add(folder, flags)
		old, oldCode := single.add(folder, flags)
		if got != old || code != oldCode {
			t.Errorf("%v: exit code %d and\n%s\nwith single uploads %d and\n%s", flags, code, got, oldCode, old)
		}
		if code != wantCode || !strings.Contains(got, want) {
			t.Errorf("%v: exit code %d and\n%s\nwant %d and %q", flags, code, got, wantCode, want)
		}
		if n := batched.calls.Swap(0); n > files/2 {
			t.Errorf("%v: %d API calls", flags, n)
		}
	}

	compare(0, "20 added")
	compare(0, "20 unchanged")
	compare(0, "20 updated", "--meta", "team=ops")
	write(3, "Changed")
	compare(0, "1 new versions, 19 unchanged", "--meta", "team=ops")
	compare(1, "DOCUMENT_DUPLICATE", "--on-duplicate", "fail")
	compare(1, "REQUEST_INVALID", "--on-duplicate", "new-version", "--meta", "long="+strings.Repeat("x", 2000))
	compare(0, "20 new versions", "--on-duplicate", "new-version")

	// The folder is renamed twice: once as it is, and once with an edited file and other metadata.
	rename := func() {
		renamed := filepath.Join(t.TempDir(), "renamed")
		check(t, os.Rename(folder, renamed))
		folder = renamed
	}
	rename()
	compare(0, "20 moved")
	rename()
	write(4, "Changed too")
	compare(0, "1 new versions, 0 unchanged, 0 failed, 19 moved", "--meta", "team=sales")
	compare(0, "20 unchanged", "--meta", "team=sales")
}

// P18: neither waiting for many archives nor a full storage quota costs an API call for each file.
func TestArchivesAndAFullQuotaTakeFewCalls_P18(t *testing.T) {
	const files = 40
	data, archives, notes := t.TempDir(), t.TempDir(), t.TempDir()
	s := serve(t, currentVersion, filepath.Join(data, "dev-key"), "--dev", "--data", data, "--tier", "unlimited")
	for n := range files {
		var packed bytes.Buffer
		archive := zip.NewWriter(&packed)
		member, err := archive.Create("note.md")
		check(t, err)
		_, err = fmt.Fprint(member, "Note ", n)
		check(t, errors.Join(err, archive.Close()))
		check(t, os.WriteFile(filepath.Join(archives, fmt.Sprint(n, ".zip")), packed.Bytes(), 0o600))

		note := fmt.Sprintf("%1000d", n)
		check(t, os.WriteFile(filepath.Join(notes, fmt.Sprint(n, ".md")), []byte(note), 0o600))
	}

	// Another knowledge base takes most of the quota, so the second one learns of it only from the tenant.
	first, second := newUploadRoute(t, s, "first", true), newUploadRoute(t, s, "second", true)
	got, code := first.add(archives, []string{"--wait"})
	if code != 0 || !strings.Contains(got, "80 processed") || first.calls.Load() > files/3 {
		t.Errorf("%d API calls, exit code %d and\n%s", first.calls.Load(), code, got)
	}

	s.run(asOperator, "tenant", "update", "dev", "--limit", "storage_bytes=10000")
	got, code = second.add(notes, nil)
	if code != 1 || !strings.Contains(got, "STORAGE_LIMIT") || second.calls.Load() > files/2 {
		t.Errorf("%d API calls, exit code %d and\n%s", second.calls.Load(), code, got)
	}
}

// uploadRoute is a knowledge base behind a proxy that counts calls.
type uploadRoute struct {
	server  *server
	kb, url string
	calls   atomic.Int64
}

func newUploadRoute(t *testing.T, s *server, kb string, hasBatches bool) *uploadRoute {
	target, err := url.Parse(s.url)
	check(t, err)
	r, transport := &uploadRoute{server: s, kb: kb}, &http.Transport{}
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.Transport = transport

	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		r.calls.Add(1)
		if !hasBatches && strings.Contains(request.URL.Path, "/BatchUp") { // uploads and updates
			http.NotFound(w, request)
			return
		}
		forward.ServeHTTP(w, request)
	}))
	t.Cleanup(transport.CloseIdleConnections)
	t.Cleanup(proxy.Close)

	r.url = proxy.URL
	s.run("dev", "kb", "create", kb)
	return r
}

// documentState matches the column of doc add that depends on how far processing has come.
var documentState = regexp.MustCompile(`(  v\d+  )[A-Z_]+`)

// add runs doc add, and returns its lines in sorted order, without what differs between knowledge bases.
func (r *uploadRoute) add(folder string, flags []string) (output string, code int) {
	args := append([]string{"doc", "add", r.kb, folder, "--server", r.url}, flags...)
	stdout, stderr, code := r.server.try("dev", nil, args...)

	text := strings.ReplaceAll(documentState.ReplaceAllString(stdout+stderr, "$1"), r.kb, "KB")
	return strings.Join(slices.Sorted(strings.Lines(text)), ""), code
}
