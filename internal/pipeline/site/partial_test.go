package site

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/fetch"
	"granary.dev/granary/internal/testkit/testsize"
)

func gzipped(text string) string {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = io.WriteString(z, text)
	_ = z.Close()
	return b.String()
}

const loginPage = `<html><title>Depot</title><form><input name="user"><input type="password"></form>`

// K2: a sitemap that is damaged in any way makes the listing partial, wherever it was found.
func TestADamagedSitemapMakesTheListingPartial_K2(t *testing.T) {
	testsize.Large(t)
	const a, b = "https://example.com/a", "https://example.com/b"
	xml, text := gzipped(urlset(a, b)), gzipped(a+"\n"+b+"\n")
	damaged := map[string]string{
		"bare ampersand":      urlset("HOST/a", "HOST/q&a", "HOST/b"),
		"truncated":           "<urlset><url><loc>HOST/a</loc></url><b>Fatal error",
		"empty":               "<urlset/>",
		"relative URL":        urlset("HOST/a", "/b"),
		"index, relative URL": index("HOST/good.xml", "/2.xml"),
		"gzip cut short":      xml[:len(xml)-12],
		"gzip text cut short": text[:len(text)-12],
		"text cut short":      "HOST/a\nHOST/b",
		"text with an error":  "HOST/a\nFatal error: out of memory\n",
		"oversized text": gzipped(a + "\n" + strings.Repeat(strings.Repeat(" ",
			1<<15-1)+"\n", maxSitemap>>15) + b + "\n"),
		"HTML page":           "<html>Back soon</html>",
		"no content":          "",
		"redirect to a login": "-> /login",
		"redirect to nothing": "-> /missing",
	}
	for name, sitemap := range damaged {
		t.Run(name, func(t *testing.T) {
			wantPartial(t, "/", map[string]string{"/robots.txt": "Sitemap: HOST/good.xml\nSitemap: HOST/bad.xml",
				"/good.xml": urlset("HOST/c"), "/bad.xml": sitemap, "/login": loginPage})
		})
	}
	for name, files := range map[string]map[string]string{
		"default location":      {"/sitemap.xml": urlset("HOST/docs/a", "HOST/docs/q&a")},
		"folder, then root":     {"/docs/sitemap.xml": "<urlset><url>", "/sitemap.xml": urlset("HOST/docs/a")},
		"robots.txt, then root": {"/robots.txt": "Sitemap: HOST/missing.xml", "/sitemap.xml": urlset("HOST/docs/a")},
		"invalid in robots.txt": {"/robots.txt": "Sitemap: /map.xml", "/sitemap.xml": urlset("HOST/docs/a")},
		"oversized robots.txt": {
			"/robots.txt":  strings.Repeat("#\n", maxRobots),
			"/sitemap.xml": urlset("HOST/docs/a"),
		},
		"empty child": {
			"/sitemap.xml": index("HOST/1.xml", "HOST/2.xml"),
			"/1.xml":       urlset("HOST/docs/a"),
			"/2.xml":       "<urlset/>",
		},
	} {
		t.Run(name, func(t *testing.T) { wantPartial(t, "/docs/", files) })
	}
}

func wantPartial(t *testing.T, address string, files map[string]string) {
	t.Helper()
	s := serve(t, files)
	l, err := s.crawler().List(t.Context(), s.base+address, 0)
	if err != nil || !l.Partial || len(l.Notes) == 0 {
		t.Errorf("listing %+v, error %v; want a partial listing with a note", l, err)
	}
}

// K2: a redirect to a login page fails, and an ordinary redirect does not.
func TestARedirectToALoginPageFails_K2(t *testing.T) {
	article := "<html><p>" + strings.Repeat("How sessions work. ", 100)
	for _, c := range []struct {
		to, page string
		login    bool
	}{
		{"/members", loginPage, true},
		{"/members", "<html><title>Sign in | Depot</title><button>Continue with SSO</button>", true},
		{"/users/sign_in", `<html><div id="app"></div>`, true},
		{"/wp-login.php?next=/a", article, true},
		{"/guide/login", article, false},
		{"/b", article + `<input type="password">`, false},
		{"/a/", loginPage, false},
	} {
		path, _, _ := strings.Cut(c.to, "?")
		s := serve(t, map[string]string{"/sitemap.xml": urlset("HOST/a"), "/a": "-> " + c.to, path: c.page})
		crawler := s.crawler()
		l, err := crawler.List(t.Context(), s.base, 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := crawler.Fetch(
			t.Context(),
			l,
			l.Pages[0],
			fetch.Validators{},
			io.Discard,
		); errors.Is(err, ErrLogin) != c.login ||
			!c.login && err != nil {
			t.Errorf("redirect to %s: %v, want login %v", c.to, err, c.login)
		}
	}
}
