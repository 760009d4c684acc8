// Package combinations is a model-based test of permissions and erasure (M4, INV17).
//
// It runs seeded sequences of operations against a node. Each text has a unique marker, and a small
// model says who may read it. After each step:
//
//   - no route gives a marker to a reader who may not read it, or to the LLM on their behalf;
//   - each reader finds the current texts that they must be able to read;
//   - the marker of an erased text is nowhere in the decrypted store.
//
// Some steps run while background work is held in progress, see [backgrounds]. Every fourth sequence brings its own
// vectors. The thresholds of paged snapshots and sharded indexes are lowered to a few documents.
//
// A new feature adds its writes to [operations] and its reads to [routes]. A failure prints the steps
// that led to it. Repeat one with -run 'Test.*/embedded/seed=7$' -seeds 7, and narrow it with -without.
package combinations

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/testkit/testsize"
	"granary.dev/granary/storage/pgtest"
	"granary.dev/granary/storage/qdranttest"
)

var (
	seeds   = flag.Int("seeds", 0, "run this many sequences on each store, instead of the tier's number")
	without = flag.String(
		"without",
		"",
		"leave out the operations, routes and backgrounds (\"during NAME\") whose names match this `regexp`",
	)
)

func isLeftOut(name string) bool {
	return *without != "" && regexp.MustCompile(*without).MatchString(name)
}

// concurrency is the number of sequences that run on a store at a time. Those on PostgreSQL mostly wait.
var concurrency = map[string]int{"embedded": 3, "postgres": 7}

var pg = pgtest.New(pgtest.Options{TCP: true, Migrate: nodetest.Prepare})

func TestMain(m *testing.M) {
	nodetest.Main(m, pg.Close)
}

func TestPermissionsAndErasureHoldInAnyOrder_M4(t *testing.T) {
	if testing.Short() {
		t.Skip("starts whole nodes")
	}
	sequences, steps := testsize.Of(200, 2), testsize.Of(50, 30)
	if *seeds > 0 {
		sequences, steps = *seeds, 50
	}
	for _, store := range []string{"embedded", "postgres"} {
		t.Run(store, func(t *testing.T) {
			if store == "postgres" {
				testsize.Long(t)
			}
			t.Parallel()
			var delivered sync.Map
			var finished atomic.Int32
			var group errgroup.Group // subtests that call t.Parallel keep their nodes in memory until all have ended
			group.SetLimit(concurrency[store])
			for seed := 1; seed <= sequences; seed++ {
				group.Go(func() error {
					t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
						s := startServer(t, store == "postgres", &delivered)
						runSequence(newTestEnv(t, s, seed, seed%4 == 0), steps)
						finished.Add(1)
					})
					return nil
				})
			}
			if _ = group.Wait(); finished.Load() >= 10 && *without == "" { // fewer may miss a route by chance
				checkCoverage(t, &delivered)
			}
		})
	}
}

func TestPermissionsAndErasureHoldWithQdrant_M4(t *testing.T) {
	testsize.Long(t)
	for seed := 1; seed <= cmp.Or(*seeds, testsize.Of(8, 1)); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			qdrant := qdranttest.New(t, "")
			s := startServer(t, false, new(sync.Map), func(c *node.Config) {
				c.Embedding.Vectors = "qdrant"
				c.Qdrant.URL, c.Qdrant.Timeout = "http://"+qdrant.Addr(), 20*time.Second
			})
			runSequence(newTestEnv(t, s, seed, seed%4 == 0), 50)
		})
	}
}

func runSequence(env *testEnv, steps int) {
	table := slices.DeleteFunc(slices.Clone(operations), func(op operation) bool { return isLeftOut(op.name) })
	for len(env.steps) < steps {
		op := pickOperation(env.random, table)
		if !env.canRun(op) {
			continue
		}

		bg := pick(env, backgrounds...)
		if pick(env, true, false) && !isLeftOut("during "+bg.name) && bg.possible(env) && bg.accepts(op) {
			env.overlap(bg, op)
		} else {
			env.step(op)
		}
	}
}

// step runs an operation, waits for its work, and checks the result.
func (env *testEnv) step(op operation) {
	env.beginStep(op.name)
	op.run(env)
	env.checkStep()
}

func (env *testEnv) beginStep(name string) {
	env.steps = append(env.steps, fmt.Sprintf("%3d %s", len(env.steps)+1, name))
}

func (env *testEnv) checkStep() {
	env.settle()
	env.checkRoutes()
	env.checkEndedSessions()
	env.checkStore()
}

// pickOperation picks an operation by weight.
func pickOperation(random *rand.Rand, table []operation) operation {
	total := 0
	for _, op := range table {
		total += op.weight
	}
	i := 0
	for n := random.IntN(total); n >= table[i].weight; i++ {
		n -= table[i].weight
	}
	return table[i]
}

// checkCoverage fails if a route never returned a marker: its request is wrong, and it proves nothing.
func checkCoverage(t *testing.T, delivered *sync.Map) {
	for _, r := range routes {
		if _, ok := delivered.Load(r.name); !ok && !r.neverHasText {
			t.Errorf("the route %q never returned a marker", r.name)
		}
	}
	if _, ok := delivered.Load(imagesInPrompts); !ok {
		t.Error("no prompt had an image")
	}
}
