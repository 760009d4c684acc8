package fetch_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline/fetch"
	"granary.dev/granary/internal/pipeline/service"
)

func TestM6_OneErrorNamesTheFlagThatAllowsALocalSite(t *testing.T) {
	site := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(site.Close)
	port := site.Listener.Addr().(*net.TCPAddr).AddrPort().Port()

	saferFirst := regexp.MustCompile("allow.address.*--allow-loopback")
	for _, address := range []string{site.URL, strings.Replace(site.URL, "127.0.0.1", "localhost", 1)} {
		for _, ports := range [][]uint16{nil, {port}} {
			f, _ := fetch.Recorded(t, fetch.Config{Ports: ports})
			_, err := f.Fetch(t.Context(), address, io.Discard)
			if err == nil || !saferFirst.MatchString(err.Error()) {
				t.Errorf("%s with the ports %v: %v", address, ports, err)
			}
		}

		f, _ := fetch.Recorded(t, fetch.Config{AllowLoopback: true})
		if _, err := f.Fetch(t.Context(), address, io.Discard); err != nil {
			t.Errorf("%s with the flag: %v", address, err)
		}
	}

	// Check makes no request.
	for _, address := range []string{"http://10.0.0.1/", "http://example.com:3000/"} {
		if fetch.New(fetch.Config{AllowLoopback: true}).Check(address) == nil {
			t.Errorf("the flag allows %s", address)
		}
	}
}

func TestM6_ATenantsLLMIsGuardedWhenItIsDialled(t *testing.T) {
	server := llmtest.Start(t, "Hello.")
	address, err := url.Parse(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	socket := netip.MustParseAddrPort(address.Host)

	// The URL passes the guard as it is written, but its name resolves to loopback.
	f, refused := fetch.Recorded(t, fetch.Config{
		Ports:  []uint16{socket.Port()},
		Lookup: func(context.Context, string) ([]netip.Addr, error) { return []netip.Addr{socket.Addr()}, nil },
	})
	w, err := llm.New(llm.Config{
		Provider:        llm.OpenAI,
		BaseURL:         "http://llm.test:" + address.Port() + "/v1",
		Model:           "small",
		APIKey:          service.Secret(llmtest.Key),
		TenantTransport: f.Client().Transport,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()

	_, err = w.Complete(t.Context(), llm.Request{Messages: llm.NewMessages("Reply.", "Hello?")})
	if err == nil || !strings.Contains(err.Error(), "fetch.allow_networks") {
		t.Errorf("got %v", err)
	}
	if len(refused()) == 0 || len(server.Requests()) > 0 {
		t.Errorf("refused %v, and the LLM got %d requests", refused(), len(server.Requests()))
	}
}
