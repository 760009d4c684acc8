package site

import (
	"cmp"
	"net/url"
	"path"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

// extension matches a file extension, but not the .2 of /docs/v1.2.
var extension = lazyregexp.New(`\.[a-zA-Z][a-zA-Z0-9]{1,4}$`)

// scope is the part of the web that belongs to a site: a host, and a folder on it.
type scope struct {
	host   string
	port   string // "" for that of the scheme
	folder string // escaped path that ends in a slash
}

// scopeOf returns the scope of a URL. A last segment without an extension is a directory:
// https://example.com/docs covers everything under /docs/.
func scopeOf(u *url.URL) scope {
	folder := u.EscapedPath()
	if !strings.HasSuffix(folder, "/") && !extension.MatchString(folder) {
		folder += "/"
	}
	return scope{
		host:   strings.ToLower(u.Hostname()),
		port:   portOf(u),
		folder: folder[:strings.LastIndexByte(folder, '/')+1],
	}
}

// portOf is the port that an address names, "" if it is the usual one.
func portOf(u *url.URL) string {
	if p := u.Port(); p != "80" && p != "443" {
		return p
	}
	return ""
}

// has reports whether an address belongs to the site.
func (s scope) has(u *url.URL) bool {
	return u != nil && (u.Scheme == "http" || u.Scheme == "https") && u.User == nil &&
		strings.ToLower(u.Hostname()) == s.host && portOf(u) == s.port &&
		(strings.HasPrefix(u.EscapedPath(), s.folder) || u.EscapedPath()+"/" == s.folder)
}

// canonicalURL parses and normalizes a URL for comparison: no fragment, a lower-case host and a
// non-empty path.
func canonicalURL(raw string) *url.URL {
	u, err := url.Parse(strings.TrimSpace(raw))
	if err != nil || u.Host == "" {
		return nil
	}
	u.Fragment, u.RawFragment, u.Host = "", "", strings.ToLower(u.Host)
	u.Path = cmp.Or(u.Path, "/")
	return u
}

// namesSitemap reports whether an address is one of a sitemap, and not of a page.
func namesSitemap(u *url.URL) bool {
	name := strings.TrimSuffix(strings.ToLower(path.Base(u.Path)), ".gz")
	return path.Ext(name) == ".xml" ||
		strings.HasPrefix(name, "sitemap") && (path.Ext(name) == ".txt" || path.Ext(name) == ".php")
}
