// Package origin checks and matches lists of web origins, for CORS and for scoped tokens.
//
// A pattern is an origin as browsers send it, such as https://app.example.com. Its host may start with
// "*.", which stands for one or more labels. The scheme and the port always match exactly.
package origin

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const wildcard = "://*."

var (
	labels       = regexp.MustCompile(`^[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*\.?$`)
	defaultPorts = map[string]string{"http": "80", "https": "443"}
)

// Check returns an error if no Origin header can match the pattern.
func Check(pattern string) error {
	if pattern == "null" { // sent by sandboxed frames and local files
		return nil
	}
	want, err := serialize(pattern)
	switch {
	case err != nil:
		return fmt.Errorf("%q %w", pattern, err)
	case want != pattern:
		return fmt.Errorf("%q can never match, because browsers send it as %q", pattern, want)
	}
	return nil
}

// serialize returns the pattern in the form of an Origin header.
func serialize(pattern string) (string, error) {
	u, err := url.Parse(pattern)
	if err != nil || u.Scheme == "" || u.Hostname() == "" {
		return "", errors.New("must be an origin such as https://app.example.com or https://*.example.com")
	}
	host, port := u.Hostname(), u.Port()
	if defaultPorts[u.Scheme] != "" { // the hosts of other schemes, such as those of browser extensions, keep their case
		host = strings.ToLower(host)
	}
	name, wild := strings.CutPrefix(host, "*.")
	switch ip, err := netip.ParseAddr(name); {
	case strings.Contains(name, "*") || wild && err == nil:
		return "", errors.New("can have a wildcard only in front of a domain name, as in https://*.example.com")
	case ip.Is6():
		host = "[" + ip.WithZone("").String() + "]"
	case !labels.MatchString(name):
		return "", errors.New("has an invalid host; write international domain names in Punycode")
	}
	if port != "" {
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			return "", errors.New("has an invalid port")
		}
		if port = strconv.FormatUint(n, 10); port != defaultPorts[u.Scheme] {
			host += ":" + port
		}
	}
	return u.Scheme + "://" + host, nil
}

// Match reports whether the value of an Origin header matches one of the patterns.
func Match(patterns []string, origin string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		scheme, domain, wild := strings.Cut(pattern, wildcard)
		if !wild {
			return pattern == origin
		}
		host, sameScheme := strings.CutPrefix(origin, scheme+"://")
		subdomain, sameDomain := strings.CutSuffix(host, "."+domain)
		return sameScheme && sameDomain && labels.MatchString(subdomain)
	})
}
