package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectproto"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
)

// Error is an error from the server, or a failure to reach it.
type Error struct {
	Code       connect.Code
	Reason     string // stable, such as KNOWLEDGE_BASE_NOT_FOUND; "" if the server did not respond
	Message    string
	Metadata   map[string]string // details that depend on the reason
	Fields     map[string]string // validation errors by request field
	RetryAfter time.Duration     // delay before a retry, if the server gave one
	cause      error
}

// Error implements error.
func (e *Error) Error() string {
	if e.Reason == "" {
		return e.Message
	}
	return e.Reason + ": " + e.Message
}

// Unwrap returns the underlying Connect error.
func (e *Error) Unwrap() error { return e.cause }

// Reason returns the stable reason of a server error, or "" for any other error.
func Reason(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Reason
	}
	return ""
}

// explain converts the error of a call to an [*Error].
func explain(err error) error {
	rpc, ok := errors.AsType[*connect.Error](err)
	if !ok {
		return err
	}
	e := &Error{Code: rpc.Code(), Message: rpc.Message(), cause: err}
	for _, raw := range rpc.Details() {
		detail, err := connectproto.UnmarshalErrorDetail(raw)
		if err != nil {
			continue // of a newer server
		}
		switch d := detail.(type) {
		case *errdetails.ErrorInfo:
			e.Reason, e.Metadata = d.GetReason(), d.GetMetadata()
		case *errdetails.RetryInfo:
			e.RetryAfter = d.GetRetryDelay().AsDuration()
		case *errdetails.BadRequest:
			e.Fields = map[string]string{}
			for _, f := range d.GetFieldViolations() {
				e.Fields[f.GetField()] = f.GetDescription()
			}
		}
	}
	return e
}

const (
	// budget is how long the pauses between tries of one call may last together.
	budget       = 30 * time.Second
	firstPause   = 200 * time.Millisecond
	longestPause = 5 * time.Second
)

// retry repeats a call until it succeeds, fails permanently, or exhausts the retry budget.
func retry(ctx context.Context, try func() error) error {
	left := budget
	for n := 0; ; n++ {
		err := explain(try())
		pause, again := pauseAfter(err, n)
		if !again || pause > left || ctx.Err() != nil {
			return err
		}
		left -= pause
		if sleep(ctx, pause) != nil {
			return err
		}
	}
}

// pauseAfter reports whether to retry a call, and the backoff. A quota error is retried only if the server
// says when the quota resets.
func pauseAfter(err error, n int) (time.Duration, bool) {
	e, ok := errors.AsType[*Error](err)
	switch {
	case !ok, notThere(err):
		return 0, false
	case e.Code == connect.CodeUnavailable:
	case e.Code == connect.CodeResourceExhausted && (e.RetryAfter > 0 || e.Reason == "BUSY"):
	default:
		return 0, false
	}
	if e.RetryAfter > 0 {
		return e.RetryAfter, true
	}
	pause := min(longestPause, firstPause<<min(n, 10))
	return pause/2 + rand.N(pause/2+1), true
}

// notThere reports whether no connection was made.
func notThere(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
