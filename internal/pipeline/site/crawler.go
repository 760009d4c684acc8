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

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fetch"
)

const (
	// PerHost is the maximum number of concurrent requests to one host.
	PerHost = 4
	// MaxDelay caps the crawl delay between two requests to a host.
	MaxDelay = 10 * time.Second
	// maxPause caps the backoff that a host can request.
	maxPause = 2 * time.Minute
)

// ReasonRedirected marks a page that redirects outside its site or to a login page.
const ReasonRedirected = "REDIRECTED"

// ErrLogin is the cause of a [ReasonRedirected] error for a login page within the site.
var ErrLogin = errors.New("site: redirected to a login page")

// Fetcher fetches URLs; a [fetch.Fetcher] is one.
type Fetcher interface {
	FetchChanged(ctx context.Context, url string, known fetch.Validators, w io.Writer) (fetch.Meta, error)
}

// Crawler lists and fetches the pages of websites. It is safe for concurrent use. A node shares
// one Crawler, so that the per-host limits apply across all syncs.
type Crawler struct {
	fetch Fetcher

	mu    sync.Mutex
	hosts map[string]*host
}

// New makes a Crawler.
func New(f Fetcher) *Crawler { return &Crawler{fetch: f, hosts: make(map[string]*host)} }

// host is the rate-limiting state of one host.
type host struct {
	users   int // guarded by the Crawler's mu
	permits chan struct{}

	mu   sync.Mutex
	next time.Time // no request begins before
}

// acquireHost waits until a request to a host is allowed. delay is the host's crawl delay.
func (c *Crawler) acquireHost(ctx context.Context, name string, delay time.Duration) (*host, func(), error) {
	c.mu.Lock()
	h := c.hosts[name]
	if h == nil {
		c.forgetIdle()
		h = &host{permits: make(chan struct{}, PerHost)}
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
	case h.permits <- struct{}{}:
	case <-ctx.Done():
		forget()
		return nil, nil, ctx.Err()
	}
	leave := func() {
		<-h.permits
		forget()
	}
	if err := h.wait(ctx, delay); err != nil {
		leave()
		return nil, nil, err
	}
	return h, leave, nil
}

// forgetIdle drops the hosts that are unused and not backing off.
func (c *Crawler) forgetIdle() {
	for name, h := range c.hosts {
		if h.users == 0 && !h.isBackingOff() {
			delete(c.hosts, name)
		}
	}
}

// isBackingOff reports whether requests to the host must wait.
func (h *host) isBackingOff() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.next.After(time.Now())
}

// wait reserves the next request slot and waits for it.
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
	return ctxtime.Sleep(ctx, at.Sub(now))
}

// pause delays further requests to the host.
func (h *host) pause(d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if until := time.Now().Add(min(d, maxPause)); until.After(h.next) {
		h.next = until
	}
}

type pacingKey struct{}

// WithPacing makes the requests of a context call wait before they queue for their host, which other syncs share.
func WithPacing(ctx context.Context, wait func(context.Context) error) context.Context {
	return context.WithValue(ctx, pacingKey{}, wait)
}

// get fetches one URL within the host's limits.
func (c *Crawler) get(
	ctx context.Context,
	u *url.URL,
	delay time.Duration,
	known fetch.Validators,
	w io.Writer,
) (fetch.Meta, error) {
	if wait, ok := ctx.Value(pacingKey{}).(func(context.Context) error); ok {
		if err := wait(ctx); err != nil {
			return fetch.Meta{}, err
		}
	}
	h, leave, err := c.acquireHost(ctx, u.Host, delay)
	if err != nil {
		return fetch.Meta{}, err
	}
	defer leave()
	meta, err := c.fetch.FetchChanged(ctx, u.String(), known, w)
	if s, ok := errors.AsType[*fetch.StatusError](err); ok && s.IsThrottled() {
		h.pause(max(s.RetryAfter, time.Second))
	}
	return meta, err
}

// Fetch writes a listed page to w, unless it is unchanged according to known.
func (c *Crawler) Fetch(
	ctx context.Context,
	l *Listing,
	p Page,
	known fetch.Validators,
	w io.Writer,
) (fetch.Meta, error) {
	u := canonicalURL(p.URL)
	if u == nil {
		return fetch.Meta{}, notFound("the URL is malformed")
	}
	var page Sample
	meta, err := c.get(ctx, u, l.robots.delay, known, io.MultiWriter(w, &page))
	if err != nil {
		return meta, err
	}
	switch final := canonicalURL(meta.FinalURL); {
	case !l.scope.has(final):
		return meta, &pipeline.Error{
			Stage:   "fetch",
			Reason:  ReasonRedirected,
			Message: fmt.Sprintf("the page redirects outside the site, to %.500s", meta.FinalURL),
		}
	case final.RequestURI() != u.RequestURI() && !l.robots.allows(final.RequestURI()) && !loginPath.MatchString(final.Path):
		return meta, &pipeline.Error{
			Stage:   "fetch",
			Reason:  ReasonRedirected,
			Message: fmt.Sprintf("the page redirects to %.300s, which robots.txt disallows", final.EscapedPath()),
		}
	case final.Path == u.Path:
	case meta.Unchanged && known != (fetch.Validators{}) && l.Has(meta.FinalURL): // the validators were those of another page
		return c.Fetch(ctx, l, p, fetch.Validators{}, w)
	case !meta.Unchanged && isLoginRedirect(u, final, page.Summarize(p.URL, meta.MediaType)):
		return meta, &pipeline.Error{
			Stage:   "fetch",
			Reason:  ReasonRedirected,
			Err:     ErrLogin,
			Message: fmt.Sprintf("the page redirects to a login page, %.300s", final.EscapedPath()),
		}
	}
	return meta, nil
}

// IsGone reports whether err is a 404 or 410 response.
func IsGone(err error) bool {
	s, ok := errors.AsType[*fetch.StatusError](err)
	return ok && (s.Code == http.StatusNotFound || s.Code == http.StatusGone)
}

// isUnavailable reports whether a server has no such file for us. S3 and CloudFront answer 403 for
// a missing file, and some sites redirect every unknown path in a loop.
func isUnavailable(err error) bool {
	s, answered := errors.AsType[*fetch.StatusError](err)
	return answered && s.Code >= 400 && s.Code < 500 && s.Code != http.StatusTooManyRequests &&
		s.Code != http.StatusRequestTimeout ||
		pipeline.ReasonOf(err) == fetch.ReasonTooManyRedirects
}

func notFound(message string) error {
	return &pipeline.Error{Stage: "fetch", Reason: fetch.ReasonURL, Message: message}
}
