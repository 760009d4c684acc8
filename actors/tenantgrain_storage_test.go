package actors_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const starterBytes = 10_000_000_000

// addSized adds a small document that claims to have this size.
func (c *client) addSized(id string, size int64) error {
	m := c.addCall(id, page(fmt.Sprint(c.id, id, size), 1))
	m.GetAddDocument().GetSource().SizeBytes = size
	_, err := c.call(m)
	return err
}

func (c *client) tryAdd(id string, size int64) error {
	for range 50 {
		err := c.addSized(id, size)
		if e, ok := errors.AsType[*apierror.Error](err); ok && e.Code == apierror.CodeUnavailable {
			time.Sleep(max(e.RetryAfter, time.Millisecond))
			continue
		}
		return err
	}
	return errors.New("stays unavailable")
}

func wantStorageLimit(t *testing.T, err error) {
	t.Helper()
	e, ok := errors.AsType[*apierror.Error](err)
	if !ok || e.Code != apierror.CodeResourceExhausted || e.Reason != apierror.ReasonStorageLimit {
		t.Fatalf("got %v, want STORAGE_LIMIT", err)
	}
	for _, key := range []string{"limit", "used", "requested"} {
		if e.Metadata[key] == "" {
			t.Fatalf("the refusal does not tell %s: %v", key, e.Metadata)
		}
	}
}

// granted reads the durable grants.
func (env *testEnv) granted() (sum int64, rows int) {
	env.t.Helper()
	list, err := env.store.Counters(env.t.Context(), storeapi.Identity{Kind: "tenant", Tenant: tenant, ID: tenant})
	if err != nil {
		env.t.Fatal(err)
	}
	for _, c := range list {
		if len(c.Name) > 8 && c.Name[:8] == "storage/" {
			sum, rows = sum+c.Value, rows+1
		}
	}
	return sum, rows
}

// B4: the storage limit applies to the whole tenant. One knowledge base's unused grant is available to the
// others, and deletions free storage.
func TestStorageIsOneLimitForAllKnowledgeBases_B4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		a, b, d := env.createKB("a"), env.createKB("b"), env.createKB("d")
		if err := a.addSized("one", 6_000_000_000); err != nil {
			t.Fatal(err)
		}
		if err := d.addSized("small", 1); err != nil { // leaves a block with d that it does not use
			t.Fatal(err)
		}
		if sum, _ := env.granted(); sum <= 6_000_000_001 {
			t.Fatalf("%d bytes are granted, no block is", sum)
		}
		wantStorageLimit(t, b.addSized("too-much", 4_000_000_000))
		if sum, _ := env.granted(); sum > starterBytes {
			t.Fatalf("%d bytes are granted", sum)
		}
		if err := b.addSized("last", 3_999_999_999); err != nil { // to the byte
			t.Fatal(err)
		}
		if sum, _ := env.granted(); sum != starterBytes {
			t.Fatalf("%d bytes are granted", sum)
		}
		wantStorageLimit(t, a.addSized("one-byte", 1))
		a.settle("one")
		if err := a.remove("one"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if err := b.addSized("again", 6_000_000_000); err != nil {
			t.Fatal(err)
		}
		env.wantNoDrift()
	})
}

// B4: a new version counts only its difference in size, and reprocessing counts nothing.
func TestNextVersionsCountTheirDifference_B4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		for _, size := range []int64{9_000_000_000, 10_000_000_000, 1_000} {
			if err := c.addSized("doc", size); err != nil {
				t.Fatal(err)
			}
			c.settle("doc")
		}
		if err := c.addSized("doc", 10_000_000_000); err != nil {
			t.Fatal(err)
		}
		c.settle("doc")
		if err := c.reprocess("doc"); err != nil {
			t.Fatal(err)
		}
		wantStorageLimit(t, c.addSized("doc", 10_000_000_001))
	})
}

// C2, B4: of a thousand concurrent uploads with storage left for one, exactly one succeeds.
func TestOneOfAThousandUploadsGetsTheLastBytes_B4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		bases := []*client{env.createKB("a"), env.createKB("b"), env.createKB("c")}
		if err := bases[0].addSized("most", starterBytes-1_000); err != nil {
			t.Fatal(err)
		}
		n := testsize.Of(1000, 100)
		won, lost := race(
			t,
			bases,
			n,
			func(c *client, i int) error { return c.tryAdd(fmt.Sprint("doc", i), 1_000) },
			apierror.ReasonStorageLimit,
		)
		if won != 1 || lost != n-1 {
			t.Fatalf("%d won, %d lost", won, lost)
		}
		env.wantNoDrift()
	})
}

// C2: the same holds for the document limit.
func TestOneOfAThousandUploadsReachesTheDocumentLimit_C2(t *testing.T) {
	testsize.Long(t)
	testsize.Large(t)
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("a")
		for i := range 999 {
			if err := c.addSized(fmt.Sprint("doc", i), 1); err != nil {
				t.Fatal(err)
			}
		}
		won, lost := race(
			t,
			[]*client{c},
			1000,
			func(c *client, i int) error { return c.tryAdd(fmt.Sprint("last", i), 1) },
			apierror.ReasonDocumentLimit,
		)
		if won != 1 || lost != 999 {
			t.Fatalf("%d won, %d lost", won, lost)
		}
	})
}

func race(t *testing.T, bases []*client, n int, add func(*client, int) error, reason string) (won, lost int) {
	var mu sync.Mutex
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			err := add(bases[i%len(bases)], i)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err == nil:
				won++
			case apierror.Is(err, reason):
				lost++
			default:
				t.Errorf("upload %d: %v", i, err)
			}
		})
	}
	all.Wait()
	return won, lost
}

// recounted runs a usage recount, and returns its rows.
func (env *testEnv) recounted() []*granaryv1.Recount {
	env.t.Helper()
	r := env.tenantCall(
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_RecountUsage{RecountUsage: &granaryv1.RecountUsageRequest{}}},
	)
	if r.GetRecount() == nil {
		env.t.Fatalf("recount: %v", r)
	}
	return r.GetRecount().GetRecounts()
}

// wantNoDrift waits until all work is done, and compares the grants with the knowledge bases' total usage.
func (env *testEnv) wantNoDrift() {
	env.t.Helper()
	time.Sleep(2 * time.Minute) // lets retries and erasures finish
	synctest.Wait()
	lines := env.recounted()
	counted := int64(0)
	for _, l := range lines {
		if l.GetNote() != "" {
			env.t.Errorf("recount: %v", l)
		}
		if l.GetMetric() == "storage_bytes" && l.GetKnowledgeBase() != "" {
			counted += l.GetCounter()
		}
		// Documents in these tests claim more bytes than they have.
		if l.GetMetric() != "storage_bytes" && l.GetDrift() != 0 {
			env.t.Errorf("drift: %v", l)
		}
	}
	if lines[0].GetCounter() != counted {
		env.t.Errorf("%d bytes are granted after a recall, %d are used", lines[0].GetCounter(), counted)
	}
	if sum, _ := env.granted(); sum != counted {
		env.t.Errorf("%d bytes are durably granted, %d are used", sum, counted)
	}
}

// B4: after crashes, deletions, failures and lost replies, the grants equal the usage and never exceed the
// limit.
func TestStorageNeitherLeaksNorDoubles_B4(t *testing.T) {
	t.Parallel()
	for seed := range testsize.Of[uint64](12, 2) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
				storageChaos(t, env, rand.New(rand.NewPCG(seed, 1)))
			})
		})
	}
}

func storageChaos(t *testing.T, env *testEnv, r *rand.Rand) {
	names := []string{"a", "b", "c"}
	for _, id := range names {
		env.createKB(id)
	}
	for step := range 60 {
		c := env.kb(names[r.IntN(len(names))])
		doc := fmt.Sprint("doc", r.IntN(6))
		switch r.IntN(12) {
		case 0, 1, 2, 3, 4:
			_ = c.addSized(doc, r.Int64N(3_000_000_000))
		case 5, 6:
			_ = c.remove(doc)
		case 7:
			_ = c.cancel(doc)
		case 8:
			_ = c.reprocess(doc)
		case 9:
			env.faults.crashAt(1+r.IntN(12), r.IntN(2) == 0)
			_ = c.addSized(doc, r.Int64N(3_000_000_000))
			time.Sleep(time.Second)
			env.crash()
		case 10:
			if r.IntN(3) == 0 {
				_ = c.deleteKB()
				time.Sleep(time.Minute)
				_, _ = c.create()
			}
		case 11:
			env.restart()
		}
		if sum, _ := env.granted(); sum > starterBytes {
			t.Fatalf("step %d: %d bytes are granted", step, sum)
		}
	}
	for _, id := range names {
		_, _ = env.kb(id).create()
	}
	env.wantNoDrift()
}

// B4: the tenant recalls grants only where it expects spare bytes, so knowledge bases must report all freed
// bytes.
func TestFreedBytesServeAnotherKnowledgeBase_B4(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		bytes int64
		anew  bool
	}{"a few": {1000, false}, "by a new activation": {starterBytes / 2, true}} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
				a, b := env.createKB("a"), env.createKB("b")
				if err := errors.Join(
					a.addSized("goes", c.bytes),
					a.addSized("stays", starterBytes-c.bytes),
				); err != nil {
					t.Fatal(err)
				}
				a.settle("goes")
				a.settle("stays")
				if err := b.addSized("one", c.bytes); !apierror.Is(err, apierror.ReasonStorageLimit) {
					t.Fatalf("while all is used: %v", err)
				}
				if c.anew {
					env.faults.failOnce("Append", isKBOp, storeapi.ErrUnavailable, false)
					_ = a.remove("goes") // ends the activation
				}
				if err := a.remove("goes"); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				if err := b.addSized("one", c.bytes); err != nil {
					t.Error(err)
				}
				env.wantNoDrift()
			})
		})
	}
}

// B4: deleting a knowledge base frees its storage and removes its grant.
func TestDeletedKnowledgeBaseReturnsItsStorage_B4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		a, b := env.createKB("a"), env.createKB("b")
		if err := a.addSized("one", 9_000_000_000); err != nil {
			t.Fatal(err)
		}
		a.settle("one")
		if err := a.deleteKB(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if sum, rows := env.granted(); sum != 0 || rows != 0 {
			t.Fatalf("%d bytes in %d grants are left", sum, rows)
		}
		if err := b.addSized("one", starterBytes); err != nil {
			t.Fatal(err)
		}
		env.wantNoDrift()
	})
}
