package fetch_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/fetch"
	"granary.dev/granary/internal/pipeline/site"
)

// B1, K2: the SSRF guard covers every URL from a site's robots.txt, sitemaps, links and redirects.
// inside.test resolves to a private address.
func TestB1_ASiteLeadsToNoPrivateAddress_K2(t *testing.T) {
	const inside = "http://inside.test"
	for name, files := range map[string]map[string]string{
		"robots.txt leads there":  {"/robots.txt": "-> " + inside + "/robots.txt"},
		"robots.txt names it":     {"/robots.txt": "Sitemap: " + inside + "/sitemap.xml"},
		"the sitemap leads there": {"/sitemap.xml": "-> " + inside + "/sitemap.xml"},
		"the index names it":      {"/sitemap.xml": "<sitemapindex><sitemap><loc>" + inside + "/sitemap.xml</loc></sitemap></sitemapindex>"},
		"a sitemap in it leads there": {
			"/sitemap.xml": "<sitemapindex><sitemap><loc>HOST/1.xml</loc></sitemap></sitemapindex>",
			"/1.xml":       "-> " + inside + "/sitemap.xml",
		},
		"a page leads there": {
			"/sitemap.xml": "<urlset><url><loc>HOST/a</loc></url></urlset>",
			"/a":           "-> " + inside + "/a",
		},
		"a link leads there": {"/": `<a href="/a">A</a>`, "/a": "-> " + inside + "/a"},
	} {
		t.Run(name, func(t *testing.T) {
			base := ""
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				text, there := files[r.URL.Path]
				if to, leads := strings.CutPrefix(text, "-> "); leads {
					http.Redirect(w, r, to, http.StatusFound)
				} else if !there {
					http.NotFound(w, r)
				}
				_, _ = io.WriteString(w, strings.ReplaceAll(text, "HOST", base))
			}))
			t.Cleanup(s.Close)
			base = s.URL
			f, refused := fetch.Recorded(t, fetch.Config{
				AllowedNetworks: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")},
				Ports:           []uint16{80, s.Listener.Addr().(*net.TCPAddr).AddrPort().Port()},
				Lookup: func(context.Context, string) ([]netip.Addr, error) {
					return []netip.Addr{netip.MustParseAddr("10.0.0.1")}, nil
				},
			})
			c := site.New(f)
			list, err := c.List(t.Context(), s.URL, 0)
			if err == nil {
				for _, p := range list.Pages {
					var got bytes.Buffer
					if _, err := c.Fetch(
						t.Context(),
						list,
						p,
						fetch.Validators{},
						&got,
					); err == nil &&
						strings.HasSuffix(p.URL, "/a") {
						t.Errorf("fetched %q", got.String())
					}
				}
			}
			if !slices.Contains(refused(), "10.0.0.1:80") {
				t.Errorf("nobody asked the guard: %v", err)
			}
		})
	}
}
