package ingest

import (
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/kb"
)

func TestL3_LinksBecomeAbsoluteAndSafe(t *testing.T) {
	upload := &kb.Document{Origin: "docs/a.html"}
	page := &kb.Document{Source: kb.Source{URL: "https://a.example/docs/a?key=1"}}
	file := &kb.Document{Name: "docs/a.html", Item: &kb.SourceItem{Link: "https://a.example/blob/docs/a.html"}}
	wiki := &kb.Document{Name: "Leave", Item: &kb.SourceItem{Link: "https://a.example/pages/7"}}

	for _, c := range []struct {
		document        *kb.Document
		reference, want string
	}{
		{upload, "b.html", ""},
		{upload, "HTTPS://b.example/a b?q=<ü>", "https://b.example/a%20b?q=%3C%C3%BC%3E"},
		{upload, "mailto:hr@a.example", "mailto:hr@a.example"},
		{page, "../b#c", "https://a.example/b#c"},
		{page, "//b.example", "https://b.example"},
		{page, " JavaScript:x", ""},
		{page, "file:///c:/a.doc", ""},
		{page, "https://ada:secret@b.example", ""},
		{page, strings.Repeat("a", 2000), ""},
		{file, "b.html", "https://a.example/blob/docs/b.html"},
		{file, "/b.html", ""},
		{wiki, "/pages/8", "https://a.example/pages/8"},
		{wiki, "b.html", ""},
	} {
		if got := linkResolver(c.document, "text/html")(c.reference); got != c.want {
			t.Errorf("%q became %q, want %q", c.reference, got, c.want)
		}
	}
}

func TestH3_ARedirectIsStoredOnlyAfterTheUpgrade(t *testing.T) {
	for format, want := range map[int]string{kb.FormatSixth: "", kb.FormatSeventh: "https://b.example/"} {
		p := NewPipeline(Config{Format: func() int { return format }})
		if got := p.FinalURL("https://a.example/", Fetched{FinalURL: "https://b.example/?key=1"}); got != want {
			t.Errorf("format %d stores %q, want %q", format, got, want)
		}
	}
}
