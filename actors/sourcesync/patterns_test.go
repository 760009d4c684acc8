package sourcesync

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestPatternsMatchLikeGitignore_K6(t *testing.T) {
	for _, c := range []struct {
		pattern, path string
		want          bool
	}{
		{"*.pdf", "a/b/Report.PDF", true}, {"*.pdf", "a.pdf.txt", false},
		{"drafts/", "x/drafts/a.md", true}, {"/drafts", "x/drafts/a.md", false}, {"/drafts", "drafts/a.md", true},
		{"docs/*.md", "docs/a/b.md", false}, {"docs/**/*.md", "docs/a/b/c.md", true}, {"docs/**/*.md", "docs/c.md", true},
		{"./docs/**", "docs/c.md", true}, {"a/**/b/c", "a/b/x/b/c", true}, {"cafe\u0301", "caf\u00e9/menu.md", true},
		{strings.Repeat("**/a/", 40) + "b", strings.Repeat("a/", 200) + "c", false},
	} {
		if got := newPatterns([]string{c.pattern}, nil).selects(c.path); got != c.want {
			t.Errorf("include %q selects %q: %v", c.pattern, c.path, got)
		}
		if got := newPatterns([]string{"*"}, []string{c.pattern}).selects(c.path); got == c.want {
			t.Errorf("exclude %q selects %q: %v", c.pattern, c.path, got)
		}
	}
	for _, bad := range []string{"[", "a//b", "/"} {
		if checkPatterns([]string{bad}) == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}

func TestThePacerSpacesAndPausesRequests_K6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, start := newPacer(30), time.Now()
		for range 3 {
			_ = p.wait(context.Background())
		}
		p.pause(time.Minute)
		if _ = p.wait(context.Background()); time.Since(start) != 64*time.Second {
			t.Errorf("the fourth request started after %s", time.Since(start))
		}
	})
}

func TestOnlyRecordingsOfANamedTypeAreSynced_K8(t *testing.T) {
	got := newPatterns([]string{"*", "calls/", "*.pdf", "calls/**/*.MP3"}, []string{"*.mp4"}).recordings()
	if len(got) != 1 || got[0] != ".mp3" {
		t.Errorf("got %q", got)
	}
}
