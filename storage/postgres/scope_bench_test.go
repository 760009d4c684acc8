//go:build unix

package postgres

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
)

// BenchmarkIsolation measures the cost of row-level security. It alternates the same statements, on one server
// with fsync, between the tenant role and a superuser. The ratio is plain time over isolated time; 1 means no
// cost.
func BenchmarkIsolation(b *testing.B) {
	s, _ := benchStores(b)
	id := func(w int) storeapi.Identity {
		return storeapi.Identity{Kind: "kb", Tenant: "acme", ID: fmt.Sprint("k", w)}
	}
	const grains = 64
	fences := make([]storeapi.Fence, grains)
	heads := make([]int64, grains)
	for w := range grains {
		f, _, err := s.Acquire(b.Context(), id(w), storeapi.Claim{Node: "n"})
		fences[w] = f
		check(b, err, s.Append(b.Context(), f, storeapi.Batch{Events: testEvents(0, 20, "e")}))
		heads[w] = 20
	}
	scoped, plain := runner(s.commits.forTenant("acme")), runner(superuserPool(b, s.commits))
	b.Cleanup(superuserPool(b, s.commits).Close)
	works := map[string]func(p runner, w int) error{
		"append": func(p runner, w int) error {
			batch := storeapi.Batch{Head: heads[w], Events: testEvents(heads[w], 1, "document.added")}
			err := p.write(context.Background(), func(ctx context.Context, q querier) error {
				return s.appendBatch(ctx, q, fences[w], batch)
			})
			heads[w]++
			return err
		},
		"verify": func(p runner, w int) error {
			return p.read(context.Background(), func(ctx context.Context, q querier) error {
				return verifyOn(ctx, q, fences[w])
			})
		},
	}
	for _, name := range []string{"append", "verify"} {
		for _, writers := range []int{1, 16} {
			b.Run(fmt.Sprint(name, "/at once=", writers), func(b *testing.B) {
				n := max(b.N, 20*writers) / writers
				run := func(p runner) func() {
					return func() {
						var wg sync.WaitGroup
						for w := range writers {
							wg.Go(func() {
								for range n {
									if err := works[name](p, w); err != nil {
										b.Error(err)
										return
									}
								}
							})
						}
						wg.Wait()
					}
				}
				run(scoped)() // warm up connections and plans
				run(plain)()
				b.ResetTimer()
				ta, tb := alternate(run(scoped), run(plain))
				b.ReportMetric(float64(n*writers)/ta.Seconds(), "isolated/s")
				b.ReportMetric(float64(n*writers)/tb.Seconds(), "plain/s")
				b.ReportMetric(tb.Seconds()/ta.Seconds(), "ratio")
			})
		}
	}
}
