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

// guard has the circuit breakers for Qdrant. Searches have their own breaker, because a server that is busy
// indexing is slow to write but still serves searches.
type guard struct {
	searches *breaker.Breaker
	writes   *breaker.Breaker // for all requests other than searches

	mu          sync.Mutex
	lastErr     error     // the last failure; nil once a request succeeds
	recoveredAt time.Time // when the server last recovered

	failedCollection string // of the last request that failed within the server
}

// slowWrite is the duration after which a write that its caller abandoned counts as a failure of the server.
const slowWrite = storeapi.VectorWriteTime * 9 / 10

func (s *Store) setUpBreakers(set *breaker.Set) {
	rules := breaker.Rules{
		IsFailure: isOutage,
		Kind:      func(err error) string { return status.Code(err).String() },
		Slow:      slowWrite,
	}
	s.guard.writes = set.For(breaker.VectorStore, "write").WithRules(rules)
	s.guard.writes.SetProbe(s.probeShards)

	// A search of an unavailable shard fails at once, and must not keep other collections from being searched.
	rules.IsFailure, rules.Slow = isUnreachable, s.cfg.Timeout*9/10
	s.guard.searches = set.For(breaker.VectorStore, "search").WithRules(rules)
	s.guard.searches.SetProbe(s.probeServer)
}

func (s *Store) probeServer(ctx context.Context) error {
	_, err := s.collections.List(context.WithValue(ctx, probeKey{}, true), &qd.ListCollectionsRequest{})
	return err
}

// probeShards also reads from the collection that failed last, because a server without its shards still lists it.
func (s *Store) probeShards(ctx context.Context) error {
	s.guard.mu.Lock()
	failed := s.guard.failedCollection
	s.guard.mu.Unlock()

	if failed != "" {
		if err := s.readShards(context.WithValue(ctx, probeKey{}, true), failed, nil); isOutage(err) {
			return err
		}
	}
	return s.probeServer(ctx)
}

// probeKey is the context key that marks a breaker's health probe.
type probeKey struct{}

// unguardedKey is the context key of [withoutBreaker].
type unguardedKey struct{}

// withoutBreaker marks a request whose outcome says nothing about the server's availability.
func withoutBreaker(ctx context.Context) context.Context {
	return context.WithValue(ctx, unguardedKey{}, true)
}

// isOutage reports whether err means that the server is unusable, rather than that it rejected one request. Internal is
// the code of a shard without an active replica.
func isOutage(err error) bool { return isUnreachable(err) || status.Code(err) == codes.Internal }

// isUnreachable includes a rejected API key, because it fails every request.
func isUnreachable(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Unauthenticated, codes.PermissionDenied:
		return true
	}
	return false
}

// intercept sends a request through its circuit breaker. While the breaker is open, it returns the last failure.
func (g *guard) intercept(
	ctx context.Context,
	method string,
	req, reply any,
	cc *grpc.ClientConn,
	invoke grpc.UnaryInvoker,
	opts ...grpc.CallOption,
) error {
	if ctx.Value(unguardedKey{}) != nil {
		return invoke(ctx, method, req, reply, cc, opts...)
	}

	call := func(ctx context.Context) error {
		err := invoke(ctx, method, req, reply, cc, opts...)
		g.recordOutcome(ctx, req, err)
		return err
	}
	if ctx.Value(probeKey{}) != nil {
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
		if g.lastErr != nil {
			return g.lastErr
		}
		return status.Error(codes.Unavailable, err.Error())
	}
	return err
}

// recordOutcome records whether a request found the server available.
func (g *guard) recordOutcome(ctx context.Context, request any, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if r, ok := request.(interface{ GetCollectionName() string }); ok && status.Code(err) == codes.Internal {
		g.failedCollection = r.GetCollectionName()
	}

	switch {
	case err != nil && isOutage(err):
		if status.Code(err) != codes.Canceled &&
			ctx.Err() != context.Canceled { //nolint:errorlint // it is never wrapped
			g.lastErr = err
		}
	case g.lastErr != nil:
		g.lastErr, g.recoveredAt = nil, time.Now()
	}
}

// Outage implements [storeapi.VectorStore].
func (s *Store) Outage() storeapi.VectorOutage {
	if s.isPaused() {
		return storeapi.VectorOutage{
			Err:     storeError(context.Background(), errPaused),
			RetryAt: time.Now().Add(pausedRetry),
		}
	}
	state := s.guard.writes.State()
	s.guard.mu.Lock()
	defer s.guard.mu.Unlock()
	out := storeapi.VectorOutage{RecoveredAt: s.guard.recoveredAt}
	if state.Phase == breaker.Open && s.guard.lastErr != nil {
		out.Err, out.RetryAt = storeError(context.Background(), s.guard.lastErr), state.RetryAt
	}
	return out
}
