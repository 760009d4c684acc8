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
	maxLinked  = 1000    // pages that are found by links: each is read for them
	maxScanned = 4 << 20 // bytes of a page in which links are looked for
)

// follow finds the pages that a page leads to by links, and those that they lead to. There
// may be others that nothing leads to, so the listing is partial.
func (c *Crawler) follow(ctx context.Context, l *Listing, start *url.URL) error {
	l.Partial, l.most = true, min(l.most, maxLinked)
	l.note("the site has no sitemap, so its pages were found by following links")
	l.add(Page{URL: start.String()})
	var none []string
	for done := 0; done < len(l.Pages); {
		fresh := l.Pages[done:]
		found := make([]linked, len(fresh))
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

// linked is what a page says of others.
type linked struct {
	links   []*url.URL
	isMedia bool // it has no text that could be searched
	err     error
}

func (c *Crawler) linksOf(ctx context.Context, l *Listing, p Page) linked {
	body := &limited{most: maxScanned}
	meta, err := c.Fetch(ctx, l, p, fetch.Known{}, body)
	if errors.Is(err, errFull) {
		meta.MediaType, err = http.DetectContentType(body.Bytes()), nil
	}
	if err != nil {
		return linked{err: err}
	}
	kind, _, _ := mime.ParseMediaType(meta.MediaType)
	switch family, _, _ := strings.Cut(kind, "/"); family {
	case "image", "audio", "video", "font":
		return linked{isMedia: true}
	}
	at := cleaned(meta.FinalURL)
	if at == nil || kind != "" && kind != "text/html" && kind != "application/xhtml+xml" {
		return linked{}
	}
	return linked{links: links(body.Bytes(), at)}
}

// links are the addresses that a page at an address leads to. Those with a query are left
// out: calendars and filters have no end of them.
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
