// Package fetch downloads URL sources. Tenants choose the URLs and the requests come from inside
// the server's network, so its main duty is to prevent SSRF: it reaches only the public Internet.
//
// Invariants:
//
//   - The dialled address is checked after resolution, in the socket's control hook, on every hop.
//     DNS rebinding therefore gains nothing.
//   - A nonexistent host and one with only blocked addresses yield the same error, so internal
//     names cannot be enumerated.
//   - With a configured proxy, every address of the host is checked before the request. The proxy
//     resolves the name again, so it must block private addresses too.
//   - No referrer is sent, and no cookies or credentials except those of [WithHeader]. At most
//     maxRedirects redirects are followed, meta refreshes included, each checked like the first URL.
//   - At most MaxBytes decoded bytes are written, regardless of headers and compression.
//   - Every connection is closed when Fetch returns.
package fetch

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Config configures a [Fetcher]. Zero fields take the defaults named here.
type Config struct {
	AllowedNetworks  []netip.Prefix // non-public networks that may be dialled; default none
	AllowedAddresses []string       // results of [ParseAllowedAddress], which bypass the guard and the proxy
	AllowLoopback    bool           // any port of a loopback address may be dialled
	NAT64            []netip.Prefix // public NAT64 prefixes (RFC 6052); the embedded IPv4 address is checked
	Ports            []uint16       // default 80, 443, 8080, 8443
	MaxBytes         int64          // decoded bytes; default 64 MiB
	Timeout          time.Duration  // of the whole fetch; default 60 s
	HeaderTimeout    time.Duration  // from request to response header, each hop; default 15 s
	UserAgent        string         // default "granary-fetch/1"
	RootCAs          *x509.CertPool // default: those of the system
	Proxy            *url.URL       // HTTP proxy for public destinations; default none
	ProxyResolves    bool           // names that Lookup cannot resolve go to the proxy unchecked
	// Lookup resolves a host name. Default: the system's resolver.
	Lookup func(ctx context.Context, host string) ([]netip.Addr, error)
}

// Limits of a connection that no operator needs to change.
const (
	dialTimeout    = 10 * time.Second // per address
	maxAddresses   = 8                // addresses tried per host name
	maxHeaderBytes = 64 << 10
	maxRedirects   = 5
)

// Fetcher fetches URLs. It keeps no connections between fetches, and its
// methods may be called from many goroutines.
type Fetcher struct {
	cfg    Config
	policy policy
	client *http.Client
	// publicPorts are allowed besides Config.Ports, but only at public addresses.
	publicPorts []uint16
	// connect opens a socket. Its control hook checks the address.
	connect func(ctx context.Context, network, address string) (net.Conn, error)
}

// Meta describes a fetched document.
type Meta struct {
	FinalURL     string // after redirects
	MediaType    string // Content-Type with its parameters, as sent
	FileName     string // base name, of Content-Disposition or of the path; may be ""
	ETag         string
	LastModified string // as sent; "" when the document may have changed again in the same second
	Size         int64  // decoded bytes written
	SHA256       string // of those bytes, lower case hex
	Unchanged    bool   // the server replied 304 Not Modified; nothing was written
}

// Validators holds the cache validators of a previous fetch.
type Validators struct{ ETag, LastModified string }

// New makes a Fetcher.
func New(c Config) *Fetcher {
	if len(c.Ports) == 0 {
		c.Ports = []uint16{80, 443, 8080, 8443}
	}
	c.MaxBytes = cmp.Or(max(c.MaxBytes, 0), 64<<20)
	c.Timeout = cmp.Or(max(c.Timeout, 0), time.Minute)
	c.HeaderTimeout = cmp.Or(max(c.HeaderTimeout, 0), 15*time.Second)
	c.UserAgent = cmp.Or(c.UserAgent, "granary-fetch/1")
	if c.Lookup == nil {
		c.Lookup = func(ctx context.Context, host string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		}
	}
	f := &Fetcher{cfg: c, policy: policy{allowed: slices.Clone(c.AllowedNetworks), nat64: slices.Clone(c.NAT64)}}
	if c.AllowLoopback {
		f.policy.allowed = append(f.policy.allowed, loopbackPrefixes...)
	}
	f.connect = (&net.Dialer{Timeout: dialTimeout, Control: f.control}).DialContext
	var proxy func(*http.Request) (*url.URL, error) // never that of the environment
	if c.Proxy != nil {
		proxy = f.chooseProxy
	}
	f.client = &http.Client{
		Transport: &http.Transport{
			Proxy:                  proxy,
			DialContext:            f.dial,
			DisableKeepAlives:      true,
			ResponseHeaderTimeout:  c.HeaderTimeout,
			TLSHandshakeTimeout:    dialTimeout,
			MaxResponseHeaderBytes: maxHeaderBytes,
			TLSClientConfig:        &tls.Config{RootCAs: c.RootCAs, MinVersion: tls.VersionTLS12},
		},
		CheckRedirect: f.redirect,
	}
	return f
}

// Fetch writes the document at rawURL to w. It returns *pipeline.Error with
// Stage "fetch" and one of the Reason constants, or an error of w, or one that
// wraps ctx.Err() when the caller gave up. On failure w may hold a part.
func (f *Fetcher) Fetch(ctx context.Context, rawURL string, w io.Writer) (Meta, error) {
	return f.FetchChanged(ctx, rawURL, Validators{}, w)
}

// FetchChanged is Fetch as a conditional request.
func (f *Fetcher) FetchChanged(ctx context.Context, rawURL string, known Validators, w io.Writer) (Meta, error) {
	u, err := f.parseURL(rawURL)
	if err != nil {
		return Meta{}, err
	}
	fetchCtx, cancel := context.WithTimeout(ctx, f.cfg.Timeout)
	defer cancel()
	fetchCtx = context.WithValue(fetchCtx, fetchKey{}, fetchCtx)
	for refreshes := 0; ; refreshes++ {
		resp, err := f.get(fetchCtx, u, known)
		if err != nil {
			return Meta{}, transportError(ctx, err)
		}
		meta, next, err := f.receive(ctx, resp, known, w)
		_ = resp.Body.Close()
		if next == nil {
			if refreshes > 0 { // the next request goes to the first URL, to which they do not apply
				meta.ETag, meta.LastModified = "", ""
			}
			return meta, err
		}
		if refreshes >= maxRedirects {
			return Meta{}, tooManyRedirects()
		}
		if u, err = f.parseURL(next.String()); err != nil {
			return Meta{}, err
		}
		known = Validators{}
	}
}

// get sends a request, and follows HTTP redirects.
func (f *Fetcher) get(ctx context.Context, u *url.URL, known Validators) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, urlError("it is malformed", WithoutURL(err))
	}
	req.Header.Set("User-Agent", f.cfg.UserAgent)
	if known.ETag != "" {
		req.Header.Set("If-None-Match", known.ETag)
	}
	if known.LastModified != "" {
		req.Header.Set("If-Modified-Since", known.LastModified)
	}
	setSecretHeader(req)
	return f.client.Do(req)
}

// receive writes the body of a response to w, unless it is a page that redirects to refresh.
func (f *Fetcher) receive(
	ctx context.Context,
	resp *http.Response,
	known Validators,
	w io.Writer,
) (meta Meta, refresh *url.URL, err error) {
	meta = metaOf(resp)
	if resp.StatusCode == http.StatusNotModified && known != (Validators{}) {
		meta.Unchanged = true
		return meta, nil, nil
	}
	if err := f.checkResponse(resp); err != nil {
		return Meta{}, nil, err
	}
	body := &countingReader{r: resp.Body, limit: f.cfg.MaxBytes, sum: sha256.New()}
	var start []byte
	if isHTML(resp) {
		if start, err = io.ReadAll(io.LimitReader(body, refreshWindow)); err != nil {
			return Meta{}, nil, transportError(ctx, err)
		}
		if refresh = findRefresh(resp, start); refresh != nil {
			return Meta{}, refresh, nil
		}
	}
	if _, err := io.Copy(w, io.MultiReader(bytes.NewReader(start), body)); err != nil {
		if body.err == nil {
			return Meta{}, nil, fmt.Errorf("fetch: store the document: %w", err)
		}
		return Meta{}, nil, transportError(ctx, body.err)
	}
	meta.Size, meta.SHA256 = body.n, hex.EncodeToString(body.sum.Sum(nil))
	return meta, nil, nil
}

// checkResponse accepts a response that carries the document in an encoding that the transport has decoded.
func (f *Fetcher) checkResponse(resp *http.Response) error {
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusNonAuthoritativeInfo {
		return statusError(resp)
	}
	if enc := resp.Header.Get("Content-Encoding"); enc != "" && !strings.EqualFold(enc, "identity") {
		return fetchError(ReasonEncoding, "the server used an unsupported content encoding", false, nil)
	}
	if resp.ContentLength > f.cfg.MaxBytes {
		return tooLarge(f.cfg.MaxBytes)
	}
	return nil
}

func tooLarge(limit int64) error {
	return fetchError(ReasonTooLarge, fmt.Sprintf("the document exceeds the size limit of %d bytes", limit), false, nil)
}

func tooManyRedirects() error {
	return fetchError(ReasonTooManyRedirects, fmt.Sprintf("more than %d redirects", maxRedirects), false, nil)
}

// redirect checks the next hop.
func (f *Fetcher) redirect(req *http.Request, via []*http.Request) error {
	if len(via) > maxRedirects {
		return tooManyRedirects()
	}
	req.Header.Del("Referer")
	setSecretHeader(req)
	return f.checkURL(req.URL)
}

// fetchKey is the context key under which dial finds the fetch's context.
type fetchKey struct{}

// dial resolves the host and connects to the first reachable address. It stops when the fetch
// ends. The transport would keep dialling for a later request, which never comes, so unresponsive
// hosts would leak goroutines and sockets.
func (f *Fetcher) dial(ctx context.Context, network, hostPort string) (_ net.Conn, err error) {
	if fetch, ok := ctx.Value(fetchKey{}).(context.Context); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(fetch, cancel)()
		defer func() {
			if err != nil && fetch.Err() != nil { // report the timeout, not the cancellation that it caused
				err = fetch.Err()
			}
		}()
	}
	if f.isProxy(hostPort) {
		return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, hostPort)
	}
	if target := (&url.URL{Host: hostPort}); f.isAllowed(target) {
		return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, addressOf(target))
	}

	host, port, err := net.SplitHostPort(hostPort)
	if err != nil {
		return nil, err
	}
	addrs, err := f.lookup(ctx, host)
	if err != nil {
		return nil, err
	}
	var errs, refused []error
	for _, a := range addrs[:min(len(addrs), maxAddresses)] {
		conn, err := f.connect(ctx, network, net.JoinHostPort(a.Unmap().String(), port))
		if err == nil {
			return conn, nil
		}
		if _, not := errors.AsType[*refusedError](err); not {
			refused = append(refused, err)
		} else {
			errs = append(errs, err)
		}
		if ctx.Err() != nil {
			break
		}
	}
	if len(errs) == 0 {
		return nil, unresolvedError(errors.Join(refused...))
	}
	return nil, errors.Join(errs...)
}

// lookup resolves a host, which may be an address.
func (f *Fetcher) lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	if a, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{a}, nil
	}
	addrs, err := f.cfg.Lookup(ctx, host)
	if err == nil && len(addrs) == 0 {
		err = &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return addrs, err
}

// control checks the actual destination of every socket just before it connects.
func (f *Fetcher) control(_, address string, _ syscall.RawConn) error {
	ap, err := netip.ParseAddrPort(address)
	if err != nil {
		return &refusedError{err}
	}
	isPublicService := slices.Contains(f.publicPorts, ap.Port()) && !f.policy.isException(ap.Addr())
	if err := f.checkPort(ap.Port(), ap.Addr().IsLoopback()); err != nil && !isPublicService {
		return err
	}
	if err := f.policy.check(ap.Addr()); err != nil {
		return &refusedError{err}
	}
	return nil
}
