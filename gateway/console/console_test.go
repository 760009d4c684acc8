package console_test

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"granary.dev/granary/gateway/console"
)

func get(t *testing.T, path, encoding string) *httptest.ResponseRecorder {
	t.Helper()
	mux := http.NewServeMux()
	for pattern, h := range console.New(console.Options{}).Routes() {
		mux.Handle(pattern, h)
	}
	r, w := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil), httptest.NewRecorder()
	r.Header.Set("Accept-Encoding", encoding)
	mux.ServeHTTP(w, r)
	return w
}

func find(t *testing.T, pattern, text string) string {
	t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if found == nil {
		t.Fatalf("no %s in %s", pattern, text)
	}
	return found[1]
}

func TestEachAddressLeadsToTheFilesAlsoBelowAProxysFolder_J1(t *testing.T) {
	for _, path := range []string{"/", "/console", "/console/", "/console/kbs", "/console/kbs/a/documents/b%2Fc.md", "/console/kbs/"} {
		w := get(t, path, "")
		to := w.Header().Get("Location")
		if w.Code == http.StatusOK {
			to = find(t, `<base href="(.*?)"`, w.Body.String())
		}
		at, err := url.Parse("/folder" + path)
		if err != nil {
			t.Fatal(err)
		}
		if got := at.ResolveReference(&url.URL{Path: to}).Path; got != "/folder/console/" {
			t.Errorf("%s leads to %s", path, got)
		}
	}
}

func TestThePolicyIsStrictAndItsNonceNew_J1(t *testing.T) {
	w := get(t, "/console/", "")
	policy := w.Header().Get("Content-Security-Policy")
	if !strings.HasPrefix(policy, "default-src 'none'; script-src 'self';") || strings.Contains(policy, "unsafe") {
		t.Error(policy)
	}
	nonce := find(t, `'nonce-(\w+)'`, policy)
	if !strings.Contains(w.Body.String(), nonce) || strings.Contains(get(t, "/console/", "").Body.String(), nonce) {
		t.Error("the nonce is not that of this page alone")
	}
}

func TestFilesAreCompressedForThoseWhoTakeIt_J1(t *testing.T) {
	script := console.Path + find(t, `src="\./(assets/.*?\.js)"`, get(t, "/console/", "").Body.String())
	plain := get(t, script, "br, gzip;q=0.0").Body.String()
	packed, err := gzip.NewReader(get(t, script, "br, gzip; q=0.5").Body)
	if err != nil {
		t.Fatal(err)
	}
	if unpacked, err := io.ReadAll(packed); err != nil || string(unpacked) != plain {
		t.Errorf("%d bytes for %d: %v", len(unpacked), len(plain), err)
	}
	for _, path := range []string{"gone.js", "", "..%2Findex.html"} {
		if code := get(t, "/console/assets/"+path, "").Code; code != http.StatusNotFound {
			t.Errorf("%q: %d", path, code)
		}
	}
}

func TestTheWidgetIsSmallAndRevalidated_L3(t *testing.T) {
	w := get(t, "/widget.js", "gzip")
	if size := w.Body.Len(); w.Code != http.StatusOK || w.Header().Get("Content-Encoding") != "gzip" || size > 40_000 {
		t.Fatalf("status %d, %d bytes: %v", w.Code, size, w.Header())
	}
	r, again := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/widget.js", nil), httptest.NewRecorder()
	r.Header.Set("If-None-Match", w.Header().Get("ETag"))
	console.New(console.Options{}).Routes()["GET /widget.js"].ServeHTTP(again, r)
	if again.Code != http.StatusNotModified {
		t.Errorf("status %d for an unchanged script", again.Code)
	}
}
