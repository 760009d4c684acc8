package actors_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func storeIsDown(op, func() error) error { return storeapi.ErrUnavailable }

// wordSearch needs no query embedding, which would be cached too.
func wordSearch(query string, hits int32) *nodev1.KnowledgeBaseCall {
	m := searchCall(query, 0)
	m.GetSearch().Retrieval = &granaryv1.RetrievalConfig{
		Mode: granaryv1.SearchMode_SEARCH_MODE_KEYWORD.Enum(),
		TopN: &hits,
	}
	return m
}

func (c *client) wantMarked(word string, hits int32) {
	c.t.Helper()
	r, err := c.call(wordSearch(word, hits))
	if found := r.GetSearch().GetHits(); err != nil || len(found) == 0 ||
		!strings.Contains(found[0].GetSnippetHtml(), "<mark>"+word) {
		c.t.Fatalf("%s: %v, %v", word, r, err)
	}
}

func TestTextsOfHitsAreCachedUntilTheirDocumentChanges_D1(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(c *client) error{
		"deleted":                func(c *client) error { return c.remove("doc") },
		"expired":                func(c *client) error { return c.addWithTTL("doc", page("alpha beta", 2), time.Second) },
		"knowledge base deleted": (*client).deleteKB,
		"replaced and deleted": func(c *client) error {
			c.mustAdd("doc", page("delta", 2))
			c.ready("doc")
			return c.remove("doc")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, envOptions{cached: true}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				c.mustAdd("doc", page("alpha beta", 2))
				c.ready("doc")
				c.wantMarked("alpha", 10)
				c.mustAdd("other", page("gamma", 1))
				c.ready("other")
				env.faults.on("ChunksByRef", storeIsDown)
				c.wantMarked("beta", 10)
				if err := end(c); err != nil {
					t.Fatal(err)
				}
				time.Sleep(10 * time.Second)
				if s := env.cache.Stats(); s.Bytes != 0 || s.Answers.Hits != 0 {
					t.Errorf("the cache is left with %+v", s)
				}
			})
		})
	}
}

func TestASearchDoesNotCacheTheTextOfADocumentDeletedMeanwhile_I3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{cached: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("doc", page("alpha", 2))
		c.ready("doc")
		reading, deleting := env.faults.hold("ChunksByRef", nil), env.faults.hold("DeleteAttempts", nil)
		found := c.startCall(wordSearch("alpha", 10))
		<-reading.entered
		if err := c.remove("doc"); err != nil {
			t.Fatal(err)
		}
		<-deleting.entered
		reading.release()
		<-found
		synctest.Wait()
		if s := env.cache.Stats(); s.Bytes != 0 {
			t.Errorf("the cache is left with %+v", s)
		}
		deleting.release()
	})
}

func TestABusyKnowledgeBasePrefetchesItsTexts_D1(t *testing.T) {
	t.Parallel()
	const chunks, beforePrefetch = 400, 255
	for _, failing := range []bool{false, true} {
		t.Run(fmt.Sprint("failing=", failing), func(t *testing.T) {
			withEnv(t, envOptions{cached: true}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				c.mustAdd("doc", page("w", chunks))
				if d := c.ready("doc"); d.GetChunkCount() != chunks {
					t.Fatalf("the document has %d chunks", d.GetChunkCount())
				}
				find := func(from, to, step int) {
					for i := from; i < to; i += step {
						c.wantMarked(fmt.Sprintf("wfiller%dx0", i), 1)
					}
				}
				ranges := env.faults.count("Chunks")
				if find(0, beforePrefetch, 1); env.faults.count("Chunks") != ranges {
					t.Fatal("the first searches prefetch")
				}
				if failing {
					env.faults.on("Chunks", storeIsDown)
				} else {
					find(beforePrefetch, chunks+1, 48) // one in each block
					env.faults.on("ChunksByRef", storeIsDown)
				}
				find(beforePrefetch, chunks, 1)
				if n := env.faults.count("Chunks") - ranges; n == 0 || n > 1+chunks/64 {
					t.Errorf("%d blocks were read", n)
				}
			})
		})
	}
}
