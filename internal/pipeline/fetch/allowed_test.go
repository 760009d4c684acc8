package fetch

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

func TestB1_AnAllowedAddressOpensNothingElse(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("another port was reached")
	}))
	defer other.Close()
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/away" {
			http.Redirect(w, r, other.URL, http.StatusFound)
		}
	}))
	defer service.Close()
	allowed, forbidden := service.Listener.Addr().String(), other.Listener.Addr().String()

	for _, proxy := range []*url.URL{nil, {Scheme: "http", Host: forbidden}} {
		f := guarded(t, Config{AllowedAddresses: []string{allowed}, Proxy: proxy})
		for address, want := range map[string]bool{
			service.URL:           true,
			service.URL + "/away": false,
			other.URL:             false,
			strings.Replace(service.URL, "127.0.0.1", "localhost", 1): false,
		} {
			if _, err := f.Fetch(t.Context(), address, io.Discard); (err == nil) != want {
				t.Errorf("%s: %v", address, err)
			}
		}

		for _, address := range []string{allowed, forbidden} {
			conn, err := f.Dialer().Dial(t.Context(), address)
			if (err == nil) != (address == allowed) {
				t.Errorf("dial %s: %v", address, err)
			}
			if err == nil {
				_ = conn.Close()
			}
		}
	}
}

func TestB1_AnAllowedAddressIsOneHostAndPort(t *testing.T) {
	for address, want := range map[string]string{
		"Ollama:11434": "ollama:11434", "[::1]:80": "[::1]:80",
		"ollama": "", ":80": "", "ollama:0": "", "http://ollama:80": "", "*.example:80": "",
	} {
		if got, err := ParseAllowedAddress(address); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q, %v", address, got, err)
		}
	}
}
