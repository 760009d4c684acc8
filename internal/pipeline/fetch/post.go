package fetch

import (
	"bytes"
	"context"
	"io"
	"maps"
	"net/http"
	"time"
)

const (
	maxAnswer   = 64 << 10 // bytes that are read of an answer, so that its connection can be used again
	idlePosts   = 30 * time.Second
	idlePerHost = 8
)

// Poster sends messages to addresses that tenants name, under the guard of its [Fetcher]:
// what is dialled is judged in the same way. It follows no redirect, and what is answered but
// the status nobody learns. Unlike a Fetcher it keeps connections for a while, since one
// message follows another: they stay with the address that was judged.
type Poster struct {
	f      *Fetcher
	client *http.Client
}

// Answer is what the server of an address says to a message.
type Answer struct {
	Status     int
	RetryAfter time.Duration // its wish, 0 when it has none; at most a day
}

// Poster makes one with the configuration of f. Close it.
func (f *Fetcher) Poster() *Poster {
	tr := f.client.Transport.(*http.Transport).Clone()
	tr.DisableKeepAlives = false
	tr.IdleConnTimeout, tr.MaxIdleConnsPerHost, tr.MaxIdleConns = idlePosts, idlePerHost, 16*idlePerHost
	return &Poster{f: f, client: &http.Client{Transport: tr, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}}
}

// Close ends the connections that are kept.
func (p *Poster) Close() { p.client.CloseIdleConnections() }

// Check refuses a URL that can never be posted to, without resolving anything. Errors are as
// those of Post.
func (p *Poster) Check(rawURL string) error {
	_, err := p.f.parseURL(rawURL)
	return err
}

// Post sends a message that may arrive twice. Whatever the server answers is an answer; errors
// are as those of [Fetcher.Fetch].
func (p *Poster) Post(ctx context.Context, rawURL string, header http.Header, body []byte) (Answer, error) {
	u, err := p.f.parseURL(rawURL)
	if err != nil {
		return Answer{}, err
	}
	postCtx, cancel := context.WithTimeout(ctx, p.f.cfg.Timeout)
	defer cancel()
	postCtx = context.WithValue(postCtx, fetchKey{}, postCtx)
	req, err := http.NewRequestWithContext(postCtx, http.MethodPost, u.String(), bytes.NewReader(body))
	if err != nil {
		return Answer{}, urlError("it is malformed", withoutURL(err))
	}
	maps.Copy(req.Header, header)
	req.Header.Set("User-Agent", p.f.cfg.UserAgent)
	// Not sent: it lets the client repeat what a kept connection that was just closed did not take.
	req.Header["Idempotency-Key"] = []string{}
	resp, err := p.client.Do(req)
	if err != nil {
		return Answer{}, transportError(ctx, err)
	}
	defer func() { _ = resp.Body.Close() }()
	_, _ = io.CopyN(io.Discard, resp.Body, maxAnswer) // the status is there: what else fails is no failure
	return Answer{Status: resp.StatusCode, RetryAfter: retryAfter(resp.Header.Get("Retry-After"), time.Now())}, nil
}
