package actors_test

import (
	"errors"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// additionsOf returns each kind of call that adds the documents "other" and "doc", or only the second.
func additionsOf(c *client, text string) map[string]*nodev1.KnowledgeBaseCall {
	both := func() []*nodev1.AddDocument {
		return []*nodev1.AddDocument{
			c.addCall("other", "other").GetAddDocument(),
			c.addCall("doc", text).GetAddDocument(),
		}
	}

	return map[string]*nodev1.KnowledgeBaseCall{
		"one":  c.addCall("doc", text),
		"each": {Operation: &nodev1.KnowledgeBaseCall_AddEach{AddEach: &nodev1.AddEach{Documents: both()}}},
		"all": {
			Operation: &nodev1.KnowledgeBaseCall_AddDocuments{AddDocuments: &nodev1.AddDocuments{Documents: both()}},
		},
		"upsert": {Operation: &nodev1.KnowledgeBaseCall_UpsertDocuments{
			UpsertDocuments: &nodev1.UpsertDocuments{Documents: both()},
		}},
	}
}

func TestAnAdditionWaitsForTheErasureOfItsIDAndInheritsNothing_I3(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"one", "each", "all", "upsert"} {
		t.Run(kind, func(t *testing.T) {
			withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes").keepVersions(time.Hour)
				c.version("doc", "walrus")
				c.version("doc", "narwhal")
				c.setTeam("doc", "blue")

				erase := env.faults.stall("DeleteAttempts")
				c.do(c.remove("doc"))
				added := c.startCall(additionsOf(c, "penguin")[kind])
				if time.Sleep(10 * time.Second); resultIfDone(added) != nil {
					t.Fatal("the addition did not wait")
				}

				erase()
				c.do((<-added).err)
				d := c.ready("doc")
				if d.GetVersion() != 1 || len(d.GetMetadata()) > 0 ||
					env.countEvents("notes", "document.deleted") != 1 {
					t.Errorf("the new document is %v", d)
				}
				c.wantWord("penguin", "doc@1")
				c.wantWord("narwhal")
			})
		})
	}
}

func TestAnAdditionAsksForARetryIfTheErasureTakesTooLong_I3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.version("doc", "walrus")
		erase := env.faults.stall("DeleteAttempts")
		c.do(c.remove("doc"))

		for _, deadline := range []time.Duration{5 * time.Second, time.Hour} {
			for kind, call := range additionsOf(c, "penguin") {
				ctx, cancel := c.timeout(deadline)
				began := time.Now()
				_, err := c.callCtx(ctx, withKey(call, kind))
				cancel()

				wantUnavailable(t, kind, err, apierror.ReasonErasurePending)
				e, _ := errors.AsType[*apierror.Error](err)
				if took := time.Since(began); took < 4*time.Second || took > 30*time.Second || e.RetryAfter == 0 {
					t.Errorf("%s: %v after %v", kind, err, took)
				}
			}
		}
		if _, err := c.get("other"); !apierror.Is(err, apierror.ReasonDocumentNotFound) {
			t.Errorf("a refused call added a document: %v", err)
		}

		// The refusal is not stored under the idempotency key.
		erase()
		_, err := c.call(withKey(c.addCall("doc", "penguin"), "one"))
		c.do(err)
		c.ready("doc")
	})
}

func TestAFileThatIsAttachedAgainAtOnceHasItsName_L1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c, file := env.createKB("notes"), env.addFile("walrus.txt", "walrus")
		_, err := c.attach(file.ID)
		c.do(err)
		c.ready(file.ID)

		time.AfterFunc(time.Second, env.faults.stall("DeleteAttempts"))
		c.do(c.remove(file.ID))
		added, err := c.attach(file.ID)
		if err != nil || added.GetDocument().GetDisplayName() != "walrus.txt" {
			t.Errorf("%v, %v", added, err)
		}
	})
}

func TestAnAdditionDoesNotWaitForTheErasureOfAnotherID_I3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.version("doc", "walrus")
		defer env.faults.stall("DeleteAttempts")()
		c.do(c.remove("doc"))

		if got := resultIfDone(c.startCall(c.addCall("other", "walrus"))); got == nil || got.err != nil {
			t.Errorf("the addition has the result %v", got)
		}
	})
}

func TestAWaitingAdditionEndsWithItsKnowledgeBase_I3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.version("doc", "walrus")
		defer env.faults.stall("DeleteAttempts")()
		c.do(c.remove("doc"))

		added := c.startCall(c.addCall("doc", "penguin"))
		time.Sleep(time.Second)
		c.do(c.deleteKB())
		if got := resultIfDone(added); got == nil || !apierror.Is(got.err, apierror.ReasonKnowledgeBaseNotFound) {
			t.Errorf("the addition has the result %v", got)
		}
	})
}
