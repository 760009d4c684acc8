package actors_test

import (
	"fmt"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A switch of generations is prepared off the mailbox from about 4,600 documents, which only the long tier has.
func TestManyDocumentsAreReindexedAndExpire_N1_N5_I3(t *testing.T) {
	t.Parallel()
	withEnv(
		t,
		envOptions{children: 4, slots: 8, waker: true, tier: settings.TierUnlimited},
		func(t *testing.T, env *testEnv) {
			c, documents := env.createKB("notes"), testsize.Of(5200, 600)
			c.queueNotes(env, 0, documents)()
			c.wantNotes(documents-1, documents)
			c.do(c.rebuild(&granaryv1.RebuildKnowledgeBaseRequest{Rechunk: true}))
			switchedTo := func(number int64) {
				t.Helper()
				c.generations(fmt.Sprint("generation ",
					number), func(all map[granaryv1.GenerationState]*granaryv1.Generation) bool {
					return all[serving].GetNumber() == number && all[serving].GetBuiltCount() == int64(documents)
				})
				c.wantNotes(500, 520)
			}
			switchedTo(2)
			c.do(c.rollBack())
			switchedTo(1)
			c.do(c.control(granaryv1.RebuildAction_REBUILD_ACTION_CANCEL))
			time.Sleep(time.Minute)
			if left, err := env.store.AttemptsOf(
				t.Context(),
				storeapi.Scope{Tenant: tenant, UID: c.currentState().GetUid()},
			); err != nil ||
				len(left) != documents {
				t.Errorf("%d attempts are stored: %v", len(left), err)
			}

			// The documents expire in several commits. The longer retention must not bring back the rest.
			c.do(c.setRetention(time.Second, granaryv1.RetentionBasis_RETENTION_BASIS_CREATION))
			c.do(c.setRetention(1000*time.Hour, granaryv1.RetentionBasis_RETENTION_BASIS_CREATION))
			if ready := c.currentState().GetDocumentCounts()["READY"]; ready != 0 {
				t.Errorf("%d documents outlived the retention", ready)
			}
		},
	)
}
