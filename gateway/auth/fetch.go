package auth

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"time"
)

// maxDocumentBytes bounds a discovery response.
const maxDocumentBytes = 64 << 10

// newClient creates the HTTP client for issuers. It follows no redirects, so it contacts only configured addresses.
func newClient() *http.Client {
	return &http.Client{
		CheckRedirect: refuseRedirect,
		Transport: &http.Transport{
			Proxy:                  http.ProxyFromEnvironment,
			DialContext:            (&net.Dialer{Timeout: fetchTime}).DialContext,
			TLSHandshakeTimeout:    fetchTime,
			ResponseHeaderTimeout:  fetchTime,
			MaxResponseHeaderBytes: 64 << 10,
			IdleConnTimeout:        time.Second,
			DisableKeepAlives:      true, // requests are rare
			ForceAttemptHTTP2:      true,
		},
	}
}

func refuseRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// get reads a document of at most limit bytes.
func get(ctx context.Context, c *http.Client, from string, limit int64) ([]byte, error) {
	if err := checkURL(from); err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, from, http.NoBody)
	if err != nil {
		return nil, err
	}
	return send(c, req, limit)
}

// send returns the body of a successful response, if it has at most limit bytes.
func send(c *http.Client, req *http.Request, limit int64) ([]byte, error) {
	from := req.URL.String()
	req.Header.Set("Accept", "application/json")
	res, err := c.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = res.Body.Close() }()
	if res.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s returned HTTP %d", from, res.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, limit+1))
	if err == nil && int64(len(body)) > limit {
		err = fmt.Errorf("%s returned more than %d bytes", from, limit)
	}
	return body, err
}

// discovery is an issuer's discovery document.
type discovery struct {
	Issuer string `json:"issuer"`
	Keys   string `json:"jwks_uri"`
	Endpoints

	Userinfo string          `json:"userinfo_endpoint"`
	Scopes   json.RawMessage `json:"scopes_supported"` // raw, so that a malformed list does not make the keys unreadable
}

// discover asks an issuer where its keys and endpoints are (OpenID Connect Discovery 1.0, §4).
func discover(ctx context.Context, c *http.Client, issuer string) (discovery, error) {
	body, err := get(ctx, c, strings.TrimSuffix(issuer, "/")+"/.well-known/openid-configuration", maxDocumentBytes)
	if err != nil {
		return discovery{}, err
	}
	var doc discovery
	if err := json.Unmarshal(body, &doc); err != nil {
		return discovery{}, fmt.Errorf("%w: the OIDC discovery document is not valid JSON", ErrKeySet)
	}
	if doc.Issuer != issuer {
		return discovery{}, fmt.Errorf("%w: the OIDC discovery document names a different issuer, %.256q",
			ErrKeySet, doc.Issuer)
	}
	return doc, nil
}

// checkURL accepts https, and http on loopback.
func checkURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.User != nil || u.Fragment != "" {
		return fmt.Errorf("%.256q must be an absolute URL without credentials or fragment", text)
	}
	if u.Scheme != "https" && (u.Scheme != "http" || !local(u.Hostname())) {
		return fmt.Errorf("%.256q must use https", text)
	}
	return nil
}

func local(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.Unmap().IsLoopback()
}

// source returns the function that reads an issuer's keys.
func (c *IssuerConfig) source(client *http.Client) func(context.Context) ([]byte, error) {
	switch {
	case c.File != "":
		return func(context.Context) ([]byte, error) { return readSet(c.File) }
	case c.URL != "":
		return func(ctx context.Context) ([]byte, error) { return get(ctx, client, c.URL, maxSetBytes) }
	}
	return func(ctx context.Context) ([]byte, error) {
		doc, err := discover(ctx, client, c.Issuer)
		if err != nil {
			return nil, err
		}
		return get(ctx, client, doc.Keys, maxSetBytes)
	}
}

func readSet(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	text, err := io.ReadAll(io.LimitReader(f, maxSetBytes+1))
	if err == nil && len(text) > maxSetBytes {
		err = fmt.Errorf("%s is larger than %d bytes", path, maxSetBytes)
	}
	return text, err
}
