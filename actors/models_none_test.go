package actors_test

import (
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestNoModelWaitsForTheUpgradeAndThenTouchesNoVectors_H3(t *testing.T) {
	t.Parallel()
	withEnv(
		t,
		envOptions{children: 4, slots: 8, largeIndex: 16, format: kb.FormatFifth},
		func(t *testing.T, env *testEnv) {
			c := env.createKB("notes")
			remove := &granaryv1.RebuildKnowledgeBaseRequest{Model: settings.NoModel}
			if err := c.rebuild(remove); !apierror.Is(err, apierror.ReasonUpgradeUnfinished) {
				t.Fatalf("during the upgrade: %v", err)
			}

			env.opts.format = kb.FormatNewest
			env.restart()
			c.do(c.rebuild(remove))
			time.Sleep(time.Second)

			// The index is large enough for shards, which have no pages of vectors here.
			c.queueNotes(env, 10, 58)()
			time.Sleep(20 * time.Second)
			c.do(c.remove("note30"))
			time.Sleep(20 * time.Second)
			if env.shardsWith("day30x") != 0 || env.shardsWith("day31x") != 1 {
				t.Error("the erasure did not rewrite the shard")
			}

			env.crash()
			c.wantNotes(10, 58, 30)
			for _, call := range []string{"PutVectors", "VectorsByHash"} {
				if n := env.faults.count(call); n > 0 {
					t.Errorf("%d calls of %s", n, call)
				}
			}
		},
	)
}
