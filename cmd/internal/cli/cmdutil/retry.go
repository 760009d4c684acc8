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
	// retryBudget is how long the pauses between tries of one change may last together.
	retryBudget = 30 * time.Second
	// firstPause and longestPause bound the pauses the server says nothing about.
	firstPause   = 200 * time.Millisecond
	longestPause = 5 * time.Second
)

// Retry runs try until it succeeds, fails for good, or the pauses would exceed
// the budget; then the last error stands. try must carry a request id.
func (s *Session) Retry(ctx context.Context, try func(context.Context) error) error {
	left := retryBudget
	for n := 0; ; n++ {
		err := try(ctx)
		pause, again := s.pauseAfter(err, n)
		if !again || pause > left || ctx.Err() != nil {
			return err
		}
		left -= pause
		if s.Sleep(ctx, pause) != nil {
			return err
		}
	}
}

// pauseAfter says whether a call that failed with err may be repeated, and how
// long to wait before. n counts the failures before this one.
func (s *Session) pauseAfter(err error, n int) (time.Duration, bool) {
	var rpc *connect.Error
	if err == nil || !errors.As(err, &rpc) {
		return 0, false
	}
	d := DetailsOf(rpc)
	switch rpc.Code() {
	case connect.CodeUnavailable:
		// A server that never answered is not there, rather than restarting.
		if IsDialError(err) && !s.Transport.reached.Load() {
			return 0, false
		}
	case connect.CodeResourceExhausted:
		// A full knowledge base or storage does not empty itself.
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

// IsFatal reports whether err will meet every other change to the same
// knowledge base too.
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

// Backoff doubles from firstPause to longestPause, with jitter of a half.
func Backoff(n int) time.Duration {
	pause := min(longestPause, firstPause<<min(n, 10))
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
