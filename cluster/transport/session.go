package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"granary.dev/granary/internal/fair"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// session is the server side of one stream of calls. grpc-go's goroutine for the stream writes. Another one reads,
// because a read cannot be interrupted before the stream ends.
type session struct {
	server *Server
	ctx    context.Context // of the stream

	mu       sync.Mutex
	out      outbox
	calls    map[uint64]*incomingCall
	queued   map[uint64]*queuedCall
	held     int64 // bytes of the requests in calls
	closing  bool  // accepts no more calls, and ends when all replies are sent
	over     bool
	err      error         // why it ends, for the peer
	eased    chan struct{} // gets an element when replies have been sent; see pause
	pausedAt int64         // bytes of queued replies above which reading pauses
}

// incomingCall is a call that has no reply yet. Its fields are guarded by the
// session's lock.
type incomingCall struct {
	callContext
	session   *session
	id        uint64
	held      int64
	memory    *fair.Reservation // nil for a small request
	call      *nodev1.Call      // while its request is not complete
	coming    *assembly
	cancelled bool // its caller canceled it
	answered  bool
}

func newSession(ctx context.Context, s *Server) *session {
	return &session{
		server:   s,
		ctx:      ctx,
		out:      newOutbox(s.buffers),
		calls:    map[uint64]*incomingCall{},
		queued:   map[uint64]*queuedCall{},
		eased:    make(chan struct{}, 1),
		pausedAt: s.cfg.MaxHeld / 2,
	}
}

// calls serves one stream.
func (s *Server) calls(stream grpc.ServerStream) error {
	greeting, err := checkCaller(stream.Context(), s.cfg.Database)
	if err != nil {
		s.logger.Debug("rejected a node that uses another database", "caller", caller(stream.Context()))
		return err
	}
	one := newSession(stream.Context(), s)
	if !s.addSession(one) {
		return status.Error(codes.Unavailable, "the node is shutting down")
	}
	defer s.removeSession(one)
	if err := stream.SendHeader(greeting); err != nil {
		return err
	}
	s.logger.Debug("node connected", "caller", caller(stream.Context()))
	s.tasks.Go(func() { one.read(stream) })
	err = one.write(stream)
	one.end()
	s.logger.Debug("node disconnected", "caller", caller(stream.Context()), "error", err)
	return err
}

// caller names a peer for the log.
func caller(ctx context.Context) string {
	var name string
	if md, ok := metadata.FromIncomingContext(ctx); ok && len(md[callerKey]) == 1 {
		name = md[callerKey][0]
	}
	if p, ok := grpcpeer.FromContext(ctx); ok {
		return fmt.Sprintf("%s at %s", name, p.Addr)
	}
	return name
}

// read receives batches until the stream ends.
func (s *session) read(stream grpc.ServerStream) {
	defer func() {
		if p := recover(); p != nil {
			s.fail(s.server.panicked(callsMethod, p))
		}
	}()
	r := newCallReader(s)
	for {
		var in incoming
		if err := stream.RecvMsg(&in); err != nil {
			if !errors.Is(err, io.EOF) {
				s.fail(err)
				return
			}
			s.close() // the peer has half-closed, and still gets its replies
			return
		}
		err := r.take(in.bytes(), time.Now())
		in.free()
		if err != nil {
			s.server.logger.Warn("peer sent a malformed batch", "caller", caller(s.ctx), "error", err)
			s.fail(status.Error(codes.InvalidArgument, err.Error()))
			return
		}
		if !s.pause() {
			return
		}
	}
}

// pause applies backpressure: it waits while too many bytes of replies are queued. It reports false when the stream has
// ended.
func (s *session) pause() bool {
	for {
		s.mu.Lock()
		free := s.out.held <= s.pausedAt
		s.mu.Unlock()
		if free {
			return true
		}
		select {
		case <-s.eased:
		case <-s.ctx.Done():
			return false
		}
	}
}

// write sends what is queued until the session ends.
func (s *session) write(stream grpc.ServerStream) error {
	for {
		buf, done, err := s.next()
		if done {
			return err
		}
		if buf == nil {
			select {
			case <-s.out.wake:
			case <-s.ctx.Done():
				return status.FromContextError(s.ctx.Err()).Err()
			}
			// Yield, so that runnable grains can add their replies to this batch.
			runtime.Gosched()
			continue
		}
		if err := stream.SendMsg(&outgoing{buf: buf, pool: s.out.pool}); err != nil {
			return err
		}
	}
}

// next returns the next message, if any; done means that no more will follow.
func (s *session) next() (buf *[]byte, done bool, err error) {
	view := s.server.cfg.Handler.View()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return nil, true, s.err
	}
	if buf = s.out.take(); buf != nil {
		*buf = appendView(*buf, view)
		select {
		case s.eased <- struct{}{}:
		default:
		}
		return buf, false, nil
	}
	return nil, s.closing && len(s.calls) == 0, nil
}

// fail ends the session with an error for the peer.
func (s *session) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.err = err
	}
	s.out.rouse()
}

// close stops accepting calls, and ends the session gracefully once all are answered.
func (s *session) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closing = true
	s.out.rouse()
}

// end cancels the contexts of all calls.
func (s *session) end() {
	s.mu.Lock()
	s.over = true
	calls := slices.Collect(maps.Values(s.calls))
	s.mu.Unlock()
	for _, c := range calls {
		c.abandon()
	}
}
