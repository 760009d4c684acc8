package fetch

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// servicePorts are the standard ports of IMAP, IMAP over TLS, MySQL and PostgreSQL. In a private network they
// need Config.Ports, so that allowing the network for its web servers does not open its databases.
var servicePorts = []uint16{143, 993, 3306, 5432}

// Dialer opens TCP connections for connectors that do not speak HTTP. It has the address guard and the proxy of a
// [Fetcher], and also allows the standard ports of mail and database servers at public addresses.
type Dialer struct{ f *Fetcher }

// Dialer returns a dialer with the fetcher's configuration.
func (f *Fetcher) Dialer() *Dialer {
	d := &Dialer{f: New(f.cfg)}
	d.f.publicPorts = servicePorts
	return d
}

// Dial connects to "host:port", and fails with the errors of [Fetcher.Fetch]. ctx does not affect the connection
// once it is open.
func (d *Dialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	limited, cancel := context.WithTimeout(ctx, d.f.cfg.Timeout)
	defer cancel()

	conn, err := d.dial(limited, address)
	if err == nil {
		return conn, nil
	}
	if e, ok := errors.AsType[*pipeline.Error](err); ok && e.Reason == ReasonURL {
		message := strings.Replace(e.Message, cannotFetch, "the host cannot be reached: ", 1)
		return nil, fetchError(e.Reason, message, false, e.Err)
	}
	return nil, transportError(ctx, err)
}

func (d *Dialer) dial(ctx context.Context, address string) (net.Conn, error) {
	target, err := d.parseAddress(address)
	if err != nil {
		return nil, err
	}

	if d.f.cfg.Proxy != nil {
		req := (&http.Request{Method: http.MethodConnect, URL: target, Header: http.Header{}}).WithContext(ctx)
		proxy, err := d.f.chooseProxy(req)
		if err != nil {
			return nil, err
		}
		if proxy != nil {
			return d.tunnel(req, proxy)
		}
	}
	return d.f.dial(ctx, "tcp", target.Host)
}

// parseAddress checks an address as it is written. The socket's hook checks the address that is dialled.
func (d *Dialer) parseAddress(address string) (*url.URL, error) {
	target, err := url.Parse("//" + address)
	if err != nil || target.Host != address || target.Hostname() == "" || target.Port() == "" {
		return nil, urlError("its address must be a host and a port", nil)
	}
	if d.f.isAllowed(target) {
		return target, nil
	}

	addr, notLiteral := netip.ParseAddr(target.Hostname())
	isLoopback := addr.IsLoopback() || strings.EqualFold(target.Hostname(), "localhost")
	port := portOf(target)
	if err := d.f.checkPort(port, isLoopback); err != nil && !slices.Contains(d.f.publicPorts, port) {
		return nil, err
	}

	if notLiteral != nil {
		return target, nil //nolint:nilerr // a name is checked once it is resolved
	}
	return target, d.f.checkLiteral(addr)
}

// tunnel asks the proxy for a connection to the request's host (RFC 9110, section 9.3.6).
func (d *Dialer) tunnel(req *http.Request, proxy *url.URL) (net.Conn, error) {
	ctx := req.Context()
	conn, err := d.f.dial(ctx, "tcp", net.JoinHostPort(proxy.Hostname(), strconv.Itoa(int(portOf(proxy)))))
	if err != nil {
		return nil, &net.OpError{Op: "proxyconnect", Net: "tcp", Err: err}
	}
	socket := conn
	stop := context.AfterFunc(ctx, func() { _ = socket.Close() })

	if proxy.Scheme == "https" {
		conn = tls.Client(conn, &tls.Config{
			ServerName: proxy.Hostname(),
			RootCAs:    d.f.cfg.RootCAs,
			MinVersion: tls.VersionTLS12,
		})
	}
	if proxy.User != nil {
		password, _ := proxy.User.Password()
		credentials := base64.StdEncoding.EncodeToString([]byte(proxy.User.Username() + ":" + password))
		req.Header.Set("Proxy-Authorization", "Basic "+credentials)
	}

	err = requestTunnel(conn, req)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		_ = socket.Close()
		return nil, err
	}
	return conn, nil
}

func requestTunnel(conn net.Conn, req *http.Request) error {
	if err := req.Write(conn); err != nil {
		return &net.OpError{Op: "proxyconnect", Net: "tcp", Err: err}
	}

	// A mail or MySQL server speaks first, so nothing beyond the header may be read.
	header := bufio.NewReader(byteReader{io.LimitReader(conn, maxHeaderBytes)})
	resp, err := http.ReadResponse(header, req) //nolint:bodyclose // the body is the tunnel
	if err != nil {
		return &net.OpError{Op: "proxyconnect", Net: "tcp", Err: connectionCause(err)}
	}
	if resp.StatusCode != http.StatusOK {
		message := fmt.Sprintf("the proxy (fetch.proxy) refused a tunnel to port %s with HTTP status %d",
			req.URL.Port(), resp.StatusCode)
		return fetchError(ReasonConnection, message, true, nil)
	}
	return nil
}

// byteReader reads one byte at a time, so that a buffer on top of it does not read ahead.
type byteReader struct{ io.Reader }

func (r byteReader) Read(p []byte) (int, error) { return r.Reader.Read(p[:min(len(p), 1)]) }
