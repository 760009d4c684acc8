package site

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"mime"
	"net/http"
	"net/url"
	"strings"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/lazyregexp"
)

const (
	// MaxSample is the size of the largest page that is inspected. Login and error pages are smaller.
	MaxSample = 2 << 20
	// maxLoginText separates a login page from an article with a login box or about logins.
	maxLoginText = 1000
)

// loginPath matches the path of a typical login page.
var loginPath = lazyregexp.New(
	`(?i)[/_.-](log[_-]?[io]n|sign[_-]?(in|on)|sso|saml2?|o?auth2?|authorize|authenticate)(\.[a-z]+)?(/|;|$)`,
)

// loginTitle matches the title of a typical login page.
var loginTitle = lazyregexp.New(`(?i)^\s*(please )?(log|sign)[ -]?in( required)?\s*($|[|·–—-])`)

// Sample is a writer that keeps a page of up to [MaxSample] bytes, and discards a larger one.
type Sample struct {
	data []byte
	size int
}

// Write implements io.Writer. It never fails.
func (s *Sample) Write(p []byte) (int, error) {
	s.size += len(p)
	if s.size > MaxSample {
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
	page, complete := s.scan(mediaType)
	if !complete {
		return Summary{}
	}
	text := bytes.Join(page.texts, nil)
	out := Summary{Inspected: true, Text: len(text), loginForm: page.loginForm}
	if u := canonicalURL(address); u != nil && u.Path != "/" { // error pages often repeat the path
		text = bytes.ReplaceAll(text, []byte(u.Path), nil)
	}
	out.Fingerprint = sha256.Sum256(text)
	return out
}

// htmlPage is what a scan finds in a page. A file that is not HTML has a single text.
type htmlPage struct {
	texts     [][]byte // the visible text nodes, without white space
	title     string
	canonical string // the target of the canonical link, as written
	loginForm bool
}

func (p *htmlPage) addText(text []byte) {
	if text = bytes.Join(bytes.Fields(text), nil); len(text) > 0 {
		p.texts = append(p.texts, text)
	}
}

// scan reads the page, unless it was too large to keep.
func (s *Sample) scan(mediaType string) (page htmlPage, complete bool) {
	data, complete := s.Bytes()
	if mediaType == "" {
		mediaType = http.DetectContentType(data)
	}
	if kind, _, _ := mime.ParseMediaType(mediaType); kind == "text/html" || kind == "application/xhtml+xml" {
		return scanHTML(data), complete
	}
	page.addText(data)
	return page, complete
}

func scanHTML(data []byte) (page htmlPage) {
	tokens := html.NewTokenizer(bytes.NewReader(data))
	var opened atom.Atom // the element whose start tag was the previous token
	for tokens.Next() != html.ErrorToken {
		t := tokens.Token()
		switch {
		case isCanonicalLink(t):
			page.canonical = cmp.Or(page.canonical, strings.TrimSpace(attribute(t, "href")))
		case t.Type != html.TextToken:
			page.loginForm = page.loginForm ||
				t.DataAtom == atom.Input && strings.EqualFold(attribute(t, "type"), "password")
		case opened == atom.Title:
			page.title = cmp.Or(page.title, t.Data)
			page.loginForm = page.loginForm || loginTitle.MatchString(t.Data)
		case opened != atom.Script && opened != atom.Style && opened != atom.Noscript:
			page.addText([]byte(t.Data))
		}
		if opened = 0; t.Type == html.StartTagToken {
			opened = t.DataAtom
		}
	}
	return page
}

func isCanonicalLink(t html.Token) bool {
	return t.DataAtom == atom.Link && strings.EqualFold(strings.TrimSpace(attribute(t, "rel")), "canonical")
}

// isLoginRedirect reports whether a request for one URL ended on a login page at another.
func isLoginRedirect(from, to *url.URL, page Summary) bool {
	if strings.TrimSuffix(from.Path, "/") == strings.TrimSuffix(to.Path, "/") || loginPath.MatchString(from.Path) {
		return false
	}
	return page.IsLogin() ||
		page.Inspected && loginPath.MatchString(to.Path) &&
			(page.loginForm || page.Text < maxLoginText || to.RawQuery != "")
}
