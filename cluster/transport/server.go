package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	"granary.dev/granary/internal/fair"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Handler serves the requests of other nodes.
type Handler interface {
	// Call handles a call and answers it through reply, exactly once, from any goroutine; later replies are ignored.
	// The transport then owns the reply. Call must not block, because a peer's calls and pings are delivered
	// sequentially. ctx has the caller's deadline. It ends on cancellation, when the connection closes, and when the
	// call is answered.
	Call(ctx context.Context, call *nodev1.Call, reply func(*nodev1.Reply))
	// Ping and Admin may block until their context is done.
	Ping(ctx context.Context, request *nodev1.PingRequest) (*nodev1.PingResponse, error)
	Admin(ctx context.Context, request *nodev1.AdminRequest) (*nodev1.AdminResponse, error)
	// View returns the version of the view that this node acts on. It must not block.
	View() int64
}

// ServerConfig configures a [Server]. Zero values mean the default.
type ServerConfig struct {
	Handler Handler      // required
	TLS     *tls.Config  // from [TLSConfig]; nil for plaintext, on loopback only
	Logger  *slog.Logger // nil: silent

	Database Database // nil: any node is trusted

	MaxInFlight int   // calls of one peer that have no reply yet: 2048
	MaxMessage  int   // bytes of a request or reply: 64 MiB
	MaxHeld     int64 // bytes in memory per peer, of requests and of replies each: 256 MiB, at least MaxMessage
	Memory      int64 // for the large requests of all peers together, which tenants share: 4 GiB
}

func (c ServerConfig) withDefaults() ServerConfig {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	// Twice the client's limit, because the client stops counting a canceled call before the server does.
	c.MaxInFlight = orElse(c.MaxInFlight, 2*defaultInFlight)
	c.MaxMessage = orElse(c.MaxMessage, defaultMessage)
	c.MaxHeld = max(orElse(c.MaxHeld, defaultHeld), int64(c.MaxMessage))
	c.Memory = orElse(c.Memory, defaultMemory)
	return c
}

// Server serves the calls of other nodes on one address.
type Server struct {
	cfg      ServerConfig
	logger   *slog.Logger
	listener net.Listener
	grpc     *grpc.Server
	buffers  *bufferPool
	memory   *fair.Budget

	inFlight atomic.Int64
	stopping atomic.Bool
	idle     chan struct{} // gets an element when the last call is answered while stopping
	tasks    sync.WaitGroup

	mu       sync.Mutex
	sessions map[*session]struct{}
	closing  bool // new sessions are rejected
}

// Listen creates a server that listens on addr; connections are served once Serve runs. Port 0 picks a free port, see
// [Server.Addr].
func Listen(ctx context.Context, addr string, cfg ServerConfig) (*Server, error) {
	if cfg.Handler == nil {
		return nil, fmt.Errorf("transport: listen on %s: a handler is required", addr)
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("transport: %w", err)
	}
	return newServer(listener, cfg), nil
}

func newServer(listener net.Listener, cfg ServerConfig) *Server {
	cfg = cfg.withDefaults()
	s := &Server{
		cfg:      cfg,
		logger:   cfg.Logger,
		listener: listener,
		buffers:  new(bufferPool),
		memory:   fair.NewBudget(cfg.Memory),
		idle:     make(chan struct{}, 1),
		sessions: map[*session]struct{}{},
	}
	s.grpc = grpc.NewServer(s.options()...)
	s.grpc.RegisterService(description(), s)
	return s
}

func (s *Server) options() []grpc.ServerOption {
	options := []grpc.ServerOption{
		grpc.ForceServerCodecV2(newCodec()),
		grpc.MaxRecvMsgSize(wireBytes),
		grpc.MaxConcurrentStreams(maxStreams),
		grpc.MaxHeaderListSize(maxHeaderBytes),
		grpc.StaticStreamWindowSize(streamWindow),
		grpc.StaticConnWindowSize(connWindow),
		grpc.ConnectionTimeout(handshakeTime),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: servePing, Timeout: idlePingAnswer}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: servePingMin, PermitWithoutStream: true}),
		grpc.UnaryInterceptor(s.recoverUnary),
		grpc.StreamInterceptor(s.recoverStream),
		grpc.WaitForHandlers(true),
	}
	if s.cfg.TLS != nil {
		options = append(options, grpc.Creds(credentials.NewTLS(s.cfg.TLS)))
	}
	return options
}

// Addr is the address on which the server listens.
func (s *Server) Addr() net.Addr { return s.listener.Addr() }

// Serve accepts connections until Stop, and returns nil then.
func (s *Server) Serve() error {
	// gRPC returns ErrServerStopped if Stop ran before the goroutine that calls Serve.
	if err := s.grpc.Serve(s.listener); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return fmt.Errorf("transport: serve: %w", err)
	}
	return nil
}

// Stop shuts the server down. New calls are answered with OUTCOME_STOPPED, and calls in flight may finish until ctx is
// done. If all finish in time, streams close gracefully, and clients learn that later calls were not accepted.
// Otherwise all connections are closed, clients see unanswered calls as lost, and Stop returns the error of ctx.
func (s *Server) Stop(ctx context.Context) error {
	s.stopping.Store(true)
	var cut error
	for s.inFlight.Load() > 0 && cut == nil {
		select {
		case <-s.idle:
		case <-ctx.Done():
			cut = ctx.Err()
		}
	}
	done := make(chan struct{})
	if cut == nil {
		s.closeSessions()
		go func() {
			defer close(done)
			s.grpc.GracefulStop()
		}()
		select {
		case <-done:
		case <-ctx.Done():
			cut = ctx.Err()
		}
	} else {
		close(done)
	}
	s.grpc.Stop()
	<-done
	// Serve closes it, if Serve ran.
	if err := s.listener.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		s.logger.Warn("closing a listener", "error", err)
	}
	s.tasks.Wait()
	if cut != nil {
		return fmt.Errorf("transport: stop: %w", cut)
	}
	return nil
}

// closeSessions closes every stream gracefully.
func (s *Server) closeSessions() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closing = true
	for one := range s.sessions {
		one.close()
	}
}

// enter counts a call. It reports false if the server is stopping.
func (s *Server) enter() bool {
	s.inFlight.Add(1)
	if s.stopping.Load() {
		s.leave()
		return false
	}
	return true
}

func (s *Server) leave() {
	if s.inFlight.Add(-1) == 0 && s.stopping.Load() {
		select {
		case s.idle <- struct{}{}:
		default:
		}
	}
}

// addSession reports false if the server is closing.
func (s *Server) addSession(one *session) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing {
		return false
	}
	s.sessions[one] = struct{}{}
	return true
}

func (s *Server) removeSession(one *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sessions, one)
}

// deadline converts a call's remaining time to a deadline.
func deadline(now time.Time, remainingMicros int64) time.Time {
	if remainingMicros <= 0 {
		return time.Time{}
	}
	const most = int64(24 * time.Hour / time.Microsecond)
	return now.Add(time.Duration(min(remainingMicros, most)) * time.Microsecond)
}
