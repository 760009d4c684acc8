package actors_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestI3_NoReceiptUntilDeletedBytesArePurged(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		owner string // the kind of grain that must purge
		erase func(env *testEnv, c *client, file string) error
	}{
		"document": {grain.KindKB, func(_ *testEnv, c *client, _ string) error { return c.remove("doc") }},
		"knowledge base": {grain.KindKB, func(_ *testEnv, c *client, _ string) error {
			_, err := c.call(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Delete{Delete: &granaryv1.DeleteKnowledgeBaseRequest{}}})
			return err
		}},
		"file": {grain.KindTenant, func(env *testEnv, _ *client, file string) error {
			go func() { // the reply waits for the receipt
				if err := env.dropFile(file); err != nil {
					env.t.Error(err)
				}
			}()
			return nil
		}},
		"tenant": {grain.KindTenant, func(env *testEnv, _ *client, _ string) error {
			_, err := env.admin(deleteTenant(time.Second))
			return err
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				c.mustAdd("doc", page("alpha", 2))
				c.ready("doc")
				file := env.addFile("beta.txt", page("beta", 1))
				var recovered atomic.Bool
				env.faults.on("PurgeDeleted", func(o op, do func() error) error {
					if o.grain.Kind == tc.owner && !recovered.Load() {
						return storeapi.ErrUnavailable
					}
					return do()
				})
				if err := tc.erase(env, c, file.ID); err != nil {
					t.Fatal(err)
				}
				for want := range 2 {
					time.Sleep(15 * time.Second)
					synctest.Wait()
					got, err := env.store.Receipts(t.Context(), storeapi.ReceiptQuery{
						Tenant:  tenant,
						Cluster: name == "tenant",
						Limit:   10,
					})
					if err != nil || len(got) != want {
						t.Fatalf("%d receipts, want %d; %v", len(got), want, err)
					}
					recovered.Store(true)
				}
			})
		})
	}
}
