// Package otlp sends the spans of a node to a receiver of OpenTelemetry's protocol.
//
// A receiver that is away, slow or full costs spans, and nothing else: calls never wait for it,
// what waits to be sent is bounded, and a node that stops waits for it no longer than a moment.
package otlp

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
)

// Protocol is how spans are sent.
type Protocol string

// The protocols.
const (
	GRPC Protocol = "grpc"
	HTTP Protocol = "http/protobuf"
)

// Config says where spans go, and which.
type Config struct {
	Address  Address
	Protocol Protocol
	Headers  Headers     // sent with each request
	TLS      *tls.Config // nil: as the machine trusts; of no use for http://
	Sampling Sampling

	Node, Version string // who sends them
}

// Address is where a receiver listens.
type Address struct {
	Host   string // host:port
	Path   string // with HTTP
	Secure bool
}

// tracesPath is where receivers take spans over HTTP.
const tracesPath = "/v1/traces"

// ParseAddress reads http(s)://HOST[:PORT][/PATH]. The path is that in front of /v1/traces,
// unless it is exact.
func ParseAddress(text string, exact bool) (Address, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil ||
		u.RawQuery != "" {
		return Address{}, errors.New("must be http(s)://HOST:PORT without credentials") // not quoted: it may have some
	}
	a := Address{Host: u.Host, Path: u.Path, Secure: u.Scheme == "https"}
	if u.Port() == "" {
		port := "80"
		if a.Secure {
			port = "443"
		}
		a.Host = net.JoinHostPort(u.Hostname(), port)
	}
	if !exact && !strings.HasSuffix(a.Path, tracesPath) {
		a.Path = strings.TrimRight(a.Path, "/") + tracesPath
	}
	return a, nil
}

// Usual is the protocol that is spoken at an address, as far as its port tells.
func (a Address) Usual() Protocol {
	if strings.HasSuffix(a.Host, ":4317") {
		return GRPC
	}
	return HTTP
}

// ParseProtocol reads the name of a protocol. Who takes JSON takes what is shorter, too.
func ParseProtocol(text string) (Protocol, error) {
	switch text {
	case string(GRPC):
		return GRPC, nil
	case string(HTTP), "http/json":
		return HTTP, nil
	}
	return "", fmt.Errorf("%q must be %s or %s", text, GRPC, HTTP)
}

// Headers often have a key of the receiver's. They print as [redacted].
type Headers map[string]string

const redacted = "[redacted]"

// Format implements fmt.Formatter: no verb shows them.
func (Headers) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(redacted)) }

// ParseHeaders reads name=value, with values escaped as in URLs, each on a line or behind a comma.
// Errors never quote it.
func ParseHeaders(text string) (Headers, error) {
	out := Headers{}
	for n, pair := range strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == '\n' }) {
		if strings.TrimSpace(pair) == "" {
			continue
		}
		name, value, ok := strings.Cut(pair, "=")
		value, err := url.PathUnescape(strings.TrimSpace(value))
		name = strings.TrimSpace(name)
		if !ok || err != nil || !isToken(name) ||
			strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r > '~' }) {
			return nil, fmt.Errorf("header %d must be name=value (not shown, because it may be a secret)", n+1)
		}
		out[name] = value
	}
	return out, nil
}

func isToken(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '-' && r != '_' && r != '.'
	})
}

// Sampling says which traces are recorded.
type Sampling struct {
	Share float64 // of those that begin here
	// Alone: traces that others have begun are sampled like one's own. Else who began one has decided.
	Alone bool
}

// ParseSampling reads the name and the argument of a sampler, as OTEL_TRACES_SAMPLER and
// OTEL_TRACES_SAMPLER_ARG have them.
func ParseSampling(name, arg string) (Sampling, error) {
	kind, based := strings.CutPrefix(strings.ToLower(strings.TrimSpace(name)), "parentbased_")
	s := Sampling{Share: 1, Alone: !based}
	switch kind {
	case "always_on":
		return s, nil
	case "always_off":
		s.Share = 0
		return s, nil
	case "traceidratio":
		if arg == "" {
			return s, nil
		}
		var err error
		s.Share, err = strconv.ParseFloat(strings.TrimSpace(arg), 64)
		if err != nil || !(s.Share >= 0 && s.Share <= 1) {
			return s, fmt.Errorf("%q must be between 0 and 1", arg)
		}
		return s, nil
	}
	return s, fmt.Errorf("%q must be always_on, always_off or traceidratio, optionally prefixed with parentbased_",
		name)
}
