package actors_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// L1: the version that a search found stays readable for some minutes after an update, but not after a
// deletion.
func TestL1_PreviousVersionStaysReadableForAWhile(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{cached: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		text := func(version int64) *granaryv1.GetDocumentTextResponse {
			t.Helper()
			m := textCall("a")
			m.GetGetText().Version = version
			r, err := c.call(m)
			if err != nil {
				t.Fatal(err)
			}
			return r.GetText()
		}
		want := func(asked, version int64, word string) {
			t.Helper()
			if got := text(asked); got.GetVersion() != version || !strings.Contains(got.GetText(), word) ||
				got.GetTotalBytes() == 0 {
				t.Errorf("version %d is answered with %v, want version %d with %q", asked, got, version, word)
			}
		}
		c.mustAdd("a", page("alpha", 2))
		c.ready("a")
		want(1, 1, "alpha")
		c.mustAdd("a", page("beta", 3))
		c.ready("a")
		synctest.Wait()
		want(0, 2, "beta")
		want(2, 2, "beta")
		want(1, 1, "alpha")
		time.Sleep(6 * time.Minute) // longer than the cache's TTL
		want(1, 2, "beta")

		c.mustAdd("a", page("gamma", 1))
		c.ready("a")
		synctest.Wait()
		want(2, 2, "beta")
		if err := c.remove("a"); err != nil {
			t.Fatal(err)
		}
		if r, err := c.call(textCall("a")); err == nil {
			t.Errorf("the text of a deleted document is %v", r)
		}
		time.Sleep(10 * time.Second) // until it is erased
		c.mustAdd("a", page("delta", 1))
		c.ready("a")
		if got := text(2); strings.Contains(got.GetText(), "beta") {
			t.Errorf("a new document has the text of a deleted one: %v", got)
		}
	})
}
