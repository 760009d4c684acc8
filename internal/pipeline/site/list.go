package site

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fetch"
)

// Reasons of failed listings, in addition to those of package fetch.
const (
	ReasonSitemap   = "SITEMAP_INVALID"   // the given sitemap URL is not a valid sitemap
	ReasonForbidden = "ROBOTS_DISALLOWED" // robots.txt forbids all of the site
)

const (
	// MaxPages is the default limit of pages per site.
	MaxPages    = 10_000
	maxSitemaps = 500      // per site
	maxDepth    = 3        // nesting of sitemap indexes
	maxSitemap  = 50 << 20 // bytes per sitemap, the protocol's limit
)

// Page is a page that a site lists.
type Page struct {
	URL string
	// Changed is an upper bound of the page's last modification; zero if unknown.
	Changed time.Time
}

// Listing is the set of pages that a site reports.
type Listing struct {
	Pages     []Page
	Forbidden []Page   // listed, but robots.txt asks not to fetch them
	Partial   bool     // there may be pages that are not listed here
	Notes     []string // user-facing warnings

	scope     scope
	robots    *robots
	seen      map[string]bool
	maxPages  int
	truncated bool // the site has more than maxPages
	left      int  // sitemaps that may still be read
	others    map[string]int
	named     bool              // the site's address names the sitemap or feed
	suspects  map[string]string // page → the page of which it may be a copy
}

// Has reports whether the listing has a page, forbidden ones included.
func (l *Listing) Has(address string) bool {
	u := canonicalURL(address)
	return u != nil && l.seen[u.String()]
}

// Allows reports whether a page may be fetched although it is not listed.
func (l *Listing) Allows(address string) bool {
	u := canonicalURL(address)
	return l.scope.has(u) && l.robots.allows(u.RequestURI())
}

// List lists the pages of the site at an address, which may be a sitemap URL. most limits their
// number; 0 means [MaxPages]. Errors are a *pipeline.Error or the context's.
func (c *Crawler) List(ctx context.Context, address string, most int) (*Listing, error) {
	u := canonicalURL(address)
	if u == nil || u.Scheme != "http" && u.Scheme != "https" {
		return nil, notFound("the URL must use http or https")
	}
	if most <= 0 {
		most = MaxPages
	}
	l := &Listing{
		scope:    scopeOf(u),
		seen:     make(map[string]bool),
		maxPages: most,
		left:     maxSitemaps,
		others:   make(map[string]int),
		suspects: make(map[string]string),
	}
	if err := c.readRobots(ctx, l, u); err != nil {
		return nil, err
	}
	if err := c.listAll(ctx, l, u); err != nil {
		return nil, err
	}
	if len(l.Pages) == 0 && len(l.Forbidden) > 0 {
		return nil, &pipeline.Error{
			Stage:   "list",
			Reason:  ReasonForbidden,
			Message: "robots.txt disallows every page of the site",
		}
	}
	if len(l.suspects) == 0 {
		l.suspectSimilarURLs()
	}
	if l.truncated {
		l.note("only the first %d pages are synced", l.maxPages)
	}
	return l, nil
}

func (l *Listing) note(format string, args ...any) {
	const maxNotes = 10
	if len(l.Notes) < maxNotes {
		l.Notes = append(l.Notes, fmt.Sprintf(format, args...))
	}
}

// markPartial records why the listing may lack pages.
func (l *Listing) markPartial(format string, args ...any) {
	l.Partial = true
	l.note(format, args...)
}

// readRobots reads the host's robots.txt. A missing file allows everything; a host that fails to
// respond must not be crawled now (RFC 9309, 2.3.1.4).
func (c *Crawler) readRobots(ctx context.Context, l *Listing, u *url.URL) error {
	at := &url.URL{Scheme: u.Scheme, Host: u.Host, Path: "/robots.txt"}
	body := &limitedBuffer{limit: maxRobots}
	_, err := c.get(ctx, at, 0, fetch.Validators{}, body)
	switch {
	case isUnavailable(err):
		l.robots = &robots{}
		return nil
	case err != nil && !errors.Is(err, errFull):
		return err
	case err != nil:
		l.markPartial("robots.txt is larger than %d KiB: the rest was skipped", maxRobots>>10)
	}
	l.robots = readRobots(body.data)
	return nil
}

// listAll uses the first sitemap location that lists a page of the site. Without one, it follows links.
func (c *Crawler) listAll(ctx context.Context, l *Listing, u *url.URL) error {
	if l.named = namesSitemap(u) || mayNameFeed(u); l.named {
		err := c.sitemap(ctx, l, u, 0)
		if err == nil {
			return l.checkFound(u)
		}
		if l.named = namesSitemap(u) || !isNoSitemap(err) || len(l.seen) > 0; l.named {
			return err
		}
	}
	root := &url.URL{Scheme: u.Scheme, Host: u.Host, Path: "/"}
	folder := root.ResolveReference(&url.URL{Path: "sitemap.xml"})
	places := [][]string{l.robots.sitemaps, {folder.String()}}
	if l.scope.folder != "/" { // a project may own only a path on a shared host
		places = append(
			[][]string{{root.String() + strings.TrimPrefix(l.scope.folder, "/") + "sitemap.xml"}},
			places...)
	}
	for _, sitemaps := range places {
		for _, raw := range sitemaps {
			if err := c.discovered(ctx, l, raw); err != nil {
				return err
			}
		}
		if len(l.seen) > 0 {
			return nil
		}
	}
	if err := l.checkFound(u); err != nil {
		return err
	}
	return c.crawlLinks(ctx, l, u)
}

// discovered reads a sitemap that robots.txt names or whose URL is a guess. A guess may find nothing.
// Any other sitemap that is missing or invalid makes the listing partial.
func (c *Crawler) discovered(ctx context.Context, l *Listing, address string) error {
	at := canonicalURL(address)
	if at == nil {
		l.markPartial("robots.txt names a sitemap with an invalid URL: %.200q", address)
		return nil
	}
	err := c.sitemap(ctx, l, at, 0)
	if err == nil || !isUnavailable(err) && !isNoSitemap(err) {
		return err
	}
	if absent := isUnavailable(err) ||
		errors.Is(err, errOtherFile); !absent ||
		slices.Contains(l.robots.sitemaps, address) {
		l.markPartial("%.200s is incomplete or missing: %s", at, messageOf(err))
	}
	return nil
}

// checkFound rejects sitemaps that list only pages of other sites, typically www.example.com
// instead of example.com.
func (l *Listing) checkFound(u *url.URL) error {
	if len(l.seen) > 0 || len(l.others) == 0 {
		return nil
	}
	most, n := "", 0
	for base, count := range l.others {
		if count > n || count == n && base < most {
			most, n = base, count
		}
	}
	return &pipeline.Error{
		Stage:  "list",
		Reason: ReasonSitemap,
		Message: fmt.Sprintf("the sitemap lists no pages under %s://%s%s; its pages are under %s",
			u.Scheme, u.Host, l.scope.folder, most),
	}
}

// add takes a page that is listed, if it belongs to the site and there is room.
func (l *Listing) add(p Page) {
	u := canonicalURL(p.URL)
	if !l.scope.has(u) {
		const maxOthers = 100
		if u != nil && len(l.others) < maxOthers {
			l.others[u.Scheme+"://"+u.Host+"/"]++
		}
		return
	}
	p.URL = u.String()
	switch {
	case l.seen[p.URL]:
		return
	case len(l.seen) >= l.maxPages:
		l.Partial, l.truncated = true, true
		return
	}
	l.seen[p.URL] = true
	if l.robots.allows(u.RequestURI()) {
		l.Pages = append(l.Pages, p)
	} else {
		l.Forbidden = append(l.Forbidden, p)
	}
}

// errFull stops a download that has reached its limit.
var errFull = errors.New("site: stopped reading")

// limitedBuffer keeps the first limit bytes written to it.
type limitedBuffer struct {
	data  []byte
	limit int
}

// Write implements io.Writer.
func (l *limitedBuffer) Write(p []byte) (int, error) {
	if room := l.limit - len(l.data); len(p) > room {
		l.data = append(l.data, p[:room]...)
		return room, errFull
	}
	l.data = append(l.data, p...)
	return len(p), nil
}
