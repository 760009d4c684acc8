package actors_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/storagetest"
)

// D1: a cached search returns the same as an uncached one after any write, deletion, setting change or
// expiry. An explained search, which is never cached, is the reference.
func TestCachedResultsAreNeverStale_D1(t *testing.T) {
	t.Parallel()
	for seed := range testsize.Of[uint64](6, 4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			withEnv(t, envOptions{cached: true, waker: true}, func(t *testing.T, env *testEnv) {
				r := rand.New(rand.NewPCG(seed, 1))
				c := env.createKB("notes")
				asked := 0
				for range 120 {
					what := c.change(r)
					for range 1 + r.IntN(3) {
						m := someSearch(r)
						asked += c.wantSameResults(what, m)
					}
				}
				if s := env.cache.Stats().Answers; s.Hits < int64(asked) {
					t.Errorf("%d of %d repeated searches were answered by the cache", s.Hits, asked)
				}
			})
		})
	}
}

// D1: the same holds for rankings from the shared cache, including those stored before a restart.
func TestSharedCacheRankingsAreNeverStale_D1(t *testing.T) {
	t.Parallel()
	for seed := range testsize.Of[uint64](2, 1) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			shared := &storagetest.SharedCache{}
			withEnv(
				t,
				envOptions{cached: true, sharedCache: shared, reranker: &fakeReranker{likes: "number 2 "}, waker: true},
				func(t *testing.T, env *testEnv) {
					r := rand.New(rand.NewPCG(seed, 2))
					c := env.createKB("notes")
					hits := int64(0)
					for i := range 60 {
						what := c.change(r)
						m := someSearch(r)
						c.wantSameResults(what, m)
						if i%20 == 19 {
							hits += env.cache.Stats().Shared.Answers.Hits
							env.restart()
							c.wantSameResults("another life", m)
						}
					}
					if hits < 5 { // of about 25, depending on the seed and on scheduling
						t.Errorf("%d rankings came from there", hits)
					}
					for at, v := range shared.Values() {
						if at.Kind == storeapi.CachedSearchResults && bytes.Contains(v, []byte("paragraph")) {
							t.Fatalf("a text of a document is there: %s", v)
						}
					}
				},
			)
		})
	}
}

// wantSameResults compares repeated searches with an uncached one at the same revision. It returns how many
// should have been cache hits.
func (c *client) wantSameResults(after string, m *granaryv1.SearchRequest) (known int) {
	c.t.Helper()
	ask := func(explain bool) *granaryv1.SearchResponse {
		m := proto.CloneOf(m)
		m.Explain = explain
		r, err := c.call(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Search{Search: m}})
		if err != nil {
			c.t.Fatalf("%s, then %v: %v", after, m, err)
		}
		if explain {
			r.GetSearch().Explain = nil
		}
		return r.GetSearch()
	}
	for range 20 {
		before, first := ask(true), ask(false)
		synctest.Wait() // the shared cache is written in the background
		again, now := ask(false), ask(true)
		if before.GetRevision() != now.GetRevision() || !proto.Equal(before, now) {
			continue // something was committed meanwhile
		}
		if !proto.Equal(first, now) || !proto.Equal(again, now) {
			c.t.Errorf("%s, then %v:\n%v\n%v\nwithout a cache:\n%v", after, m, first, again, now)
		}
		return 1
	}
	return 0
}

func someSearch(r *rand.Rand) *granaryv1.SearchRequest {
	words := []string{"alpha", "beta", "alpha beta", `"beta gamma"`}
	m := &granaryv1.SearchRequest{Query: words[r.IntN(len(words))], Retrieval: &granaryv1.RetrievalConfig{}}
	if r.IntN(3) == 0 {
		m.Retrieval.TopN = ptr(int32(1 + r.IntN(3)))
	}
	if r.IntN(3) == 0 {
		m.Retrieval.Mode = ptr(granaryv1.SearchMode(1 + r.IntN(3)))
	}
	if r.IntN(4) == 0 {
		m.Filter = `metadata.kind = "a"`
	}
	return m
}

// change makes a random change that may affect results, or lets time pass.
func (c *client) change(r *rand.Rand) string {
	c.t.Helper()
	id := fmt.Sprint("doc", r.IntN(6))
	switch r.IntN(12) {
	case 0, 1, 2:
		words := []string{"alpha", "beta", "gamma"}
		if err := c.addWithTTL(
			id,
			page(words[r.IntN(3)]+" "+words[r.IntN(3)], 1+r.IntN(3)),
			time.Duration(1+r.IntN(60))*time.Minute,
		); err != nil {
			return "a refused document"
		}
		if r.IntN(2) == 0 {
			c.settle(id)
		}
		return "a document"
	case 3, 4:
		_ = c.remove(id)
		return "a removed document"
	case 5:
		kind := map[string]string{"kind": []string{"a", "b"}[r.IntN(2)]}
		_, _ = c.call(
			&nodev1.KnowledgeBaseCall{
				Operation: &nodev1.KnowledgeBaseCall_UpdateDocument{UpdateDocument: &granaryv1.UpdateDocumentRequest{
					Document: &granaryv1.Document{
						Name:     id,
						Metadata: kind,
					},
					UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"metadata"}},
				}},
			},
		)
		return "other metadata"
	case 6:
		c.set(&granaryv1.Config{Retrieval: &granaryv1.RetrievalConfig{TopN: ptr(int32(1 + r.IntN(5)))}})
		return "another setting"
	case 7:
		c.env.tenantCall(
			&nodev1.TenantCall{
				Operation: &nodev1.TenantCall_UpdateConfig{UpdateConfig: &granaryv1.UpdateTenantConfigRequest{
					DefaultConfig: &granaryv1.Config{
						Retrieval: &granaryv1.RetrievalConfig{MinScore: ptr(r.Float64() / 2)},
					},
				}},
			},
		)
		return "another default of the tenant"
	case 8:
		if err := c.setRetention(
			time.Duration(1+r.IntN(48))*time.Hour,
			granaryv1.RetentionBasis_RETENTION_BASIS_LAST_VERSION,
		); err != nil {
			c.t.Fatal(err)
		}
		return "another retention"
	case 9:
		_ = c.reprocess(id)
		return "a document processed again"
	case 10:
		return c.searchAcrossExpiry(id, someSearch(r))
	default:
		d := time.Duration(r.IntN(600)) * time.Second
		time.Sleep(d)
		return fmt.Sprint("a pause of ", d)
	}
}

// searchAcrossExpiry searches before a document expires, and again at its expiry.
func (c *client) searchAcrossExpiry(id string, m *granaryv1.SearchRequest) string {
	c.t.Helper()
	d, err := c.get(id)
	if err != nil || d.GetExpireTime() == nil {
		return "nothing"
	}
	c.wantSameResults("a look before an end", m)
	time.Sleep(time.Until(d.GetExpireTime().AsTime()))
	c.wantSameResults("the end of "+id, m)
	return "an end"
}

func (c *client) set(config *granaryv1.Config) {
	c.t.Helper()
	if _, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_Update{Update: &granaryv1.UpdateKnowledgeBaseRequest{
				KnowledgeBase: &granaryv1.KnowledgeBase{
					Config: config,
				},
				UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"config.retrieval"}},
			}},
		},
	); err != nil {
		c.t.Fatal(err)
	}
}
