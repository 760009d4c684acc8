package site

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fetch"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testSite serves files by path on loopback. HOST in a file is replaced with the site's address.
type testSite struct {
	base  string
	port  uint16
	files map[string]string
}

func serve(t *testing.T, files map[string]string) *testSite {
	t.Helper()
	s := &testSite{files: files}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, ok := s.files[r.URL.RequestURI()]
		if !ok {
			text, ok = s.files[r.URL.Path]
		}
		text = strings.ReplaceAll(text, "HOST", s.base)
		to, redirects := strings.CutPrefix(text, "-> ")
		switch {
		case !ok:
			http.NotFound(w, r)
		case text == "forbidden":
			w.WriteHeader(http.StatusForbidden)
		case text == "broken":
			w.WriteHeader(http.StatusInternalServerError)
		case redirects:
			http.Redirect(w, r, to, http.StatusFound)
		case strings.HasSuffix(r.URL.Path, ".gz"):
			z := gzip.NewWriter(w)
			_, _ = io.WriteString(z, text)
			_ = z.Close()
		default:
			_, _ = io.WriteString(w, text)
		}
	}))
	t.Cleanup(srv.Close)
	s.base, s.port = srv.URL, srv.Listener.Addr().(*net.TCPAddr).AddrPort().Port()
	return s
}

// crawler returns a Crawler that can reach only the test site, and resolves no names.
func (s *testSite) crawler() *Crawler {
	return New(fetch.New(fetch.Config{
		AllowedNetworks: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")},
		Ports:           []uint16{s.port},
		Lookup:          func(context.Context, string) ([]netip.Addr, error) { return nil, nil },
	}))
}

func urlset(pages ...string) string {
	return `<?xml version="1.0"?><urlset xmlns="http://www.sitemaps.org/schemas/sitemap/0.9"><url><loc>` + strings.Join(
		pages,
		"</loc></url><url><loc>",
	) + `</loc></url></urlset>`
}

func index(sitemaps ...string) string {
	return `<sitemapindex><sitemap><loc>` + strings.Join(
		sitemaps,
		"</loc></sitemap><sitemap><loc>",
	) + `</loc></sitemap></sitemapindex>`
}

// paths returns the sorted URLs of pages, without the site's base URL.
func paths(s *testSite, pages []Page) string {
	var out []string
	for _, p := range pages {
		out = append(out, strings.TrimPrefix(p.URL, s.base))
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

// K2: every kind of sitemap yields the pages on the start URL's host and below its folder. An incomplete
// listing is marked as partial.
func TestASiteIsListedByItsSitemaps_K2(t *testing.T) {
	for name, c := range map[string]struct {
		files     map[string]string
		address   string
		most      int
		want      string
		forbidden string
		partial   bool
		reason    string
	}{
		"named in robots.txt": {
			files: map[string]string{
				"/robots.txt": "Sitemap: HOST/map.xml",
				"/map.xml":    urlset("HOST/a", " HOST/b#part ", "HOST/a"),
			},
			want: "/a /b",
		},
		"at the usual place": {files: map[string]string{"/sitemap.xml": urlset("HOST/a")}, want: "/a"},
		"of a folder": {
			files:   map[string]string{"/sitemap.xml": urlset("HOST/a", "HOST/docs/b", "HOST/docs", "HOST/docsx")},
			address: "/docs",
			want:    "/docs /docs/b",
		},
		"in the folder": {
			files: map[string]string{
				"/robots.txt":       "Sitemap: HOST/map.xml",
				"/map.xml":          urlset("HOST/a"),
				"/docs/sitemap.xml": urlset("HOST/docs/b"),
			},
			address: "/docs/",
			want:    "/docs/b",
		},
		"by address": {
			files:   map[string]string{"/docs/all.xml": urlset("HOST/a", "HOST/docs/b")},
			address: "/docs/all.xml",
			want:    "/docs/b",
		},
		"text": {
			files:   map[string]string{"/sitemap.txt": "HOST/a\nHOST/b\n"},
			address: "/sitemap.txt",
			want:    "/a /b",
		},
		"index, gzip": {
			files: map[string]string{
				"/sitemap.xml": index("HOST/1.xml.gz", "HOST/2.xml"),
				"/1.xml.gz":    urlset("HOST/a"),
				"/2.xml":       urlset("HOST/b"),
			},
			want: "/a /b",
		},
		"index with a gap": {
			files: map[string]string{
				"/sitemap.xml": index("HOST/1.xml", "HOST/2.xml"),
				"/1.xml":       urlset("HOST/a"),
				"/2.xml":       "broken",
			},
			want:    "/a",
			partial: true,
		},
		"index of itself": {
			files: map[string]string{
				"/sitemap.xml": index("HOST/sitemap.xml", "HOST/1.xml"),
				"/1.xml":       urlset("HOST/a"),
			},
			want:    "/a",
			partial: true,
		},
		"too many pages": {
			files:   map[string]string{"/sitemap.xml": urlset("HOST/a", "HOST/b", "HOST/c")},
			most:    2,
			want:    "/a /b",
			partial: true,
		},
		"forbidden": {
			files: map[string]string{
				"/robots.txt":  "User-agent: *\nDisallow: /b",
				"/sitemap.xml": urlset("HOST/a", "HOST/b/c"),
			},
			want:      "/a",
			forbidden: "/b/c",
		},
		"by links": {
			files: map[string]string{
				"/sitemap.xml":   "<html>Not found, politely</html>",
				"/robots.txt":    "User-agent: *\nDisallow: /guide/secret",
				"/guide/":        `<a href="a">A</a> <a href="/guide/b#top">B</a> <a href="/other">O</a> <a href="?sort=up">S</a> <a href="c" rel="nofollow">C</a> <a href="secret">S</a>`,
				"/guide/a":       `<html><base href="/guide/more/"><a href="d">D</a><a href="../owl.png">Owl</a> <a href="gone">G</a>`,
				"/guide/b":       `<a href="./">Up</a>`,
				"/guide/more/d":  "D",
				"/guide/owl.png": "\x89PNG\r\n\x1a\n",
			},
			address:   "/guide/",
			want:      "/guide/ /guide/a /guide/b /guide/more/d /guide/more/gone",
			forbidden: "/guide/secret",
			partial:   true,
		},
		"403 for a guess": {
			files: map[string]string{
				"/robots.txt":       "Sitemap: HOST/map.xml",
				"/docs/sitemap.xml": "forbidden",
				"/map.xml":          urlset("HOST/docs/a"),
			},
			address: "/docs/",
			want:    "/docs/a",
		},
		"403 for every guess": {
			files: map[string]string{
				"/robots.txt":  "forbidden",
				"/sitemap.xml": "forbidden",
				"/":            `<a href="a">A</a>`,
			},
			want:    "/ /a",
			partial: true,
		},
		"403 for a named sitemap": {
			files: map[string]string{
				"/robots.txt": "Sitemap: HOST/1.xml\nSitemap: HOST/2.xml",
				"/1.xml":      urlset("HOST/a"),
				"/2.xml":      "forbidden",
			},
			want:    "/a",
			partial: true,
		},
		"robots.txt after five redirects": {
			files: map[string]string{"/robots.txt": "-> /1", "/1": "-> /2", "/2": "-> /3", "/3": "-> /4", "/4": "-> /5",
				"/5": "User-agent: *\rDisallow: /%7Ejoe\r", "/sitemap.xml": urlset("HOST/a", "HOST/~joe")},
			want:      "/a",
			forbidden: "/~joe",
		},
		"robots.txt in a loop": {
			files: map[string]string{"/robots.txt": "-> /robots.txt", "/sitemap.xml": urlset("HOST/a")},
			want:  "/a",
		},
		"RSS": {
			files:   map[string]string{"/blog/feed/": `<rss><channel><link>HOST/</link><image><url>HOST/i.png</url></image><item><link>HOST/2031/a?utm_source=rss</link></item></channel></rss>`},
			address: "/blog/feed/",
			want:    "/2031/a",
			partial: true,
		},
		"Atom": {
			files:   map[string]string{"/feeds/all.xml": `<feed><entry><link rel="edit" href="HOST/e"/><link href="HOST/a"/></entry></feed>`},
			address: "/feeds/all.xml",
			want:    "/a",
			partial: true,
		},
		"a page named feed": {
			files:   map[string]string{"/feed": `<html><a href="/feed/oats">Oats</a>`},
			address: "/feed",
			want:    "/feed /feed/oats",
			partial: true,
		},
		"meta refresh": {
			files: map[string]string{
				"/":    `<html><meta http-equiv="Refresh" content="0;URL='en/'">`,
				"/en/": `<html><a href="a">A</a>`,
			},
			want:    "/ /en/a",
			partial: true,
		},
		"wiki": {
			files: map[string]string{"/": `<html><a href="w?title=A">A</a> <a href="w?title=A&action=edit">E</a> <a href="w?title=Special:Random">R</a>
			<a href="b?utm_source=x">B</a> <a href="cal?month=2031-05">C</a>`},
			want:    "/ /b /w?title=A",
			partial: true,
		},
		"endless pager": {
			files: map[string]string{
				"/":        `<html>Posts <a href="?page=2">Next</a>`,
				"/?page=2": `<html>None <a href="?page=3">Next</a>`,
				"/?page=3": `<html>None <a href="?page=4">Next</a>`,
			},
			want:    "/ /?page=2 /?page=3",
			partial: true,
		},
		"too many links": {
			files:   map[string]string{"/": `<a href="a">A</a><a href="b">B</a>`, "/a": ""},
			most:    2,
			want:    "/ /a",
			partial: true,
		},
		"no links, and it fails": {files: map[string]string{"/": "broken"}, reason: fetch.ReasonStatus},
		"all forbidden": {
			files: map[string]string{
				"/robots.txt":  "User-agent: granary\nDisallow: /",
				"/sitemap.xml": urlset("HOST/a"),
			},
			reason: ReasonForbidden,
		},
		"of another host": {
			files:  map[string]string{"/sitemap.xml": urlset("https://www.example.com/a")},
			reason: ReasonSitemap,
		},
		"cut off": {
			files:   map[string]string{"/sitemap.xml": "<urlset><url><loc>HOST/a</loc></url><url>"},
			address: "/sitemap.xml",
			reason:  ReasonSitemap,
		},
		"endless entry": {
			files:   map[string]string{"/sitemap.xml": "<urlset><url><loc><![CDATA[" + strings.Repeat("<a>", maxEntry) + "]]></loc></url></urlset>"},
			address: "/sitemap.xml",
			reason:  ReasonSitemap,
		},
		"no sitemap, by address": {
			files:   map[string]string{"/a.xml": "<svg/>"},
			address: "/a.xml",
			reason:  ReasonSitemap,
		},
		"robots.txt fails": {
			files:  map[string]string{"/robots.txt": "broken", "/sitemap.xml": urlset("HOST/a")},
			reason: fetch.ReasonStatus,
		},
		"sitemap fails": {files: map[string]string{"/sitemap.xml": "broken"}, reason: fetch.ReasonStatus},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, c.files)
			l, err := s.crawler().List(t.Context(), s.base+c.address, c.most)
			if c.reason != "" || err != nil {
				if pipeline.ReasonOf(err) != c.reason {
					t.Fatalf("%+v, %v, want %s", l, err, c.reason)
				}
				return
			}
			if got := paths(s, l.Pages); got != c.want || paths(s, l.Forbidden) != c.forbidden ||
				l.Partial != c.partial {
				t.Errorf("%q, forbidden %q, partial %v; want %+v", got, paths(s, l.Forbidden), l.Partial, c)
			}
			if c.partial && len(l.Notes) == 0 {
				t.Error("nobody is told why the listing is not whole")
			}
		})
	}
}

func TestAPageThatLeadsOutOfTheSiteIsNotTaken_K2(t *testing.T) {
	s := serve(t, map[string]string{
		"/docs/sitemap.xml": urlset("HOST/docs/a"),
		"/docs/a":           "-> /login",
		"/login":            "Who are you?",
	})
	c := s.crawler()
	l, err := c.List(t.Context(), s.base+"/docs/", 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Fetch(
		t.Context(),
		l,
		l.Pages[0],
		fetch.Validators{},
		io.Discard,
	); pipeline.ReasonOf(
		err,
	) != ReasonRedirected {
		t.Errorf("got %v", err)
	}
}

func TestRobotsRules_K2(t *testing.T) {
	r := readRobots(
		[]byte(
			"\xEF\xBB\xBFuser-agent: other\nDisallow: /\n\nUser-Agent: Granary/2 # us\nUser-agent: more\nDisallow: /a\nAllow: /a/b\n" +
				"Disallow: /*.pdf$\nDisallow: /x*y*z\nDisallow:\nnonsense\nCrawl-delay: 2.5\nDisallow: /caf\xC3\xA9\n\nUser-agent: *\nDisallow: /\nSitemap: https://example.com/s.xml\n" +
				"User-agent: granary\nDisallow: /later\n",
		),
	)
	for path, want := range map[string]bool{
		"/":          true,
		"/a":         false,
		"/ab":        false,
		"/a/b/c":     true,
		"/f.pdf":     false,
		"/f.pdf?x":   true,
		"/x1y2z3":    false,
		"/xz":        true,
		"/caf%c3%a9": false,
		"/later/1":   false,
		"/late":      true,
	} {
		if r.allows(path) != want {
			t.Errorf("%s: allowed %v", path, !want)
		}
	}
	if r.delay != 2500*time.Millisecond || len(r.sitemaps) != 1 {
		t.Errorf("delay %v, sitemaps %q", r.delay, r.sitemaps)
	}
	if r := readRobots(
		[]byte("User-agent: *\nDisallow: /a\nCrawl-delay: 86400"),
	); r.allows("/a") ||
		r.delay != MaxDelay {
		t.Errorf("of all: %+v", r)
	}
}

// slowHost is a host that takes a second for each page.
type slowHost struct{ now, most, all atomic.Int32 }

func (s *slowHost) FetchChanged(ctx context.Context, url string, _ fetch.Validators, w io.Writer) (fetch.Meta, error) {
	s.all.Add(1)
	now := s.now.Add(1)
	defer s.now.Add(-1)
	for most := s.most.Load(); now > most && !s.most.CompareAndSwap(most, now); most = s.most.Load() {
	}
	time.Sleep(time.Second)
	return fetch.Meta{FinalURL: url}, ctx.Err()
}

// K2: the per-host concurrency limit and crawl delay apply across all crawls on a node.
func TestCrawlsRespectPerHostLimits_K2(t *testing.T) {
	for _, delay := range []time.Duration{0, 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s, start := &slowHost{}, time.Now()
			c := New(s)
			l := &Listing{scope: scope{host: "example.com", folder: "/"}, robots: &robots{delay: delay}}
			done := make(chan error)
			for i := range 20 {
				go func() {
					_, err := c.Fetch(
						t.Context(),
						l,
						Page{URL: fmt.Sprint("https://example.com/", i)},
						fetch.Validators{},
						io.Discard,
					)
					done <- err
				}()
			}
			for range 20 {
				if err := <-done; err != nil {
					t.Error(err)
				}
			}
			most, took := int32(PerHost), 5*time.Second
			if delay > 0 {
				most, took = 1, 19*delay+time.Second
			}
			if s.most.Load() != most || time.Since(start) != took {
				t.Errorf("delay %v: %d at a time, 20 pages in %v; want %d in %v",
					delay, s.most.Load(), time.Since(start), most, took)
			}
		})
	}
}

func FuzzSitemap(f *testing.F) {
	for _, s := range []string{urlset("https://example.com/a"), index("https://example.com/s.xml"), "https://example.com/a\n", "\x1f\x8b", "<urlset><url/><sitemap/></urlset>", "<!DOCTYPE a [<!ENTITY b 'c'>]><urlset>&b;</urlset>"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		l := &Listing{
			scope:    scope{host: "example.com", folder: "/"},
			robots:   readRobots(data),
			seen:     map[string]bool{},
			maxPages: 5,
			others:   map[string]int{},
		}
		var inner []string
		if err := parse(bytes.NewReader(data), l, &inner); err != nil && pipeline.ReasonOf(err) != ReasonSitemap {
			t.Errorf("%v", err)
		}
		if len(l.Pages) > 5 {
			t.Errorf("%d pages", len(l.Pages))
		}
		for _, p := range l.Pages {
			if u := canonicalURL(p.URL); !l.scope.has(u) || u.String() != p.URL || !l.Has(p.URL) {
				t.Errorf("%q is no page of the site", p.URL)
			}
		}
	})
}

func TestAPageThatRedirectsToADisallowedPathIsNotTaken_K2(t *testing.T) {
	s := serve(t, map[string]string{
		"/robots.txt":  "User-agent: *\nDisallow: /private",
		"/sitemap.xml": urlset("HOST/a"),
		"/a":           "-> /private/a",
		"/private/a":   "Secret",
	})
	c := s.crawler()
	l, err := c.List(t.Context(), s.base, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Fetch(
		t.Context(),
		l,
		l.Pages[0],
		fetch.Validators{},
		io.Discard,
	); pipeline.ReasonOf(
		err,
	) != ReasonRedirected {
		t.Errorf("got %v", err)
	}
}
