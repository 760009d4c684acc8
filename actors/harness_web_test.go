package actors_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fetch"
)

// fakeWeb is the web site at https://example.com. By default, its sitemap lists all pages.
type fakeWeb struct {
	mu     sync.Mutex
	pages  map[string]string // texts by path
	leads  map[string]string // redirect targets by path
	status map[string]int    // error statuses by path
	robots string
	listed []string // the sitemap's paths; nil: all pages
	asked  map[string]int
	sent   map[string]int // responses with a body, by path
	hold   func(ctx context.Context, path string) error
}

const webAddress = "https://example.com"

func newFakeWeb() *fakeWeb {
	return &fakeWeb{
		pages:  map[string]string{},
		leads:  map[string]string{},
		status: map[string]int{},
		asked:  map[string]int{},
		sent:   map[string]int{},
	}
}

func (w *fakeWeb) set(path, text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pages[path] = text
}

func (w *fakeWeb) change(edit func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	edit()
}

// count returns how often a path was requested, and how often its body was sent.
func (w *fakeWeb) count(path string) (asked, sent int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.asked[path], w.sent[path]
}

// FetchChanged implements site.Fetcher.
func (w *fakeWeb) FetchChanged(
	ctx context.Context,
	url string,
	known fetch.Validators,
	to io.Writer,
) (fetch.Meta, error) {
	path := strings.TrimPrefix(url, webAddress)
	w.mu.Lock()
	hold := w.hold
	w.mu.Unlock()
	if hold != nil {
		if err := hold(ctx, path); err != nil {
			return fetch.Meta{}, err
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.asked[path]++
	if to := w.leads[path]; to != "" {
		path, url = to, webAddress+to
	}
	text, there := w.pages[path]
	code := w.status[path]
	switch {
	case path == "/robots.txt" && w.robots != "":
		text, there = w.robots, true
	case path == "/sitemap.xml":
		text, there = w.sitemap(), true
	}
	if code == 0 && !there {
		code = http.StatusNotFound
	}
	if code != 0 {
		return fetch.Meta{}, &pipeline.Error{
			Stage:     "fetch",
			Reason:    fetch.ReasonStatus,
			Message:   fmt.Sprint("status ", code),
			Retryable: code >= 500,
			Err:       &fetch.StatusError{Code: code},
		}
	}
	meta := fetch.Meta{FinalURL: url, MediaType: "text/plain", ETag: fmt.Sprintf("%q", text)}
	if strings.HasPrefix(text, "<html>") {
		meta.MediaType = "text/html"
	}
	if known.ETag == meta.ETag {
		meta.Unchanged = true
		return meta, nil
	}
	w.sent[path]++
	_, err := io.WriteString(to, text)
	return meta, err
}

func (w *fakeWeb) sitemap() string {
	list := w.listed
	if list == nil {
		for path := range w.pages {
			list = append(list, path)
		}
	}
	var b strings.Builder
	b.WriteString("<urlset>")
	for _, path := range list {
		fmt.Fprintf(&b, "<url><loc>%s%s</loc></url>", webAddress, path)
	}
	b.WriteString("</urlset>")
	return b.String()
}
