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
	maxDrainBytes   = 64 << 10 // response bytes drained so that the connection can be reused
	idleConnTimeout = 30 * time.Second
	idlePerHost     = 8
)

// Poster posts to tenant-supplied URLs with the SSRF protection of its [Fetcher]. It follows no
// redirects and never exposes the response body. Unlike a Fetcher, it keeps connections alive for
// subsequent messages; they stay connected to the address that was checked.
type Poster struct {
	f      *Fetcher
	client *http.Client
}

// PostResponse is the response to a post.
type PostResponse struct {
	Status     int
	RetryAfter time.Duration // from Retry-After, at most a day; 0 if absent
}

// Poster returns a poster with the configuration of f. The caller must close it.
func (f *Fetcher) Poster() *Poster {
	tr := f.client.Transport.(*http.Transport).Clone()
	tr.DisableKeepAlives = false
	tr.IdleConnTimeout, tr.MaxIdleConnsPerHost, tr.MaxIdleConns = idleConnTimeout, idlePerHost, 16*idlePerHost
	return &Poster{
		f: f,
		client: &http.Client{
			Transport:     tr,
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
}

// Close closes idle connections.
func (p *Poster) Close() { p.client.CloseIdleConnections() }

// Check refuses a URL that can never be posted to, without resolving anything. Errors are as
// those of Post.
func (p *Poster) Check(rawURL string) error {
	_, err := p.f.parseURL(rawURL)
	return err
}

// Post sends a message, which may be delivered twice. Any HTTP status counts as a response. Errors
// are those of [Fetcher.Fetch].
func (p *Poster) Post(ctx context.Context, rawURL string, header http.Header, body []byte) (PostResponse, error) {
	u, err := p.f.parseURL(rawURL)
	if err != nil {
		return PostResponse{}, err
	}
	postCtx, cancel := context.WithTimeout(ctx, p.f.cfg.Timeout)
	defer cancel()
	postCtx = context.WithValue(postCtx, fetchKey{}, postCtx)
	req, err := http.NewRequestWithContext(postCtx, http.MethodPost, u.String(), bytes.NewReader(body))
	if err != nil {
		return PostResponse{}, urlError("it is malformed", WithoutURL(err))
	}
	maps.Copy(req.Header, header)
	req.Header.Set("User-Agent", p.f.cfg.UserAgent)
	// The empty header is not sent. It lets the client retry when an idle connection has just been closed.
	req.Header["Idempotency-Key"] = []string{}
	resp, err := p.client.Do(req)
	if err != nil {
		return PostResponse{}, transportError(ctx, err)
	}
	defer func() { _ = resp.Body.Close() }()
	_, _ = io.CopyN(io.Discard, resp.Body, maxDrainBytes) // the status has arrived, so read errors do not matter
	return PostResponse{Status: resp.StatusCode, RetryAfter: RetryAfter(resp)}, nil
}
