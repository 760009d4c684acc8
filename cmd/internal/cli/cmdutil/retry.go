package cmdutil

import (
	"context"
	"errors"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/client"
	"granary.dev/granary/internal/domain/apierror"
)

// Retry runs try until it succeeds, fails permanently, or exhausts the retry budget, and returns the last error.
// A write must carry a request id, so that it is idempotent.
func (s *Session) Retry(ctx context.Context, try func(context.Context) error) error {
	return s.Consent.run(ctx, func() error {
		return s.retrier().Do(ctx, func() error { return try(ctx) })
	})
}

func (s *Session) retrier() client.Retrier {
	return client.Retrier{
		Sleep: s.Sleep,
		// A server that has never responded is more likely absent than restarting.
		NoServer: func(err error) bool { return IsDialError(err) && !s.Transport.reached.Load() },
	}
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
	return IsDialError(err) || errors.Is(err, ErrNotWidened)
}

// CallWithRetry makes a unary call, and repeats it after transient failures. A write must carry a request id.
func CallWithRetry[Req, Res any](
	ctx context.Context,
	s *Session,
	rpc func(context.Context, Req) (Res, error),
	req Req,
) (res Res, err error) {
	err = s.Retry(ctx, func(ctx context.Context) (err error) {
		res, err = CallWithoutAsking(ctx, s, rpc, req)
		return err
	})
	return res, err
}
