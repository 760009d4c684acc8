package client

import (
	"context"
	"errors"
	"io"
	"iter"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/types/known/durationpb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	heartbeat = 15 * time.Second
	// silence without three heartbeats means that a connection is dead.
	silence = 3 * heartbeat
)

// Event is a change in a knowledge base, with the token to resume after it.
type Event struct {
	*granaryv1.Event
	ResumeToken string
}

// Watch iterates over the knowledge base's events, in order and without gaps, until ctx ends or the loop
// exits. It starts with new events, unless an edit function sets a resume token or FromStart. Watch
// reconnects automatically, and stops after it yields an error.
func (k *KB) Watch(ctx context.Context, edit ...func(*granaryv1.WatchEventsRequest)) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		request := &granaryv1.WatchEventsRequest{}
		for _, change := range edit {
			change(request)
		}
		for message, err := range k.messages(ctx, request) {
			if err != nil {
				yield(Event{}, err)
				return
			}
			if e := message.GetEvent(); e != nil &&
				!yield(Event{Event: e, ResumeToken: message.GetResumeToken()}, nil) {
				return
			}
		}
	}
}

// messages reads the stream across lost connections, heartbeats included.
func (k *KB) messages(
	ctx context.Context,
	request *granaryv1.WatchEventsRequest,
) iter.Seq2[*granaryv1.WatchEventsResponse, error] {
	return func(yield func(*granaryv1.WatchEventsResponse, error) bool) {
		request.KnowledgeBase, request.Heartbeat = k.ID, durationpb.New(heartbeat)
		met := false
		for failures := 0; ; failures++ {
			more := true
			err := explain(k.stream(ctx, request, func(message *granaryv1.WatchEventsResponse) bool {
				met, failures = true, 0
				more = yield(message, nil)
				return more
			}))
			if !more {
				return
			}
			if ctx.Err() != nil {
				yield(nil, ctx.Err())
				return
			}
			pause, again := Retrier{}.Delay(err, failures)
			if !again {
				if !met || !lost(err) {
					yield(nil, err)
					return
				}
				pause = retryBackoff.Delay(failures)
			}
			_ = sleep(ctx, pause) // the next stream tells of its end
		}
	}
}

// stream reads one connection. nil and errSilent mean that it ended without an error of the server.
func (k *KB) stream(
	ctx context.Context,
	request *granaryv1.WatchEventsRequest,
	take func(*granaryv1.WatchEventsResponse) bool,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(silence, func() { cancel(errSilent) })
	defer watchdog.Stop()
	stream, err := k.client.events.WatchEvents(ctx, request)
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()
	for {
		message, err := stream.Receive()
		switch {
		case errors.Is(context.Cause(ctx), errSilent):
			return errSilent
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
		watchdog.Stop() // whoever takes the message may take their time
		request.ResumeToken, request.FromStart = message.GetResumeToken(), false
		if !take(message) {
			return nil
		}
		watchdog.Reset(silence)
	}
}

var errSilent = errors.New("client: the server stopped sending heartbeats")

// lost reports whether a stream ended for want of a connection: the server's own verdict counts.
func lost(err error) bool {
	if err == nil || errors.Is(err, errSilent) || isDialError(err) {
		return true
	}
	rpc, ok := errors.AsType[*connect.Error](err)
	return ok && !rpc.IsRemote()
}
