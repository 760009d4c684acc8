package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/breaker"
)

const (
	dialTimeout  = 5 * time.Second
	abortTimeout = 10 * time.Second
	// idleTimeout ends a request during which no byte moves. Only [Client.WithRetries] retries it, so that other
	// callers get the cause before their own deadline.
	idleTimeout = 15 * time.Second
	// maxResponse is the largest response other than an object's content, in bytes.
	maxResponse = 8 << 20
	// defaultPartSize is the size of a multipart upload's parts. A smaller object takes one request.
	defaultPartSize = 16 << 20
	// maxUnansweredAttempts limits the attempts at a store that has never responded. Its address is probably
	// wrong, and the whole retry window would only hide that.
	maxUnansweredAttempts = 3
)

// BackupRetryWindow is how long each request of a backup is retried, see [Client.WithRetries].
const BackupRetryWindow = 2 * time.Minute

// Environment variables that the server and the command line read.
const (
	EnvURL             = "GRANARY_BUCKET_URL"
	EnvRegion          = "GRANARY_BUCKET_REGION"
	EnvCredentials     = "GRANARY_BUCKET_CREDENTIALS"
	EnvAccessKeyID     = "GRANARY_BUCKET_ACCESS_KEY_ID"
	EnvSecretAccessKey = "GRANARY_BUCKET_SECRET_ACCESS_KEY"
)

// Config configures a [Client].
type Config struct {
	Endpoint, Bucket string
	Prefix           string // folder of all keys; may be empty
	Region           string
	Addressing       string // as for [Locate]; default "auto"
	CAFile           string // replaces the system's certificate authorities
	Credentials      CredentialSource
	SpoolDir         string           // for the part that is being uploaded; default: the system's temporary directory
	PartSize         int64            // default 16 MiB
	Breaker          *breaker.Breaker // nil creates a private breaker without a probe
}

// Client reads and writes the objects below one prefix. Its keys are relative to that prefix.
type Client struct {
	cfg    Config
	bucket Bucket
	prefix string
	http   *http.Client

	retryWindow time.Duration // 0: only the breaker's immediate retries
	responded   *atomic.Bool  // the store has responded to some request
}

// ParseURL splits s3://BUCKET/KEY. ok is false for anything else, such as a file's path.
func ParseURL(s string) (bucket, key string, ok bool) {
	rest, ok := strings.CutPrefix(s, "s3://")
	bucket, key, _ = strings.Cut(rest, "/")
	return bucket, key, ok
}

// New checks the configuration. It sends no request.
func New(cfg Config) (*Client, error) {
	cfg.Addressing, cfg.PartSize = cmp.Or(cfg.Addressing, "auto"), cmp.Or(cfg.PartSize, defaultPartSize)
	endpoint, err := url.Parse(cfg.Endpoint)
	prefix := strings.Trim(cfg.Prefix, "/")
	switch {
	case err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || endpoint.Hostname() == "" || endpoint.User != nil || strings.ContainsAny(cfg.Endpoint, "?#"):
		return nil, errors.New("url must be the store's endpoint, such as https://s3.eu-central-1.amazonaws.com")
	case !IsBucketName(cfg.Bucket):
		return nil, fmt.Errorf("%q is not a bucket's name", cfg.Bucket)
	case prefix != "" && slices.ContainsFunc(strings.Split(prefix, "/"), func(s string) bool { return strings.Trim(s, ".") == "" }):
		return nil, fmt.Errorf("prefix %q must be a path such as granary/production", cfg.Prefix)
	case !slices.Contains([]string{"auto", "path", "virtual"}, cfg.Addressing):
		return nil, fmt.Errorf("addressing %q must be auto, path or virtual", cfg.Addressing)
	}
	transport, err := newTransport(cfg.CAFile)
	if err != nil {
		return nil, err
	}
	c := &Client{
		cfg:       cfg,
		responded: new(atomic.Bool),
		bucket:    Locate(*endpoint, cfg.Bucket, cfg.Region, cfg.Addressing),
		prefix:    strings.TrimPrefix(prefix+"/", "/"),
		http: &http.Client{
			Transport:     transport,
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
	if cfg.Breaker == nil {
		cfg.Breaker = breaker.New(breaker.Config{}).For(breaker.Bucket, cfg.Bucket)
	} else {
		cfg.Breaker.SetProbe(c.probe)
	}
	c.cfg.Breaker = cfg.Breaker.WithRules(breaker.Rules{
		IsFailure:   isFailure,
		IsRetryable: func(err error) bool { return !errors.Is(err, os.ErrDeadlineExceeded) },
	})
	return c, nil
}

// WithRetries returns a client for long jobs, which shares the connections of c. It retries each request with
// backoff until window has passed, and resumes broken downloads.
func (c *Client) WithRetries(window time.Duration) *Client {
	derived := *c
	derived.retryWindow = window
	return &derived
}

func isFailure(err error) bool { return !IsRejection(err) }

func (c *Client) retry(ctx context.Context, attempt func(context.Context) error) error {
	if c.retryWindow == 0 {
		return c.cfg.Breaker.Retry(ctx, attempt)
	}

	attempts := 0
	patient := c.cfg.Breaker.WithRules(breaker.Rules{
		IsFailure:   isFailure,
		IsRetryable: func(error) bool { return c.responded.Load() || attempts < maxUnansweredAttempts },
	})
	return patient.RetryFor(ctx, c.retryWindow, func(ctx context.Context) error {
		attempts++
		return attempt(ctx)
	})
}

func newTransport(caFile string) (*http.Transport, error) {
	t := &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		MaxIdleConnsPerHost: 32,
		IdleConnTimeout:     idleTimeout / 2,
		DisableCompression:  true,
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return idleConn{conn}, nil
		},
	}
	if caFile == "" {
		return t, nil
	}
	pem, err := os.ReadFile(caFile)
	if err != nil {
		return nil, err
	}
	t.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	if !t.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s has no PEM certificate", caFile)
	}
	return t, nil
}

// idleConn times out when neither direction makes progress. A transfer itself may take any time.
type idleConn struct{ net.Conn }

func (c idleConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(idleTimeout)) // if the connection is closed, Read reports it
	return c.Conn.Read(p)
}

func (c idleConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(idleTimeout)) // if the connection is closed, Write reports it
	return c.Conn.Write(p)
}

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// URL returns s3://BUCKET/PREFIX/KEY.
func (c *Client) URL(key string) string {
	return strings.TrimSuffix("s3://"+c.cfg.Bucket+"/"+c.prefix+key, "/")
}

// request is one call. An empty key addresses the bucket.
type request struct {
	method, key string
	query       url.Values
	body        *io.SectionReader
	md5         []byte
	byteRange   string // such as 100-; empty for the whole object
}

func (r request) withBody(data []byte) request {
	sum := md5.Sum(data)
	r.body, r.md5 = io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))), sum[:]
	return r
}

// send makes one attempt. The caller closes the body of a successful response.
func (c *Client) send(ctx context.Context, r request) (*http.Response, error) {
	address := strings.TrimSuffix(c.bucket.URL.String(), "/") + "/"
	if r.key != "" {
		address += KeyPath(c.prefix + r.key)[1:]
	}
	req, err := http.NewRequestWithContext(ctx, r.method, address, nil)
	if err != nil {
		return nil, err
	}
	req.URL.RawQuery = strings.ReplaceAll(r.query.Encode(), "+", "%20")
	if r.body != nil && r.body.Size() > 0 {
		req.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(io.NewSectionReader(r.body, 0, r.body.Size())), nil }
		req.Body, _ = req.GetBody()
		req.ContentLength = r.body.Size()
		req.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(r.md5))
	}
	if r.byteRange != "" {
		req.Header.Set("Range", "bytes="+r.byteRange)
	}

	key, err := c.cfg.Credentials(ctx)
	if err != nil {
		return nil, err
	}
	c.bucket.Sign(req, key)

	resp, err := c.http.Do(req)
	if err != nil {
		return nil, err
	}
	c.responded.Store(true)
	if resp.StatusCode/100 == 2 {
		return resp, nil
	}

	data, _ := readBody(resp) // without a body, the status decides
	return nil, &Error{Status: resp.StatusCode, Code: errorCode(data)}
}

func readBody(resp *http.Response) ([]byte, error) {
	defer func() { _ = resp.Body.Close() }() // read-only
	return io.ReadAll(io.LimitReader(resp.Body, maxResponse))
}

func errorCode(data []byte) string {
	var doc struct {
		XMLName xml.Name `xml:"Error"`
		Code    string
	}
	_ = xml.Unmarshal(data, &doc) // a document that is not an error has no code
	return doc.Code
}

// call sends a request with retries, and returns the whole response.
func (c *Client) call(ctx context.Context, r request) (data []byte, header http.Header, err error) {
	err = c.retry(ctx, func(ctx context.Context) error {
		resp, err := c.send(ctx, r) //nolint:bodyclose // readBody closes it
		if err != nil {
			return err
		}
		header = resp.Header
		if data, err = readBody(resp); err == nil && errorCode(data) != "" { // S3 can send an error with status 200
			err = &Error{Status: resp.StatusCode, Code: errorCode(data)}
		}
		return err
	})
	return data, header, err
}

// callXML is like call, and decodes the XML response.
func (c *Client) callXML(ctx context.Context, r request, into any) error {
	data, _, err := c.call(ctx, r)
	if err == nil && xml.Unmarshal(data, into) != nil {
		return errMalformed
	}
	return err
}

var errMalformed = errors.New("the response is not S3's; check that the URL is the store's S3 endpoint")

func (c *Client) probe(ctx context.Context) error {
	resp, err := c.send(ctx, request{method: http.MethodGet, key: "probe"})
	if err == nil {
		return resp.Body.Close()
	}
	if IsRejection(err) {
		return nil
	}
	return err
}

// Put writes a small object.
func (c *Client) Put(ctx context.Context, key string, data []byte) error {
	_, _, err := c.call(ctx, request{method: http.MethodPut, key: key}.withBody(data))
	return err
}

// Delete deletes an object, if it exists.
func (c *Client) Delete(ctx context.Context, key string) error {
	_, _, err := c.call(ctx, request{method: http.MethodDelete, key: key})
	if IsNotFound(err) {
		return nil
	}
	return err
}
