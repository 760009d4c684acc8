package site

import (
	"bytes"
	"context"
	"errors"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/pipeline/fetch"
)

const (
	maxLinked  = 1000    // pages discovered by links; each must be fetched and scanned
	maxScanned = 4 << 20 // bytes of a page that are scanned for links
)

// crawlLinks discovers pages by following links recursively. Unlinked pages may exist, so the
// listing is partial.
func (c *Crawler) crawlLinks(ctx context.Context, l *Listing, start *url.URL) error {
	l.Partial, l.maxPages = true, min(l.maxPages, maxLinked)
	l.note("the site has no sitemap, so its pages were found by following links")
	l.add(Page{URL: start.String()})
	var none []string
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
			if f.isMedia {
				none = append(none, fresh[i].URL)
			}
			for _, to := range f.links {
				l.add(Page{URL: to.String()})
			}
		}
	}
	l.Pages = slices.DeleteFunc(l.Pages, func(p Page) bool { return slices.Contains(none, p.URL) })
	return ctx.Err()
}

// pageLinks is the result of scanning a page.
type pageLinks struct {
	links   []*url.URL
	isMedia bool // the page has no searchable text
	err     error
}

func (c *Crawler) linksOf(ctx context.Context, l *Listing, p Page) pageLinks {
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
	return pageLinks{links: links(body.data, at)}
}

// links extracts the link targets of a page at a URL. Those with a query are skipped, because
// calendars and filters generate them without end.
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
		case t.DataAtom == atom.A && to.RawQuery == "" && !slices.Contains(strings.Fields(strings.ToLower(attribute(t, "rel"))), "nofollow"):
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
