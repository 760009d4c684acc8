package cmdutil

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/internal/domain/apierror"
)

const (
	// retryBudget limits the total backoff time of one call.
	retryBudget = 30 * time.Second
	// minBackoff and maxBackoff bound the backoff when the server suggests no delay.
	minBackoff = 200 * time.Millisecond
	maxBackoff = 5 * time.Second
)

// Retry runs try until it succeeds, fails permanently, or exhausts the retry budget, and returns the last error.
// A write must carry a request id, so that it is idempotent.
func (s *Session) Retry(ctx context.Context, try func(context.Context) error) error {
	left := retryBudget
	for n := 0; ; n++ {
		err := try(ctx)
		pause, retryable := s.retryDelay(err, n)
		if !retryable || pause > left || ctx.Err() != nil {
			return err
		}
		left -= pause
		if s.Sleep(ctx, pause) != nil {
			return err
		}
	}
}

// retryDelay returns the delay before the next attempt, and whether err is retryable at all. n is the number of
// earlier failures.
func (s *Session) retryDelay(err error, n int) (time.Duration, bool) {
	var rpc *connect.Error
	if err == nil || !errors.As(err, &rpc) {
		return 0, false
	}

	d := DetailsOf(rpc)
	switch rpc.Code() {
	case connect.CodeUnavailable:
		// A server that has never responded is more likely absent than restarting.
		if IsDialError(err) && !s.Transport.reached.Load() {
			return 0, false
		}
	case connect.CodeResourceExhausted:
		// Retrying does not help when a knowledge base or the storage is full.
		if !d.retry && d.Reason != apierror.ReasonBusy {
			return 0, false
		}
	default:
		return 0, false
	}

	if d.retry && d.retryAfter > 0 {
		return d.retryAfter, true
	}
	return Backoff(n), true
}

// IsFatal reports whether all other writes to the same knowledge base would fail with err too.
func (s *Session) IsFatal(err error) bool {
	switch connect.CodeOf(err) {
	case connect.CodeUnauthenticated, connect.CodePermissionDenied:
		return true
	case connect.CodeNotFound:
		return ReasonOf(err) == apierror.ReasonKnowledgeBaseNotFound
	case connect.CodeResourceExhausted:
		reason := ReasonOf(err)
		return reason == apierror.ReasonCallLimit || reason == apierror.ReasonStoreFull
	}
	return IsDialError(err)
}

// Backoff doubles from minBackoff to maxBackoff, with jitter of a half.
func Backoff(n int) time.Duration {
	pause := min(maxBackoff, minBackoff<<min(n, 10))
	return pause/2 + rand.N(pause/2+1)
}

// CallWithRetry makes a unary call, and repeats it after transient failures. A write must carry a request id.
func CallWithRetry[Req, Res any](
	ctx context.Context,
	s *Session,
	rpc func(context.Context, Req) (Res, error),
	req Req,
) (res Res, err error) {
	err = s.Retry(ctx, func(ctx context.Context) (err error) {
		res, err = Call(ctx, s, rpc, req)
		return err
	})
	return res, err
}
