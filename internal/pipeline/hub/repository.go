package hub

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/fetch"
)

const (
	// idleTimeout is how long the hub may send nothing before a request fails.
	idleTimeout = time.Minute
	// maxListingBytes bounds a response of the hub's API.
	maxListingBytes = 32 << 20
)

var (
	// ErrNotOnHub means that the hub has no such model or revision, or denies access to it.
	ErrNotOnHub = errors.New("the hub does not provide this model")

	errIdle     = fmt.Errorf("no data for %s", idleTimeout)
	validCommit = lazyregexp.New(`^[0-9a-f]{40,64}$`)
)

// file is an entry of a repository's tree.
type file struct {
	Type string `json:"type"`
	Path string `json:"path"`
	Size int64  `json:"size"`
	OID  string `json:"oid"` // the Git blob's hash
	LFS  *struct {
		OID string `json:"oid"` // SHA-256 of the content
	} `json:"lfs"`
}

// repository is one commit of a model on the hub.
type repository struct {
	name, commit string
	files        []file
	options      PullOptions
}

// openRepository resolves the revision to a commit, so that all files are of one version.
func openRepository(ctx context.Context, name string, o PullOptions) (*repository, error) {
	if u, err := url.Parse(o.endpoint()); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("HF_ENDPOINT must be an http or https URL, such as " + DefaultEndpoint)
	}
	r := &repository{name: name, options: o}
	var revision struct {
		Commit string `json:"sha"`
	}
	wanted := cmp.Or(o.Revision, PinnedRevision(name), "main")
	if err := r.getJSON(ctx, "/revision/"+url.PathEscape(wanted), &revision); err != nil {
		return nil, err
	}
	if !validCommit.MatchString(revision.Commit) {
		return nil, fmt.Errorf("%s: the hub's response names no commit; check HF_ENDPOINT", name)
	}
	if IsCommit(wanted) && revision.Commit != wanted {
		return nil, fmt.Errorf(
			"%s: the hub offers the commit %s instead of %s; check HF_ENDPOINT",
			name,
			revision.Commit,
			wanted,
		)
	}

	r.commit = revision.Commit
	if err := r.getJSON(ctx, "/tree/"+r.commit+"?recursive=true", &r.files); err != nil {
		return nil, err
	}
	return r, nil
}

func (r *repository) getJSON(ctx context.Context, path string, into any) error {
	response, err := r.get(ctx, "/api/models/"+r.name+path, 0)
	if err != nil {
		return fmt.Errorf("%s: %w", r.name, err)
	}
	defer func() { _ = response.Body.Close() }()
	if err := json.NewDecoder(io.LimitReader(response.Body, maxListingBytes)).Decode(into); err != nil {
		return fmt.Errorf("%s: cannot read the hub's response; check HF_ENDPOINT: %w", r.name, err)
	}
	return nil
}

// get requests a path from an offset on. The client follows redirects to the hub's storage, and
// does not send the token to another domain.
func (r *repository) get(ctx context.Context, path string, offset int64) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	body := &watchedBody{ctx: ctx, cancel: cancel, timer: time.AfterFunc(idleTimeout, func() { cancel(errIdle) })}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.options.endpoint()+path, nil)
	if err != nil {
		body.stop()
		return nil, fetch.WithoutURL(err)
	}
	request.Header.Set("User-Agent", "granary")
	request.Header.Set("Accept-Encoding", "identity") // offsets refer to the file itself
	if token := strings.TrimSpace(r.options.Token); token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	if offset > 0 {
		request.Header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	response, err := cmp.Or(r.options.Client, http.DefaultClient).Do(request)
	if err != nil {
		body.stop()
		return nil, fmt.Errorf("cannot reach the hub at %s: %w; check the network, or set HF_ENDPOINT to a mirror",
			request.URL.Host, fetch.WithoutURL(err))
	}
	body.ReadCloser, response.Body = response.Body, body
	switch response.StatusCode {
	case http.StatusOK, http.StatusPartialContent:
		return response, nil
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound:
		err = fmt.Errorf("%w (HTTP %d); check its name and revision, and set HF_TOKEN if it is private or gated",
			ErrNotOnHub, response.StatusCode)
	default:
		err = fmt.Errorf("the hub responded with HTTP %d; try again later", response.StatusCode)
	}
	_ = body.Close()
	return nil, err
}

// watchedBody cancels its request when no data arrives for idleTimeout.
type watchedBody struct {
	io.ReadCloser
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
}

func (b *watchedBody) Read(p []byte) (int, error) {
	b.timer.Reset(idleTimeout)
	n, err := b.ReadCloser.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = cmp.Or(context.Cause(b.ctx), err)
	}
	return n, err
}

func (b *watchedBody) Close() error {
	defer b.stop()
	return b.ReadCloser.Close()
}

func (b *watchedBody) stop() {
	b.timer.Stop()
	b.cancel(nil)
}
