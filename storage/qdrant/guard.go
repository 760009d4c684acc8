package qdrant

import (
	"context"
	"path"
	"sync"
	"time"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/domain/storeapi"
)

// guard leaves a server alone that does not answer. Searches have a breaker of their own: a
// server that is busy with its indexes is slow to write, and answers searches.
type guard struct {
	searches *breaker.Breaker
	writes   *breaker.Breaker // and all else

	mu   sync.Mutex
	away error     // the last failure, until something works again
	back time.Time // when that was
}

// slowWrite is how long a request that writes may take before it counts against the server that
// its time was over.
const slowWrite = storeapi.VectorWriteTime * 9 / 10

func (s *Store) guarded(set *breaker.Set) {
	rules := breaker.Rules{
		IsFailure: down,
		Kind:      func(err error) string { return status.Code(err).String() },
		Slow:      slowWrite,
	}
	s.guard.writes = set.For(breaker.VectorStore, "write").WithRules(rules)
	rules.Slow = s.cfg.Timeout * 9 / 10
	s.guard.searches = set.For(breaker.VectorStore, "search").WithRules(rules)
	probe := func(ctx context.Context) error {
		_, err := s.collections.List(context.WithValue(ctx, probing{}, true), &qd.ListCollectionsRequest{})
		return err
	}
	s.guard.searches.SetProbe(probe)
	s.guard.writes.SetProbe(probe)
}

// probing marks requests that find out whether the server is back.
type probing struct{}

// down tells a server that cannot be asked from one that refuses a request. One that refuses
// the key refuses all.
func down(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Unauthenticated, codes.PermissionDenied:
		return true
	}
	return false
}

// intercept makes a request, or says at once that the server is away.
func (g *guard) intercept(
	ctx context.Context,
	method string,
	req, reply any,
	cc *grpc.ClientConn,
	invoke grpc.UnaryInvoker,
	opts ...grpc.CallOption,
) error {
	call := func(ctx context.Context) error {
		err := invoke(ctx, method, req, reply, cc, opts...)
		g.note(ctx, err)
		return err
	}
	if ctx.Value(probing{}) != nil {
		return call(ctx)
	}
	b := g.writes
	if path.Base(method) == path.Base(qd.Points_QueryBatch_FullMethodName) {
		b = g.searches
	}
	err := b.Run(ctx, call)
	if breaker.IsRejected(err) {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.away != nil {
			return g.away
		}
		return status.Error(codes.Unavailable, err.Error())
	}
	return err
}

// note remembers what the end of a request says of the server.
func (g *guard) note(ctx context.Context, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case err != nil && down(err):
		if status.Code(err) != codes.Canceled &&
			ctx.Err() != context.Canceled { //nolint:errorlint // it is never wrapped
			g.away = err
		}
	case g.away != nil:
		g.away, g.back = nil, time.Now()
	}
}

// Outage implements [storeapi.VectorStore].
func (s *Store) Outage() storeapi.VectorOutage {
	if s.isPaused() {
		return storeapi.VectorOutage{
			Err:     failure(context.Background(), errPaused),
			RetryAt: time.Now().Add(pausedRetry),
		}
	}
	state := s.guard.writes.State()
	s.guard.mu.Lock()
	defer s.guard.mu.Unlock()
	out := storeapi.VectorOutage{RecoveredAt: s.guard.back}
	if state.Phase == breaker.Open && s.guard.away != nil {
		out.Err, out.RetryAt = failure(context.Background(), s.guard.away), state.RetryAt
	}
	return out
}
