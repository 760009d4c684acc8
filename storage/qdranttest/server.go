package qdranttest

import (
	"context"
	"crypto/tls"
	"net"
	"path"
	"sync"
	"testing"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// Hook runs before a request is handled, and may delay or reject it. method is the short name, such as Upsert.
type Hook func(ctx context.Context, method string, request any) error

// Tap observes a request and its response.
type Tap func(fullMethod string, request, answer proto.Message, err error)

// Server is an in-process fake of Qdrant. Its data survives [Server.Stop].
type Server struct {
	t    testing.TB
	key  string
	addr string
	tls  *tls.Config // nil for plaintext

	mu          sync.Mutex
	hook        Hook
	fault       Fault
	tap         Tap
	server      *grpc.Server // nil while stopped
	ended       chan struct{}
	collections map[string]*collection
	engine      *engine // nil for the fake
	thresholdKB int     // full_scan_threshold of new collections
}

// New starts a server on a free loopback port, which runs until the test ends. It requires the API key unless
// that is empty.
func New(t testing.TB, key string) *Server { return NewTLS(t, key, nil) }

// NewTLS is New for a server that speaks TLS.
func NewTLS(t testing.TB, key string, c *tls.Config) *Server {
	t.Helper()
	s := &Server{
		t:           t,
		key:         key,
		tls:         c,
		addr:        "127.0.0.1:0",
		thresholdKB: DefaultThresholdKB,
		collections: make(map[string]*collection),
	}
	s.Start()
	t.Cleanup(s.Stop)
	return s
}

// Addr returns the gRPC address, which stays the same after a restart.
func (s *Server) Addr() string { return s.addr }

// On sets the hook for all requests. nil removes it.
func (s *Server) On(h Hook) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hook = h
}

// Listen sets the tap for all requests.
func (s *Server) Listen(t Tap) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tap = t
}

// Start starts a stopped server.
func (s *Server) Start() {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.server != nil {
		return
	}
	l, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", s.addr)
	if err != nil {
		s.t.Fatal(err)
	}
	s.addr = l.Addr().String()
	security := insecure.NewCredentials()
	if s.tls != nil {
		security = credentials.NewTLS(s.tls)
	}
	server := grpc.NewServer(grpc.Creds(security), grpc.UnaryInterceptor(s.serve), grpc.MaxRecvMsgSize(32<<20))
	qd.RegisterQdrantServer(server, health{})
	qd.RegisterCollectionsServer(server, collectionsService{server: s})
	qd.RegisterPointsServer(server, pointsService{server: s})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = server.Serve(l) // ends with Stop
	}()
	s.server, s.ended = server, ended
}

// Stop closes all connections at once, as a crash would.
func (s *Server) Stop() {
	s.mu.Lock()
	server, ended := s.server, s.ended
	s.server = nil
	s.mu.Unlock()
	if server != nil {
		server.Stop()
		<-ended
	}
}

// Points counts the points of all collections.
func (s *Server) Points() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, c := range s.collections {
		n += len(c.points)
	}
	return n
}

// serve runs the hook, the handler and the tap. Like Qdrant, it requires the API key except for health checks.
func (s *Server) serve(
	ctx context.Context,
	request any,
	info *grpc.UnaryServerInfo,
	handle grpc.UnaryHandler,
) (any, error) {
	if info.FullMethod == qd.Qdrant_HealthCheck_FullMethodName {
		return handle(ctx, request)
	}
	md, _ := metadata.FromIncomingContext(ctx)
	if got := md.Get("api-key"); s.key != "" && (len(got) != 1 || got[0] != s.key) {
		return nil, status.Error(codes.Unauthenticated, "Invalid API key or JWT")
	}
	s.mu.Lock()
	hook, tap, engine, fault := s.hook, s.tap, s.engine, s.fault
	s.mu.Unlock()
	if err := fault.refuse(request); err != nil {
		return nil, err
	}
	if hook != nil {
		if err := hook(ctx, path.Base(info.FullMethod), request); err != nil {
			return nil, err
		}
	}
	if err := s.checkStrictMode(request); err != nil {
		return nil, err
	}
	if engine != nil {
		return engine.handle(ctx, info.FullMethod, request, handle)
	}

	answer, err := handle(ctx, request)
	if tap != nil {
		out, _ := answer.(proto.Message) // nil with an error
		tap(info.FullMethod, request.(proto.Message), out, err)
	}
	return answer, err
}

type health struct {
	qd.UnimplementedQdrantServer
}

// HealthCheck implements qd.QdrantServer.
func (health) HealthCheck(context.Context, *qd.HealthCheckRequest) (*qd.HealthCheckReply, error) {
	return &qd.HealthCheckReply{Title: "qdrant - vector search engine", Version: "1.16.3"}, nil
}
