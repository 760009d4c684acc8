package actors_test

import (
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/testkit/testsize"
)

// K2: a website that breaks replaces and deletes no document. Force confirms only what may be intended.
func TestABrokenWebsiteDestroysNoContent_K2(t *testing.T) {
	t.Parallel()
	const login = `<html><form><input type="password"></form>Members only`
	serve := func(format string) func(*fakeWeb, string) {
		return func(w *fakeWeb, path string) { w.pages[path] = strings.ReplaceAll(format, "PATH", path) }
	}
	redirect := func(to, page string) func(*fakeWeb, string) {
		return func(w *fakeWeb, path string) { w.leads[path], w.pages[to] = to, page }
	}
	kept := outcome{unchanged: 1, failed: 3}
	for name, tc := range map[string]struct {
		breaks          func(w *fakeWeb, path string)
		want, forced    outcome
		reason, failure string
	}{
		"redirect to a login": {redirect("/members", login), kept, kept, "", "REDIRECTED"},
		"redirect to an error page": {redirect("/sorry", strings.Repeat("Back soon. ",
			9)), kept, kept, "", "PAGES_IDENTICAL"},
		"redirect to a listed page": {func(w *fakeWeb, path string) { w.leads[path] = "/d" }, kept, outcome{unchanged: 1, gone: 3}, "", "REDIRECTED"},
		"redirect to a stub": {func(w *fakeWeb, path string) {
			redirect("/old"+path, fmt.Sprint("Gone ",
				path[1]))(w, path)
		},
			kept, outcome{unchanged: 1, changed: 3}, "", "REDIRECTED"},
		"login in place": {serve(login), kept, kept, "", "LOGIN_REQUIRED"},
		"one error page": {serve(`<html><script>n="PATH"</script>PATH is unavailable`), kept, kept, "", "PAGES_IDENTICAL"},
		"blank":          {serve(`<html><div id="app"></div>`), kept, outcome{unchanged: 1, changed: 3}, "", "PAGE_EMPTY"},
		"distinct error pages": {func(w *fakeWeb, path string) { w.pages[path] = fmt.Sprint("Error ", path[1]) },
			kept, outcome{unchanged: 1, changed: 3}, kb.ReasonSiteEmpty, "PAGE_EMPTY"},
		"most are unlisted": {func(w *fakeWeb, _ string) { w.listed = []string{"/d"} }, outcome{unchanged: 1}, outcome{unchanged: 1, gone: 3}, kb.ReasonSiteEmpty, ""},
	} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				c.createSite(0)
				env.web.change(func() {
					env.web.listed = []string{"/a", "/b", "/c", "/d"}
					for i, path := range env.web.listed {
						env.web.pages[path] = strings.Repeat(fmt.Sprint("Opening hours of depot ", i, ". "), 5)
					}
				})
				c.wantRun("first", c.sync(false), outcome{added: 4}, "")
				env.web.change(func() {
					for _, path := range []string{"/a", "/b", "/c"} {
						tc.breaks(env.web, path)
					}
				})
				r := c.sync(false)
				c.wantRun("broken", r, tc.want, tc.reason)
				for _, f := range r.GetFailures() {
					if f.GetReason() != tc.failure {
						t.Errorf("failure %v, want %s", f, tc.failure)
					}
				}
				c.wantRun("forced", c.sync(true), tc.forced, "")
			})
		})
	}
}

// K2: aliases of one page change together, and changes that do not fit in memory are fetched again.
func TestHeldChangesAreApplied_K2(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.createSite(0)
		for run, want := range []outcome{{added: 11}, {changed: 11}} {
			env.web.set("/", fmt.Sprint("Welcome ", run))
			env.web.set("/index", fmt.Sprint("Welcome ", run))
			for i := range 9 {
				env.web.set(fmt.Sprint("/", i), fmt.Sprint("Page ",
					i, " edition ", run, strings.Repeat(" ", run*2_000_000)))
			}
			c.wantRun("sync", c.sync(false), want, "")
		}
	})
}
