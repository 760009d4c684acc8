package fetch

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"testing"
)

// B1: the proxy gets requests for public hosts only. It is a stub on loopback that forwards nothing.
func TestOnlyPublicHostsGoToTheProxy_B1(t *testing.T) {
	proxy, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/redirect" {
			http.Redirect(w, r, "http://private.test/", http.StatusFound)
			return
		}
		_, _ = io.WriteString(w, "proxied "+r.URL.Host)
	})
	intranet, port := serve(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "direct") })
	public, private := netip.MustParseAddr("100.128.0.1"), netip.MustParseAddr("10.0.0.1")
	c := local(80, port)
	c.Proxy, _ = url.Parse(proxy)
	c.Lookup = func(_ context.Context, host string) ([]netip.Addr, error) {
		if addrs := map[string][]netip.Addr{"public.test": {public}, "private.test": {private}, "mixed.test": {public, private}}[host]; addrs != nil {
			return addrs, nil
		}
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	for _, try := range []struct {
		url, want string
		resolves  bool
	}{
		{"http://public.test/", "proxied public.test", false},
		{intranet, "direct", false},
		{"http://public.test/redirect", ReasonDNS, false},
		{"http://private.test/", ReasonDNS, true},
		{"http://mixed.test/", ReasonDNS, true},
		{"http://unknown.test/", ReasonDNS, false},
		{"http://unknown.test/", "proxied unknown.test", true},
		{proxy, ReasonURL, true},
	} {
		c.ProxyResolves = try.resolves
		var body strings.Builder
		if _, err := guarded(t, c).Fetch(t.Context(), try.url, &body); err != nil {
			wantReason(t, err, try.want)
		} else if body.String() != try.want {
			t.Errorf("%s: got %q, want %q", try.url, body.String(), try.want)
		}
	}
}
