package site

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fetch"
)

// Reasons of listings that failed, beside those of package fetch.
const (
	ReasonSitemap   = "SITEMAP_INVALID"   // the address that was given is of a sitemap that is none
	ReasonForbidden = "ROBOTS_DISALLOWED" // robots.txt forbids all of the site
)

const (
	// MaxPages is how many pages of a site are listed if nobody asks for another number.
	MaxPages    = 10_000
	maxSitemaps = 500      // of one site
	maxDepth    = 3        // of indexes in indexes
	maxSitemap  = 50 << 20 // bytes of one, as the protocol allows
)

// Page is a page that a site lists.
type Page struct {
	URL string
	// Changed is when the page last changed at the latest; the zero time: not known.
	Changed time.Time
}

// Listing is what a site says that it has.
type Listing struct {
	Pages     []Page
	Forbidden []Page   // listed, but robots.txt asks not to fetch them
	Partial   bool     // there may be pages that are not listed here
	Notes     []string // for people

	scope  scope
	robots *robots
	seen   map[string]bool
	most   int
	cut    bool // there are more than most
	left   int  // sitemaps that may still be read
	others map[string]int
}

// Has reports whether the listing has a page, forbidden ones included.
func (l *Listing) Has(address string) bool {
	u := cleaned(address)
	return u != nil && l.seen[u.String()]
}

// Allows reports whether a page may be fetched although it is not listed.
func (l *Listing) Allows(address string) bool {
	u := cleaned(address)
	return l.scope.has(u) && l.robots.allows(u.RequestURI())
}

// List lists the pages of the site at an address, which may be one of a sitemap; most of
// them at most, 0 means [MaxPages]. Errors are *pipeline.Error or the context's.
func (c *Crawler) List(ctx context.Context, address string, most int) (*Listing, error) {
	u := cleaned(address)
	if u == nil || u.Scheme != "http" && u.Scheme != "https" {
		return nil, notFound("the URL must use http or https")
	}
	if most <= 0 {
		most = MaxPages
	}
	l := &Listing{scope: scopeOf(u), seen: make(map[string]bool), most: most, left: maxSitemaps, others: make(map[string]int)}
	if err := c.readRobots(ctx, l, u); err != nil {
		return nil, err
	}
	if err := c.listAll(ctx, l, u); err != nil {
		return nil, err
	}
	if len(l.Pages) == 0 && len(l.Forbidden) > 0 {
		return nil, &pipeline.Error{Stage: "list", Reason: ReasonForbidden, Message: "robots.txt disallows every page of the site"}
	}
	if l.cut {
		l.note("only the first %d pages are synced", l.most)
	}
	return l, nil
}

func (l *Listing) note(format string, args ...any) {
	const maxNotes = 10
	if len(l.Notes) < maxNotes {
		l.Notes = append(l.Notes, fmt.Sprintf(format, args...))
	}
}

// readRobots reads the rules of the host. One without robots.txt has none; one that
// fails to answer is not to be visited now (RFC 9309, 2.3.1.4).
func (c *Crawler) readRobots(ctx context.Context, l *Listing, u *url.URL) error {
	at := &url.URL{Scheme: u.Scheme, Host: u.Host, Path: "/robots.txt"}
	body := &limited{most: maxRobots}
	_, err := c.get(ctx, at, 0, fetch.Known{}, body)
	s, answered := errors.AsType[*fetch.StatusError](err)
	switch {
	case answered && s.Code >= 400 && s.Code < 500 && s.Code != 429:
		l.robots = &robots{}
		return nil
	case err != nil && !errors.Is(err, errFull):
		return err
	}
	l.robots = readRobots(body.Bytes())
	return nil
}

// listAll reads the first of the places where sitemaps are that lists a page of the site,
// or follows the links of one that has none.
func (c *Crawler) listAll(ctx context.Context, l *Listing, u *url.URL) error {
	if namesSitemap(u) {
		if err := c.sitemap(ctx, l, u, 0); err != nil {
			return err
		}
		return l.checkFound(u)
	}
	root := &url.URL{Scheme: u.Scheme, Host: u.Host, Path: "/"}
	folder := root.ResolveReference(&url.URL{Path: "sitemap.xml"})
	places := [][]string{l.robots.sitemaps, {folder.String()}}
	if l.scope.folder != "/" { // a project may have a folder of a host only
		places = append([][]string{{root.String() + strings.TrimPrefix(l.scope.folder, "/") + "sitemap.xml"}}, places...)
	}
	for _, sitemaps := range places {
		for _, raw := range sitemaps {
			at := cleaned(raw)
			if at == nil {
				continue
			}
			if err := c.sitemap(ctx, l, at, 0); err != nil && !IsGone(err) && !isNoSitemap(err) {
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
	return c.follow(ctx, l, u)
}

// checkFound refuses sitemaps that list pages, but none of this site: of www.example.com
// instead of example.com, mostly.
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
	return &pipeline.Error{Stage: "list", Reason: ReasonSitemap,
		Message: fmt.Sprintf("the sitemap lists no pages under %s://%s%s; its pages are under %s", u.Scheme, u.Host, l.scope.folder, most)}
}

// add takes a page that is listed, if it belongs to the site and there is room.
func (l *Listing) add(p Page) {
	u := cleaned(p.URL)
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
	case len(l.seen) >= l.most:
		l.Partial, l.cut = true, true
		return
	}
	l.seen[p.URL] = true
	if l.robots.allows(u.RequestURI()) {
		l.Pages = append(l.Pages, p)
	} else {
		l.Forbidden = append(l.Forbidden, p)
	}
}

// errFull ends a download of which enough is there.
var errFull = errors.New("site: stopped reading")

// limited keeps the beginning of what is written.
type limited struct {
	bytes.Buffer
	most int
}

// Write implements io.Writer.
func (l *limited) Write(p []byte) (int, error) {
	if room := l.most - l.Len(); len(p) > room {
		_, _ = l.Buffer.Write(p[:room])
		return room, errFull
	}
	return l.Buffer.Write(p)
}
