package actors_test

import (
	"context"
	"net/http"
	"testing"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A5: reads run outside the mailbox, where the supervisor does not see a panic.
func TestPanickingReadFailsOnlyItsCall_A5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("doc", page("alpha", 1))
		d := c.ready("doc")
		for step, call := range map[string]*nodev1.KnowledgeBaseCall{
			"ChunksByRef": searchCall("alpha", 0),
			"Chunks":      {Operation: &nodev1.KnowledgeBaseCall_ListChunks{ListChunks: &granaryv1.ListChunksRequest{Parent: d.GetName()}}},
		} {
			env.faults.on(step, func(op, func() error) error { panic("a bug") })
			if _, err := c.call(call); !apierror.Is(err, apierror.ReasonInternal) {
				t.Errorf("%s panics: %v, want INTERNAL", step, err)
			}
			env.faults.on(step, nil)
			if _, err := c.call(call); err != nil {
				t.Errorf("after %s panicked: %v", step, err)
			}
		}
	})
}

func TestPanickingPageFailsOnlyItsSync_A5_K2(t *testing.T) {
	t.Parallel()
	for name, sitemap := range map[string]int{"sitemap": 0, "links": http.StatusNotFound} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				c.createSite(0)
				env.web.set("/", `<html><a href="/a">alpha</a>`)
				env.web.set("/a", "alpha one")
				env.web.change(func() { env.web.status["/sitemap.xml"] = sitemap })
				c.wantRun("first", c.sync(false), outcome{added: 2}, "")

				env.web.change(func() {
					env.web.hold = func(_ context.Context, path string) error {
						if path == "/a" {
							panic("a bug")
						}
						return nil
					}
				})
				if run := c.sync(false); run.GetError().GetReason() != kb.ReasonCrashed || len(c.names()) != 2 {
					t.Errorf("%v left %v, want CRASHED and both documents", run, c.names())
				}
			})
		})
	}
}
