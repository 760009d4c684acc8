package pipeline

import (
	"net/url"
	"strings"
)

// Bounds of the links that a parser keeps.
const (
	MaxURLBytes      = 2000
	MaxLinkTextBytes = 200 // a longer anchor text is cut
	MaxLinks         = 50_000
	MaxLinksBytes    = 4 << 20 // of all URLs of a document
)

// Link is a hyperlink, whose anchor text is a range of bytes in some text.
type Link struct {
	Start, End int
	URL        string // relative, if the source has it so
}

// ResolveURL returns the absolute form of a link's URL, in printable ASCII. It returns "" if that is too long or not
// safe to offer, or if the URL is relative and base is nil.
func ResolveURL(base *url.URL, reference string) string {
	u, err := url.Parse(strings.TrimSpace(reference))
	if err != nil {
		return ""
	}
	if base != nil && !u.IsAbs() {
		u = base.ResolveReference(u)
	}

	// A user name is either a secret, or disguises the host.
	isWeb := (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && u.User == nil
	isContact := (u.Scheme == "mailto" || u.Scheme == "tel") && u.Opaque != ""
	if !isWeb && !isContact {
		return ""
	}

	// Package url leaves a query as it is, with characters that would end the address in a text.
	var out strings.Builder
	for _, c := range []byte(u.String()) {
		if c <= ' ' || c > '~' || strings.IndexByte("\"<>\\`|", c) >= 0 {
			out.WriteString(url.PathEscape(string([]byte{c})))
		} else {
			out.WriteByte(c)
		}
	}
	if out.Len() > MaxURLBytes {
		return ""
	}
	return out.String()
}
