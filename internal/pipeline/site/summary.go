package site

import (
	"bytes"
	"crypto/sha256"
	"mime"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"
)

const (
	// MaxSample is the size of the largest page that is inspected. Login and error pages are smaller.
	MaxSample = 2 << 20
	// maxLoginText separates a login page from an article with a login box or about logins.
	maxLoginText = 1000
)

// loginPath matches the path of a typical login page.
var loginPath = regexp.MustCompile(`(?i)[/_.-](log[_-]?[io]n|sign[_-]?(in|on)|sso|saml2?|o?auth2?|authorize|authenticate)(\.[a-z]+)?(/|;|$)`)

// loginTitle matches the title of a typical login page.
var loginTitle = regexp.MustCompile(`(?i)^\s*(please )?(log|sign)[ -]?in( required)?\s*($|[|·–—-])`)

// Sample is a writer that keeps a page of up to [MaxSample] bytes, and discards a larger one.
type Sample struct {
	data []byte
	size int
}

// Write implements io.Writer. It never fails.
func (s *Sample) Write(p []byte) (int, error) {
	if s.size += len(p); s.size > MaxSample {
		s.data = nil
	} else {
		s.data = append(s.data, p...)
	}
	return len(p), nil
}

// Bytes returns the page, and false if it was too large to keep.
func (s *Sample) Bytes() ([]byte, bool) { return s.data, s.size <= MaxSample }

// Summary describes a page well enough to tell content from a login, error or empty page.
type Summary struct {
	Inspected   bool              // false for a page above MaxSample; the other fields are then zero
	Text        int               // bytes of text, without markup, the title and white space
	Fingerprint [sha256.Size]byte // of that text, without mentions of the page's own path
	loginForm   bool              // the page has a password field or the title of a login page
}

// IsLogin reports whether the page is a login form with little else on it.
func (s Summary) IsLogin() bool { return s.loginForm && s.Text < maxLoginText }

// Summarize inspects the page that was served for a URL.
func (s *Sample) Summarize(address, mediaType string) Summary {
	text, complete := s.Bytes()
	if !complete {
		return Summary{}
	}
	out := Summary{Inspected: true}
	if mediaType == "" {
		mediaType = http.DetectContentType(text)
	}
	if kind, _, _ := mime.ParseMediaType(mediaType); kind == "text/html" || kind == "application/xhtml+xml" {
		text, out.loginForm = scanHTML(text)
	}
	text = bytes.Join(bytes.Fields(text), nil)
	out.Text = len(text)
	if u := canonicalURL(address); u != nil && u.Path != "/" { // error pages often repeat the path
		text = bytes.ReplaceAll(text, []byte(u.Path), nil)
	}
	out.Fingerprint = sha256.Sum256(text)
	return out
}

// scanHTML returns the visible text of a page, and whether it has a login form.
func scanHTML(page []byte) (text []byte, loginForm bool) {
	tokens := html.NewTokenizer(bytes.NewReader(page))
	var opened atom.Atom // the element whose start tag was the previous token
	for tokens.Next() != html.ErrorToken {
		t := tokens.Token()
		switch {
		case t.Type != html.TextToken:
			loginForm = loginForm || t.DataAtom == atom.Input && strings.EqualFold(attribute(t, "type"), "password")
		case opened == atom.Title:
			loginForm = loginForm || loginTitle.MatchString(t.Data)
		case opened != atom.Script && opened != atom.Style && opened != atom.Noscript:
			text = append(text, t.Data...)
		}
		if opened = 0; t.Type == html.StartTagToken {
			opened = t.DataAtom
		}
	}
	return text, loginForm
}

// isLoginRedirect reports whether a request for one URL ended on a login page at another.
func isLoginRedirect(from, to *url.URL, page Summary) bool {
	if strings.TrimSuffix(from.Path, "/") == strings.TrimSuffix(to.Path, "/") || loginPath.MatchString(from.Path) {
		return false
	}
	return page.IsLogin() || page.Inspected && loginPath.MatchString(to.Path) && (page.loginForm || page.Text < maxLoginText || to.RawQuery != "")
}
