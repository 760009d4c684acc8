package fetch

import (
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// maxURL is the longest URL taken, in bytes.
const maxURL = 4096

// Check returns the error of [Fetcher.Fetch] for a URL that is refused as it is written. It resolves no name, so a
// request can still be refused.
func (f *Fetcher) Check(rawURL string) error {
	_, err := f.parseURL(rawURL)
	return err
}

// parseURL validates a URL before resolution. Literal addresses are checked here only to fail
// early; the authoritative check is on the dialled address.
func (f *Fetcher) parseURL(raw string) (*url.URL, error) {
	if len(raw) > maxURL {
		return nil, urlError("it is longer than 4096 bytes", nil)
	}
	if strings.ContainsFunc(raw, func(r rune) bool { return r <= ' ' || r == 0x7F || r == '\\' }) {
		return nil, urlError("it contains whitespace, a control character or a backslash", nil)
	}
	u, err := url.Parse(raw)
	if err != nil {
		return nil, urlError("it is malformed", WithoutURL(err))
	}
	return u, f.checkURL(u)
}

// checkURL checks the parts of a URL, also of every redirect.
func (f *Fetcher) checkURL(u *url.URL) error {
	host := u.Hostname()
	switch {
	case u.Scheme != "http" && u.Scheme != "https":
		return urlError("only http and https are supported", nil)
	case u.User != nil:
		return urlError("it contains credentials", nil)
	case u.Opaque != "" || host == "":
		return urlError("it has no host", nil)
	case strings.Contains(host, "%"):
		return urlError("its host contains an escape sequence or an IPv6 zone", nil)
	case len(host) > 253:
		return urlError("its host name is too long", nil)
	case f.isAllowed(u):
		return nil
	}

	addr, err := netip.ParseAddr(host)
	isLoopback := addr.IsLoopback() || strings.EqualFold(host, "localhost")
	if err := f.checkPort(portOf(u), isLoopback); err != nil {
		return err
	}
	if err != nil {
		return nil // a name
	}
	return f.checkLiteral(addr)
}

// checkLiteral checks an IP address that the user has written, so its error may say what is wrong with it.
func (f *Fetcher) checkLiteral(addr netip.Addr) error {
	if addr.Is4In6() {
		return fetchError(ReasonAddress, "IPv4-mapped addresses are not allowed", false, nil)
	}
	if err := f.policy.check(addr); err != nil {
		fix := allowNetwork
		if addr.IsLoopback() {
			fix = allowLoopback
		}
		return fetchError(ReasonAddress, "the address is not a public IP address"+fix, false, err)
	}
	return nil
}

// checkPort checks the port of a destination. Its error names all that may have to be allowed, so that the user does
// not get a second error for the address.
func (f *Fetcher) checkPort(port uint16, isLoopback bool) error {
	switch {
	case port == 0:
		return urlError("its port is not valid", nil)
	case slices.Contains(f.cfg.Ports, port), isLoopback && f.cfg.AllowLoopback:
		return nil
	case isLoopback:
		return urlError("its port is not allowed"+allowLoopback, nil)
	}
	return urlError("its port is not allowed"+allowPort, nil)
}

// portOf returns a URL's effective port, or 0 if it is invalid.
func portOf(u *url.URL) uint16 {
	switch p := u.Port(); {
	case p != "":
		n, err := strconv.ParseUint(p, 10, 16)
		if err != nil {
			return 0
		}
		return uint16(n)
	case u.Scheme == "https":
		return 443
	}
	return 80
}
