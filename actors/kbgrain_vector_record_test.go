package actors_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

func (c *client) saysVectorsAreLost() bool {
	c.t.Helper()
	r, err := c.search("walrus")
	if err != nil {
		c.t.Fatal(err)
	}
	return r.GetFallbackUsed() != "" && strings.Contains(r.GetMessage(), "lost")
}

func TestTheCollectionsOfAnEarlierReleaseAreAdopted_E6(t *testing.T) {
	t.Parallel()
	eraseOne := func(env *testEnv, scope storeapi.Scope) {
		if err := env.points.EraseDocumentPoints(env.t.Context(), scope, []string{"doc0"}); err != nil {
			env.t.Fatal(err)
		}
	}

	for name, test := range map[string]struct {
		before func(*testEnv, storeapi.Scope) // the upgrade is finished
		isLost bool
	}{
		"intact":                {func(*testEnv, storeapi.Scope) {}, false},
		"without some vectors":  {eraseOne, false},
		"lost, and then filled": {func(env *testEnv, _ storeapi.Scope) { env.points.Lose() }, true},
	} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, envOptions{externalVectors: true, format: kb.FormatEighth}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				for i := range 5 {
					c.version(fmt.Sprint("doc", i), page("walrus", 2))
				}

				// The previous release may still have to read the journal, so a search counts the points instead.
				test.before(env, c.scope())
				if c.saysVectorsAreLost() != test.isLost || env.countEvents("notes", "vectors.recorded") > 0 {
					t.Errorf("during the rollback window, lost is not %t, or there is a record", test.isLost)
				}

				env.stop()
				env.opts.format = kb.FormatNinth
				env.start()
				c.version("new", "walrus")
				time.Sleep(time.Second)
				if c.saysVectorsAreLost() != test.isLost {
					t.Errorf("after the upgrade, lost is not %t", test.isLost)
				}

				// From now on, even a knowledge base that was mostly filled again notices a loss.
				c.check(true)
				env.points.Lose()
				c.version("large", page("walrus", 40))
				if !c.saysVectorsAreLost() {
					t.Error("a later loss goes unnoticed")
				}
			})
		})
	}
}

func TestAnOutageOfTheVectorStoreUsesUpNoAttempts_E3_E6(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{externalVectors: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		fail := func(err error) { env.faults.on("PutPoints", func(op, func() error) error { return err }) }

		fail(&storeapi.VectorStoreError{Reason: storeapi.ReasonVectorsUnavailable, Message: "away"})
		c.mustAdd("doc", "walrus")
		time.Sleep(time.Hour)

		// Another kind of failure follows, which a document may have a few times.
		hasFailed := false
		env.faults.on("PutPoints", func(_ op, proceed func() error) error {
			if hasFailed {
				return proceed()
			}
			hasFailed = true
			return storeapi.ErrUnavailable
		})
		c.ready("doc")
	})
}

func TestRescoringWorksBesideAnExternalVectorStore_N9_A9(t *testing.T) {
	t.Parallel()
	for form, largeIndex := range formsOfFormatEight {
		t.Run(form, func(t *testing.T) {
			opts := envOptions{rescorer: true, externalVectors: true, largeIndex: largeIndex}
			withStoredNotes(t, opts, func(t *testing.T, env *testEnv, c *client) {
				if !c.usedRescorer("note") {
					t.Error("a search of the stored index is not rescored")
				}

				env.dropStoredIndex()
				if !c.usedRescorer("note") {
					t.Error("a search of the rebuilt index is not rescored")
				}
				if time.Sleep(time.Minute); env.faults.count("second") > 0 {
					t.Errorf("%d passages were embedded again", env.faults.count("second"))
				}
			})
		})
	}
}
