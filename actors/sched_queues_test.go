package actors_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/fair"
)

// createNeighbor creates a knowledge base of another tenant, with one document about a word.
func (env *testEnv) createNeighbor(word string) *client {
	c := env.kb("notes")
	c.otherTenant = "neighbor"
	_, err := c.create()
	c.do(err)

	c.mustAdd("doc", page(word, 1))
	c.ready("doc")
	return c
}

// startSearches returns when n different searches have all come to wait. finish checks that they succeed.
func (c *client) startSearches(n int) (finish func()) {
	var calls []<-chan callResult
	for i := range n {
		calls = append(calls, c.startCall(searchCall(fmt.Sprint("alpha paragraph ", i), 0)))
	}
	synctest.Wait()

	return func() {
		for _, call := range calls {
			c.do((<-call).err)
		}
	}
}

func TestAFullQueueRejectsItsTenantAndServesOthers_B6(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		noisy, quiet := env.createFilled("notes", "alpha"), env.createNeighbor("beta")

		goOn := env.faults.stall("Query") // the model runs in the process, and so holds a slot
		finish := noisy.startSearches(fair.MaxRequests)

		_, err := noisy.search("one more")
		if e, ok := errors.AsType[*apierror.Error](err); !ok || e.Code != apierror.CodeResourceExhausted ||
			e.RetryAfter <= 0 || e.Metadata["queue"] != "search" {
			t.Errorf("a search beyond the limit: %v", err)
		}

		quiet.wantWord("beta", "doc@1")
		if s := env.gate.Search.Stats(); s.Holding+s.Waiting != fair.MaxRequests {
			t.Errorf("the neighbor did not overtake all searches: %+v", s)
		}

		goOn()
		finish()
		noisy.wantWord("alpha", "doc@1")
	})
}

// gatedReranker is a service that responds once it is closed.
type gatedReranker chan struct{}

func (g gatedReranker) Scores(_ context.Context, _ string, texts []string) ([]float64, error) {
	<-g
	return make([]float64, len(texts)), nil
}

func TestASearchHoldsNoSlotWhileItWaitsForAServer_B6(t *testing.T) {
	t.Parallel()
	for _, server := range []string{"reranker", "NearestPoints"} {
		t.Run(server, func(t *testing.T) {
			options := envOptions{externalVectors: server == "NearestPoints"}
			reranker := new(gatedReranker)
			if server == "reranker" {
				options.reranker = reranker
			}

			withEnv(t, options, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				c.mustAdd("doc", page("alpha", 5))
				c.ready("doc")

				*reranker = make(gatedReranker)
				goOn := env.faults.stall(server)
				search := c.startCall(searchCall("alpha paragraph", 0))
				if got := resultIfDone(search); got != nil {
					t.Fatalf("the search did not wait: %v", got.err)
				}
				if s := env.gate.Search.Stats(); s.Holding != 0 {
					t.Errorf("while it waits: %+v", s)
				}

				goOn()
				close(*reranker)
				c.do((<-search).err)
			})
		})
	}
}
