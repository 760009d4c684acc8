package peers

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	pcluster "github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/clusterproviders/test"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"granary.dev/granary/cluster"
	"granary.dev/granary/internal/search/searchtest"
)

const roundTime = 200 * time.Millisecond

// call is the part of a cluster call that a grain uses.
type call interface {
	Request() proto.Message
	Reply(proto.Message, error)
}

// BenchmarkAskLocal_P1 calls an active grain on the same node, compared with protoactor's
// cluster.Request. An iteration runs each side for roundTime; the results are medians.
func BenchmarkAskLocal_P1(b *testing.B) {
	payload := wrapperspb.Bytes(make([]byte, 64))
	ask := granary(b)
	request := protoactor(b)
	withDeadline, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	sides := []struct {
		name string
		one  func() error
	}{
		{"ask", func() error { return ask(withDeadline, payload) }},
		{"ask-default-deadline", func() error { return ask(context.Background(), payload) }},
		{"protoactor", func() error { return request(payload) }},
	}
	for _, c := range []int{1, 16, 256} {
		b.Run(fmt.Sprintf("c=%d", c), func(b *testing.B) {
			rate, cpu := make([][]float64, len(sides)), make([][]float64, len(sides))
			for b.Loop() {
				for i, s := range sides {
					r, u := measure(b, c, s.one)
					rate[i], cpu[i] = append(rate[i], r), append(cpu[i], u)
				}
			}
			b.ReportMetric(0, "ns/op") // an iteration is a round, not a call
			for i, s := range sides {
				b.ReportMetric(median(rate[i]), s.name+"/s")
				b.ReportMetric(median(cpu[i]), s.name+"-cpu-ns")
			}
			b.ReportMetric(median(rate[0])/median(rate[2]), "x")
			b.ReportMetric(median(rate[1])/median(rate[2]), "x-default-deadline")
		})
	}
}

// measure runs one in a loop on c goroutines, and returns the calls per second and the CPU nanoseconds per call.
func measure(b *testing.B, c int, one func() error) (rate, cpu float64) {
	var calls atomic.Int64
	var wg sync.WaitGroup
	start, cpu0 := time.Now(), searchtest.CPUTime()
	for range c {
		wg.Go(func() {
			own := int64(0)
			for time.Since(start) < roundTime {
				for range 20 {
					if err := one(); err != nil {
						b.Error(err)
						return
					}
				}
				own += 20
			}
			calls.Add(own)
		})
	}
	wg.Wait()
	took := time.Since(start)
	n := float64(calls.Load())
	return n / took.Seconds(), float64(searchtest.CPUTime()-cpu0) / n
}

func median(v []float64) float64 {
	slices.Sort(v)
	return v[len(v)/2]
}

// echo is a grain that replies with its request.
func echo(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case call:
		m.Reply(m.Request(), nil)
	case cluster.DrainRequest:
		ctx.Stop(ctx.Self())
	}
}

// granary starts a node with one echo grain, and returns a function that calls it.
func granary(b *testing.B) func(context.Context, proto.Message) error {
	n, err := cluster.New(cluster.Config{
		Name: "node-1", Logger: slog.New(slog.DiscardHandler),
		Kinds: []cluster.Kind{{Name: "kb", New: func(_, _, _ string) actor.Actor { return actor.ReceiveFunc(echo) }}},
	})
	if err != nil {
		b.Fatal(err)
	}
	if err := n.Start(context.Background()); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := n.Stop(context.Background()); err != nil {
			b.Error(err)
		}
	})
	id := cluster.Identity{Kind: "kb", Tenant: "acme", ID: "handbook"}
	return func(ctx context.Context, m proto.Message) error {
		_, err := n.Ask(ctx, id, m)
		return err
	}
}

// protoactor does the same with a single-node protoactor cluster.
func protoactor(b *testing.B) func(proto.Message) error {
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.DiscardHandler)
	}))
	kind := pcluster.NewKind("kb", actor.PropsFromFunc(func(ctx actor.Context) {
		if m, ok := ctx.Message().(*wrapperspb.BytesValue); ok {
			ctx.Respond(m)
		}
	}))
	c := pcluster.New(system, pcluster.Configure("bench", test.NewTestProvider(test.NewInMemAgent()),
		disthash.New(), remote.Configure("127.0.0.1", 0), pcluster.WithKinds(kind)))
	c.StartMember()
	b.Cleanup(func() { c.Shutdown(true) })
	return func(m proto.Message) error {
		_, err := c.Request("acme/handbook", "kb", m)
		return err
	}
}
