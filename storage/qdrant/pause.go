package qdrant

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"
)

// pausedRetry is how long work that needs the store waits before it checks the pause again.
const pausedRetry = 2 * time.Second

var errPaused = errors.New("the cluster is paused")

func (s *Store) isPaused() bool { return s.cfg.Paused != nil && s.cfg.Paused() }

// rejectWhilePaused rejects all requests of a paused cluster, so that a copy cannot change the original's
// collections.
func (s *Store) rejectWhilePaused(
	ctx context.Context,
	method string,
	req, reply any,
	cc *grpc.ClientConn,
	invoke grpc.UnaryInvoker,
	opts ...grpc.CallOption,
) error {
	if s.isPaused() {
		return errPaused
	}
	return invoke(ctx, method, req, reply, cc, opts...)
}
