package site

import (
	"testing"

	"granary.dev/granary/internal/pipeline/fetch"
)

// K2: one page at several URLs is kept once, and a wrong canonical link loses no page.
func TestDuplicatesOfAPageAreSkipped_K2(t *testing.T) {
	const hours = "<p>The depot opens at seven on weekdays, and is closed on public holidays.</p>"
	page := func(canonical, body string) string {
		return `<html><title>Depot</title><link rel="canonical" href="` + canonical + `">` + body
	}
	for name, c := range map[string]struct {
		files map[string]string
		kept  string
	}{
		"linked at several URLs": {map[string]string{
			"/":             `<html><a href="a/">1</a><a href="a">2</a><a href="a/index.html">3</a><a href="times">4</a>`,
			"/a":            page("", hours),
			"/a/":           page("", hours),
			"/a/index.html": page("", hours),
			"/times":        page("", hours),
		}, "/ /a"},
		"similar URLs in a sitemap": {map[string]string{
			"/sitemap.xml":  urlset("HOST/a/", "HOST/a/index.html", "HOST/b", "HOST/b/"),
			"/a/":           page("", hours),
			"/a/index.html": page("", hours),
			"/b":            page("", "Fees"),
			"/b/":           page("", "Staff"),
		}, "/a/ /b /b/"},
		"canonical link": {map[string]string{"/sitemap.xml": urlset("HOST/p", "HOST/hours"),
			"/p": page("hours", hours+"<a>Back</a>"), "/hours": page("hours", "<nav>Home</nav>"+hours)}, "/hours"},
		"print view of a short page": {map[string]string{
			"/sitemap.xml": urlset("HOST/print/a", "HOST/a"),
			"/print/a":     page("/a", "<p>Print view<p>The depot opens at seven."),
			"/a":           page("/a", "<p>The depot opens at seven."),
		}, "/a"},
		"wrong canonical link": {map[string]string{"/sitemap.xml": urlset("HOST/", "HOST/a", "HOST/b"),
			"/": page("/", hours), "/a": page("/", hours+"<p>Fee: 5</p>"), "/b": page("/", "Staff")}, "/ /a /b"},
		"canonical links in a cycle":    {map[string]string{"/sitemap.xml": urlset("HOST/a", "HOST/b"), "/a": page("b", hours), "/b": page("a", hours)}, "/a"},
		"canonical page redirects back": {map[string]string{"/sitemap.xml": urlset("HOST/a", "HOST/a/"), "/a": "-> /a/", "/a/": page("/a", hours)}, "/a/"},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, c.files)
			crawler := s.crawler()
			l, err := crawler.List(t.Context(), s.base, 0)
			if err != nil {
				t.Fatal(err)
			}
			var kept []Page
			for _, p := range l.Pages {
				var body Sample
				meta, err := crawler.Fetch(t.Context(), l, p, fetch.Validators{}, &body)
				if err != nil {
					t.Fatal(err)
				}
				if meta.FinalURL == p.URL && !crawler.IsDuplicate(t.Context(), l, p, meta.MediaType, &body) {
					kept = append(kept, p)
				}
			}
			if got := paths(s, kept); got != c.kept {
				t.Errorf("kept %q, want %q", got, c.kept)
			}
		})
	}
}
