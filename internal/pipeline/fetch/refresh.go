package fetch

import (
	"bytes"
	"mime"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"
)

const (
	// refreshWindow is how much of a page is searched for a meta refresh.
	refreshWindow = 64 << 10
	// maxRefreshDelay, in seconds, separates a redirect from a page that reloads or times out.
	maxRefreshDelay = 10
)

// refreshValue matches "0; url='next.html'" and its variants.
var refreshValue = regexp.MustCompile(`(?i)^\s*(\d*)[\d.]*\s*[;,\s]\s*(?:url\s*=\s*)?(?:'([^']*)|"([^"]*)|(.*))`)

// isHTML reports whether a response declares HTML, or no type at all.
func isHTML(resp *http.Response) bool {
	kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	return kind == "" || kind == "text/html" || kind == "application/xhtml+xml"
}

// findRefresh returns the URL to which a Refresh header, or a meta refresh in the start of the page,
// redirects. It returns nil if there is none.
func findRefresh(resp *http.Response, start []byte) *url.URL {
	value := resp.Header.Get("Refresh")
	if value == "" {
		value = findMetaRefresh(start)
	}
	m := refreshValue.FindStringSubmatch(value)
	if m == nil {
		return nil
	}
	if delay, err := strconv.Atoi("0" + m[1]); err != nil || delay > maxRefreshDelay {
		return nil
	}
	from := *resp.Request.URL
	to, err := from.Parse(strings.TrimSpace(m[2] + m[3] + m[4]))
	if err != nil || to.Scheme != "http" && to.Scheme != "https" {
		return nil
	}
	if from.Fragment, to.Fragment = "", ""; to.String() == from.String() {
		return nil
	}
	return to
}

// findMetaRefresh returns the content of the first meta refresh. The tokenizer reads noscript as
// text, so a fallback for browsers without JavaScript is not followed.
func findMetaRefresh(page []byte) string {
	tokens := html.NewTokenizer(bytes.NewReader(page))
	for tokens.Next() != html.ErrorToken {
		t := tokens.Token()
		if t.DataAtom != atom.Meta {
			continue
		}
		var refresh bool
		var content string
		for _, a := range t.Attr {
			switch a.Key {
			case "http-equiv":
				refresh = strings.EqualFold(strings.TrimSpace(a.Val), "refresh")
			case "content":
				content = a.Val
			}
		}
		if refresh {
			return content
		}
	}
	return ""
}
