package cmdutil

import (
	"context"
	"errors"
	"io"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/client"
	"granary.dev/granary/client/streamio"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A stream is considered dead after maxMissedHeartbeats missed heartbeats, but never sooner than minIdleTimeout,
// which also leaves time to open the stream.
const (
	maxMissedHeartbeats = 3
	minIdleTimeout      = 15 * time.Second
)

// errNoHeartbeat cancels a stream whose heartbeats have stopped.
var errNoHeartbeat = errors.New("the server stopped sending heartbeats")

// EventFollower watches the events of a knowledge base, and resumes after a lost connection.
type EventFollower struct {
	Session *Session
	// Request is the starting position. Its resume token advances with each handled message.
	Request   *granaryv1.WatchEventsRequest
	Heartbeat time.Duration
	// Handle is called for each message. If it fails, Run returns its error.
	Handle func(*granaryv1.WatchEventsResponse) error
	// Lost is called once per outage with a description of it, before reconnecting.
	Lost func(why string)

	responded bool // the server has responded at least once
}

// handleError wraps an error from Handle, to distinguish it from a stream error.
type handleError struct{ error }

func (e handleError) Unwrap() error { return e.error }

// Run watches until Handle fails, ctx is canceled, or the stream fails with an error that is not retryable.
func (f *EventFollower) Run(ctx context.Context) error {
	f.Request.Heartbeat = durationpb.New(f.Heartbeat)
	for failures := 0; ; failures++ {
		got, err := f.stream(ctx)
		var handlerErr handleError
		if errors.As(err, &handlerErr) {
			return handlerErr.error
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if !f.resumable(err) {
			return err
		}
		if got {
			failures = 0
		}
		pause, retryable := f.Session.retrier().Delay(err, failures)
		if !retryable {
			pause = client.Backoff(failures)
		}
		if failures == 0 {
			f.Lost(lostText(err))
		}
		if err := f.Session.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// lostText describes why a stream ended.
func lostText(err error) string {
	var rpc *connect.Error
	switch {
	case err == nil:
		return "connection closed by the server, resuming …"
	case errors.As(err, &rpc) && rpc.Message() != "":
		err = errors.New(rpc.Message())
	}
	return "connection lost, resuming … (" + output.OneLine(err.Error()) + ")"
}

// stream reads from one connection until it ends. got reports whether any message arrived.
func (f *EventFollower) stream(ctx context.Context) (got bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	limit := max(minIdleTimeout, maxMissedHeartbeats*f.Heartbeat)
	watchdog := time.AfterFunc(limit, func() { cancel(errNoHeartbeat) })
	defer watchdog.Stop()
	defer func() {
		if errors.Is(context.Cause(ctx), errNoHeartbeat) {
			err = errNoHeartbeat
		}
	}()

	stream, err := f.Session.events.WatchEvents(ctx, f.Request)
	if err != nil {
		return false, err
	}

	err = ReceiveAll(stream, func(msg *granaryv1.WatchEventsResponse) error {
		got, f.responded = true, true
		watchdog.Reset(limit)
		if err := f.Handle(msg); err != nil {
			return handleError{err}
		}
		if token := msg.GetResumeToken(); token != "" {
			f.Request.ResumeToken, f.Request.FromStart = token, false
		}
		return nil
	})
	return got, err
}

// resumable reports whether to reconnect after a stream ended with err. A permanent error from the server is
// final. A broken connection is always retried once the server has responded.
func (f *EventFollower) resumable(err error) bool {
	var rpc *connect.Error
	switch {
	case err == nil, errors.Is(err, errNoHeartbeat):
		return true
	case !errors.As(err, &rpc):
		return f.responded
	}

	switch rpc.Code() {
	case connect.CodeUnavailable:
		return f.responded || !IsDialError(err)
	case connect.CodeResourceExhausted:
		_, retryable := f.Session.retrier().Delay(err, 0)
		return retryable
	case connect.CodeUnauthenticated, connect.CodePermissionDenied, connect.CodeNotFound, connect.CodeUnimplemented:
		return false
	}

	return f.responded && !rpc.IsRemote()
}

// ServerStream is a stream of responses.
type ServerStream[M any] interface {
	Receive() (M, error)
	Close() error
}

// ReceiveAll passes each message of a stream to handle, and closes the stream.
func ReceiveAll[M any](stream ServerStream[M], handle func(M) error) error {
	defer func() { _ = stream.Close() }()
	for {
		msg, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = handle(msg)
		}
		if err != nil {
			return err
		}
	}
}

// Download writes the data of a stream's messages.
func Download[M interface{ GetData() []byte }](to io.Writer, stream ServerStream[M]) error {
	return ReceiveAll(stream, func(msg M) error {
		_, err := to.Write(msg.GetData())
		return err
	})
}

// ArchivePartSize is the size of one message of an import, in bytes.
const ArchivePartSize = 512 << 10

// ClientStream is a stream of requests with one response.
type ClientStream[M, R any] interface {
	Send(M) error
	CloseAndReceive() (R, error)
}

// Upload opens a stream, sends its first message and then body in parts of the given size, and returns the response.
func Upload[M, R any, S ClientStream[M, R]](
	ctx context.Context,
	open func(context.Context) (S, error),
	first M,
	body io.Reader,
	size int,
	message func([]byte) M,
) (res R, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // makes the server discard an incomplete upload

	stream, err := open(ctx)
	if err != nil {
		return res, err
	}

	err = stream.Send(first)
	part := make([]byte, size)
	for isLast := false; err == nil && !isLast; {
		var n int
		if n, isLast, err = streamio.ReadPart(body, part); err != nil {
			return res, err
		}
		if n > 0 {
			err = stream.Send(message(part[:n]))
		}
	}

	// Send returns EOF after an early response, which has the reason.
	if err == nil || errors.Is(err, io.EOF) {
		return stream.CloseAndReceive()
	}

	return res, err
}
