// Package otlp exports a node's spans to a receiver of the OpenTelemetry protocol (OTLP).
//
// If the receiver is unavailable, slow or overloaded, spans are dropped and nothing else is affected: requests
// never wait for it, the export queue is bounded, and shutdown waits for it only briefly.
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

// Protocol is an OTLP transport.
type Protocol string

// The supported transports.
const (
	GRPC Protocol = "grpc"
	HTTP Protocol = "http/protobuf"
)

// Config selects the receiver and the sampling.
type Config struct {
	Address  Address
	Protocol Protocol
	Headers  func() Headers // is called for each export; may be nil
	TLS      *tls.Config    // nil uses the system trust store; ignored for http://
	Sampling Sampling

	Node, Version string // identify the sender in the resource attributes
}

// Address is where a receiver listens.
type Address struct {
	Host   string // host:port
	Path   string // only for HTTP
	Secure bool
}

// tracesPath is the standard OTLP/HTTP path for spans.
const tracesPath = "/v1/traces"

// ParseAddress parses http(s)://HOST[:PORT][/PATH]. Unless exact is set, it appends /v1/traces to the path.
func ParseAddress(text string, exact bool) (Address, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil ||
		u.RawQuery != "" {
		return Address{}, errors.New(
			"must be http(s)://HOST:PORT without credentials",
		) // not quoted: it may have a password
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

// Usual guesses the protocol from the port: gRPC for 4317, and otherwise HTTP.
func (a Address) Usual() Protocol {
	if strings.HasSuffix(a.Host, ":4317") {
		return GRPC
	}
	return HTTP
}

// ParseProtocol parses the name of a protocol. "http/json" selects protobuf, which such receivers accept too.
func ParseProtocol(text string) (Protocol, error) {
	switch text {
	case string(GRPC):
		return GRPC, nil
	case string(HTTP), "http/json":
		return HTTP, nil
	}
	return "", fmt.Errorf("%q must be %s or %s", text, GRPC, HTTP)
}

// Headers are sent with each export. They often contain an API key, so they print as [redacted].
type Headers map[string]string

const redacted = "[redacted]"

// Format implements fmt.Formatter, so that no verb reveals the headers.
func (Headers) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(redacted)) }

// ParseHeaders parses name=value pairs that are separated by commas or newlines, with URL-escaped values. Its
// errors never quote the input.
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
	Share float64 // sampling ratio, 0 to 1
	// Alone applies Share to incoming traces too. Otherwise they follow their parent's sampling decision.
	Alone bool
}

// ParseSampling parses the values of OTEL_TRACES_SAMPLER and OTEL_TRACES_SAMPLER_ARG.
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
