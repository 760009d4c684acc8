package site

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"
	"time"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fetch"
)

const (
	// PerHost is how many requests to one host are under way at a time.
	PerHost = 4
	// MaxDelay is the longest time that is kept between two requests to a host.
	MaxDelay = 10 * time.Second
	// maxPause is the longest that a host which asks for a pause is left alone.
	maxPause = 2 * time.Minute
)

// ReasonRedirected is a page that leads out of its site.
const ReasonRedirected = "REDIRECTED"

// Fetcher fetches URLs; a [fetch.Fetcher] is one.
type Fetcher interface {
	FetchChanged(ctx context.Context, url string, known fetch.Known, w io.Writer) (fetch.Meta, error)
}

// Crawler lists and fetches the pages of sites. Its methods may be called from many
// goroutines; all of a node share one, so that a host is asked politely by all together.
type Crawler struct {
	fetch Fetcher

	mu    sync.Mutex
	hosts map[string]*host
}

// New makes a Crawler.
func New(f Fetcher) *Crawler { return &Crawler{fetch: f, hosts: make(map[string]*host)} }

// host is who is asked.
type host struct {
	users int // guarded by the Crawler's mu
	room  chan struct{}

	mu   sync.Mutex
	next time.Time // no request begins before
}

// enter waits for a turn to ask a host. delay is what it wants between two requests.
func (c *Crawler) enter(ctx context.Context, name string, delay time.Duration) (*host, func(), error) {
	c.mu.Lock()
	h := c.hosts[name]
	if h == nil {
		c.forgetIdle()
		h = &host{room: make(chan struct{}, PerHost)}
		c.hosts[name] = h
	}
	h.users++
	c.mu.Unlock()
	forget := func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		h.users--
	}
	select {
	case h.room <- struct{}{}:
	case <-ctx.Done():
		forget()
		return nil, nil, ctx.Err()
	}
	leave := func() {
		<-h.room
		forget()
	}
	if err := h.wait(ctx, delay); err != nil {
		leave()
		return nil, nil, err
	}
	return h, leave, nil
}

// forgetIdle drops the hosts that nobody asks and that want no pause.
func (c *Crawler) forgetIdle() {
	for name, h := range c.hosts {
		if h.users == 0 && !h.rests() {
			delete(c.hosts, name)
		}
	}
}

// rests reports whether the host is to be left alone now.
func (h *host) rests() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.next.After(time.Now())
}

// wait takes the next time at which a request may begin, and waits for it.
func (h *host) wait(ctx context.Context, delay time.Duration) error {
	h.mu.Lock()
	now := time.Now()
	at := h.next
	if at.Before(now) {
		at = now
	}
	h.next = at.Add(delay)
	h.mu.Unlock()
	if !at.After(now) {
		return ctx.Err()
	}
	t := time.NewTimer(at.Sub(now))
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// pause leaves the host alone for a while.
func (h *host) pause(d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if until := time.Now().Add(min(d, maxPause)); until.After(h.next) {
		h.next = until
	}
}

// get fetches one address when it is its turn.
func (c *Crawler) get(ctx context.Context, u *url.URL, delay time.Duration, known fetch.Known, w io.Writer) (fetch.Meta, error) {
	h, leave, err := c.enter(ctx, u.Host, delay)
	if err != nil {
		return fetch.Meta{}, err
	}
	defer leave()
	meta, err := c.fetch.FetchChanged(ctx, u.String(), known, w)
	if s, ok := errors.AsType[*fetch.StatusError](err); ok && s.Later() {
		h.pause(max(s.RetryAfter, time.Second))
	}
	return meta, err
}

// Fetch writes a page of a listing to w, unless it is as known says.
func (c *Crawler) Fetch(ctx context.Context, l *Listing, p Page, known fetch.Known, w io.Writer) (fetch.Meta, error) {
	u := cleaned(p.URL)
	if u == nil {
		return fetch.Meta{}, notFound("the URL is malformed")
	}
	meta, err := c.get(ctx, u, l.robots.delay, known, w)
	if err == nil && !l.scope.has(cleaned(meta.FinalURL)) {
		return meta, &pipeline.Error{Stage: "fetch", Reason: ReasonRedirected, Message: fmt.Sprintf("the page redirects outside the site, to %.500s", meta.FinalURL)}
	}
	return meta, err
}

// IsGone reports whether an error says that there is no such page any more.
func IsGone(err error) bool {
	s, ok := errors.AsType[*fetch.StatusError](err)
	return ok && (s.Code == http.StatusNotFound || s.Code == http.StatusGone)
}

func notFound(message string) error {
	return &pipeline.Error{Stage: "fetch", Reason: fetch.ReasonURL, Message: message}
}
