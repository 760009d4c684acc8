package site

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/fetch"
)

const (
	maxLinked  = 1000    // pages discovered by links; each must be fetched and scanned
	maxScanned = 4 << 20 // bytes of a page that are scanned for links
)

// pageParameter matches a query parameter by which wikis, blogs and forums select a page. Other
// parameters are not followed, because calendars, filters and page histories vary them without end.
var pageParameter = lazyregexp.New(
	`(?i)^((title|id|p|n|t|f|page|name|slug|article|topic|post|doc|cat)(_?id)?=[^=]+|[^=]+)$`,
)

// specialPage matches the generated pages of MediaWiki.
var specialPage = lazyregexp.New(`(?i)^title=(special|spezial|sp%C3%A9cial|especial)(:|%3A)`)

// linkCrawl is the state of a crawl that follows links.
type linkCrawl struct {
	list    *Listing
	texts   map[string][sha256.Size]byte // by page, except for pages without text
	seen    map[[sha256.Size]byte]bool
	media   map[string]bool
	skipped map[string]bool // links whose query selects no page
}

// crawlLinks discovers pages by following links recursively. Unlinked pages may exist, so the
// listing is partial.
func (c *Crawler) crawlLinks(ctx context.Context, l *Listing, start *url.URL) error {
	l.Partial, l.maxPages = true, min(l.maxPages, maxLinked)
	l.note("the site has no sitemap, so its pages were found by following links")
	l.add(Page{URL: start.String()})
	crawl := linkCrawl{
		list:    l,
		texts:   map[string][sha256.Size]byte{},
		seen:    map[[sha256.Size]byte]bool{},
		media:   map[string]bool{},
		skipped: map[string]bool{},
	}
	for done := 0; done < len(l.Pages); {
		fresh := l.Pages[done:]
		found := make([]pageLinks, len(fresh))
		var reading sync.WaitGroup
		for i, p := range fresh {
			reading.Go(func() { found[i] = c.linksOf(ctx, l, p) })
		}
		reading.Wait()
		if err := found[0].err; done == 0 && !IsGone(err) && err != nil {
			return err
		}
		done += len(fresh)
		for i, f := range found {
			crawl.follow(fresh[i].URL, f)
		}
	}
	l.Pages = slices.DeleteFunc(l.Pages, func(p Page) bool { return crawl.media[p.URL] })
	groupDuplicates(l, crawl.texts)
	if len(crawl.skipped) > 0 {
		l.note("links with a query string were skipped, such as %.300s; list such pages in a sitemap to sync them",
			slices.Min(slices.Collect(maps.Keys(crawl.skipped))))
	}
	return ctx.Err()
}

// follow adds the links of a page to the listing.
func (c *linkCrawl) follow(address string, page pageLinks) {
	c.media[address] = page.isMedia
	repeated := c.seen[page.summary.Fingerprint] // such as a pager that goes on past the last page
	if page.summary.Text > 0 {
		c.seen[page.summary.Fingerprint] = true
		if !page.moved {
			c.texts[address] = page.summary.Fingerprint
		}
	}
	for _, to := range page.links {
		switch to = withoutTracking(to); {
		case to.RawQuery == "", selectsPage(to.RawQuery) && !repeated:
			c.list.add(Page{URL: to.String()})
		case !repeated && c.list.Allows(to.String()) && len(c.skipped) < maxLinked:
			c.skipped[to.String()] = true
		}
	}
}

// selectsPage reports whether a query has only parameters that select a page.
func selectsPage(query string) bool {
	return !slices.ContainsFunc(strings.Split(query, "&"), func(parameter string) bool {
		return !pageParameter.MatchString(parameter) || specialPage.MatchString(parameter)
	})
}

// pageLinks is the result of scanning a page.
type pageLinks struct {
	links   []*url.URL
	summary Summary
	moved   bool // the page redirects
	isMedia bool // the page has no searchable text
	err     error
}

func (c *Crawler) linksOf(ctx context.Context, l *Listing, p Page) (found pageLinks) {
	defer func() { // it parses another server's page, on a goroutine of its own
		if reason := recover(); reason != nil {
			found.err = fmt.Errorf("site: panic while reading links: %v", reason)
		}
	}()
	body := &limitedBuffer{limit: maxScanned}
	meta, err := c.Fetch(ctx, l, p, fetch.Validators{}, body)
	if errors.Is(err, errFull) {
		meta, err = fetch.Meta{FinalURL: p.URL, MediaType: http.DetectContentType(body.data)}, nil
	}
	if err != nil {
		return pageLinks{err: err}
	}
	kind, _, _ := mime.ParseMediaType(meta.MediaType)
	switch family, _, _ := strings.Cut(kind, "/"); family {
	case "image", "audio", "video", "font":
		return pageLinks{isMedia: true}
	}
	at := canonicalURL(meta.FinalURL)
	if at == nil || kind != "" && kind != "text/html" && kind != "application/xhtml+xml" {
		return pageLinks{}
	}
	sample := Sample{data: body.data, size: len(body.data)}
	return pageLinks{
		links:   links(body.data, at),
		summary: sample.Summarize("", meta.MediaType),
		moved:   at.String() != p.URL,
	}
}

// links extracts the link targets of a page at a URL, its canonical link included.
func links(page []byte, at *url.URL) (out []*url.URL) {
	tokens := html.NewTokenizer(bytes.NewReader(page))
	for {
		switch tokens.Next() {
		case html.ErrorToken:
			return out
		case html.StartTagToken, html.SelfClosingTagToken:
		default:
			continue
		}
		t := tokens.Token()
		to, err := at.Parse(strings.TrimSpace(attribute(t, "href")))
		switch {
		case err != nil || attribute(t, "href") == "":
		case t.DataAtom == atom.Base:
			at = to
		case isCanonicalLink(t),
			t.DataAtom == atom.A && !slices.Contains(strings.Fields(strings.ToLower(attribute(t, "rel"))), "nofollow"):
			out = append(out, to)
		}
	}
}

func attribute(t html.Token, key string) string {
	for _, a := range t.Attr {
		if a.Key == key {
			return a.Val
		}
	}
	return ""
}
