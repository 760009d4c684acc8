package fetch

import (
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
)

// chooseProxy returns the proxy for a request, or nil if the destination is in an allowed private
// network. The proxy dials for us, so every address of the host must pass the guard first.
func (f *Fetcher) chooseProxy(req *http.Request) (*url.URL, error) {
	if f.isAllowed(req.URL) {
		return nil, nil //nolint:nilnil // no proxy
	}

	addrs, err := f.lookup(req.Context(), req.URL.Hostname())
	if _, unresolved := errors.AsType[*net.DNSError](err); unresolved && f.cfg.ProxyResolves {
		return f.cfg.Proxy, nil
	}
	if err != nil {
		return nil, err
	}
	direct := true
	for _, a := range addrs {
		if err := f.policy.check(a); err != nil {
			return nil, unresolvedError(&refusedError{err})
		}
		direct = direct && slices.ContainsFunc(f.policy.allowed, func(p netip.Prefix) bool {
			return p.Contains(a.Unmap())
		})
	}
	if direct {
		return nil, nil //nolint:nilnil // that is how http.Transport asks for no proxy
	}
	return f.cfg.Proxy, nil
}

// isProxy reports whether hostPort is the proxy, which the operator chose and may be private.
func (f *Fetcher) isProxy(hostPort string) bool {
	p := f.cfg.Proxy
	return p != nil && hostPort == net.JoinHostPort(p.Hostname(), strconv.Itoa(int(portOf(p))))
}
