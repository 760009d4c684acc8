package fetch

import (
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// ParseAllowedAddress checks a "host:port", and returns its form for Config.AllowedAddresses.
func ParseAllowedAddress(address string) (string, error) {
	u, err := url.Parse("//" + address)
	isHostAndPort := err == nil && u.Host == address && u.Hostname() != "" && u.Port() != "" && portOf(u) != 0
	if !isHostAndPort || strings.Contains(address, "*") {
		return "", fmt.Errorf("%q must be one host and its port, such as localhost:11434", address)
	}
	return addressOf(u), nil
}

func addressOf(u *url.URL) string {
	return net.JoinHostPort(strings.ToLower(u.Hostname()), strconv.Itoa(int(portOf(u))))
}

// isAllowed reports whether the operator has allowed a URL's host and port. Names are compared as they are written, and
// trusted wherever they lead, so a tenant gains nothing from a name of its own.
func (f *Fetcher) isAllowed(u *url.URL) bool {
	return len(f.cfg.AllowedAddresses) > 0 && slices.Contains(f.cfg.AllowedAddresses, addressOf(u))
}
