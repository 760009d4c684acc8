package actors_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
)

// deadLetters lists the dead letters of notes as "key name reason".
func (env *testEnv) deadLetters() []string {
	env.t.Helper()
	rows, err := env.store.DeadLetters(env.t.Context(), storeapi.DeadLetterRow{}, 100)
	if err != nil {
		env.t.Fatal(err)
	}
	var out []string
	for _, r := range rows {
		if r.Identity != identity("notes") || r.Since.IsZero() {
			env.t.Errorf("row %+v", r)
		}
		out = append(out, fmt.Sprintf("%s %s %s", r.Key, r.Name, r.Reason))
	}
	return out
}

func (env *testEnv) wantDeadLetters(when string, want ...string) {
	env.t.Helper()
	synctest.Wait()
	if got := env.deadLetters(); !slices.Equal(got, want) {
		env.t.Errorf("%s: dead letters %v, want %v", when, got, want)
	}
}

func failing(retryable bool) hook {
	return func(op, func() error) error {
		return &pipeline.Error{Stage: "parse", Reason: "BROKEN", Message: "broken", Retryable: retryable}
	}
}

// A7, A5: a document whose retries are exhausted is a dead letter until it is retried, replaced or deleted.
// A document with a permanent error is not.
func TestDeadLetterIsListedUntilItIsResolved_A7(t *testing.T) {
	t.Parallel()
	for how, c := range map[string]struct {
		end  func(c *client) error
		gone bool
	}{
		"reprocessed": {end: func(c *client) error { return c.reprocess("doc") }},
		"replaced":    {end: func(c *client) error { c.mustAdd("doc", page("beta", 1)); return nil }},
		"deleted":     {end: func(c *client) error { return c.remove("doc") }, gone: true},
		"all deleted": {end: func(c *client) error { return c.deleteKB() }, gone: true},
	} {
		t.Run(how, func(t *testing.T) {
			withEnv(
				t,
				envOptions{retry: kb.RetryPolicy{Attempts: 3, Initial: time.Second, Max: time.Second}},
				func(t *testing.T, env *testEnv) {
					cl := env.createKB("notes")
					env.faults.on("Parse", failing(false))
					cl.mustAdd("refused", page("gamma", 1))
					cl.settle("refused")
					env.wantDeadLetters("a document that cannot be read")
					env.faults.on("Parse", failing(true))
					cl.mustAdd("doc", page("alpha", 1))
					env.wantDeadLetters("while it is tried")
					cl.settle("doc")
					env.wantDeadLetters("given up", "doc doc.txt BROKEN")
					env.restart()
					cl.t = env.t
					env.wantDeadLetters("after a restart", "doc doc.txt BROKEN")
					if err := c.end(cl); err != nil {
						t.Fatal(err)
					}
					env.wantDeadLetters("taken up")
					if !c.gone {
						cl.ready("doc")
						env.wantDeadLetters("ready")
					}
				},
			)
		})
	}
}

// A5: a document that crashes the process or its run becomes a dead letter too.
func TestCrashesEndAsDeadLetters_A5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		for range kb.MaxCrashes {
			h := env.faults.holdIgnoringContext("Parse", nil)
			if len(env.events("notes")) < 3 {
				c.mustAdd("killer", page("alpha", 1))
			} else if _, err := c.get("killer"); err != nil {
				t.Fatal(err)
			}
			<-h.entered
			env.faults.crash() // first, or the failure is committed as an ordinary one
			h.fail(errors.New("killed"))
			env.crash()
		}
		c.settle("killer")
		env.wantDeadLetters("quarantined", "killer killer.txt QUARANTINED")
		if err := c.reprocess("killer"); err != nil {
			t.Fatal(err)
		}
		env.wantDeadLetters("reprocessed")
		c.ready("killer")
		env.faults.on("Parse", func(op, func() error) error { panic("no") })
		c.mustAdd("panics", page("beta", 1))
		c.settle("panics")
		env.wantDeadLetters("crashed", "panics panics.txt CRASHED")
	})
}

// If one commit changes a document's dead letter several times, the last change wins.
func TestLastDeadLetterChangeInACommitWins_A7(t *testing.T) {
	t.Parallel()
	withEnv(
		t,
		envOptions{retry: kb.RetryPolicy{Attempts: 1, Initial: time.Second, Max: time.Second}},
		func(t *testing.T, env *testEnv) {
			c := env.createKB("notes")
			env.faults.on("Parse", failing(true))
			c.mustAdd("doc", page("alpha", 1))
			c.settle("doc")
			// The document is reprocessed and fails again while another commit is in flight.
			h := env.faults.holdIgnoringContext("Append", hasEvent("kb.updated"))
			rename := c.startCall(renameCall("x"))
			<-h.entered
			again := c.startCall(reprocessCall("doc"))
			synctest.Wait()
			gone := c.startCall(removeCall("doc"))
			synctest.Wait()
			h.release()
			for _, a := range []<-chan callResult{rename, again, gone} {
				if got := <-a; got.err != nil {
					t.Error(got.err)
				}
			}
			env.wantDeadLetters("at the end")
		},
	)
}
