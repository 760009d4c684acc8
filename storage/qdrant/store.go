package qdrant

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"sync"
	"time"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/tracing"
)

// Quantization is how Qdrant keeps vectors in memory.
type Quantization string

// Kinds of quantization. The best candidates are always rescored with the original vectors.
const (
	QuantizationNone   Quantization = "none"
	QuantizationScalar Quantization = "scalar" // 8 bits per dimension
	QuantizationBinary Quantization = "binary" // 1 bit per dimension, for 1,000 dimensions or more
)

// Quantizations returns all kinds of quantization.
func Quantizations() []Quantization {
	return []Quantization{QuantizationNone, QuantizationScalar, QuantizationBinary}
}

// Config configures a [Store].
type Config struct {
	Address string // host:port of its gRPC interface
	// HTTPURL is that of its REST interface, which alone lists a cluster's peers. Only [Store.Replicate] needs it.
	HTTPURL string
	TLS     *tls.Config   // nil: without TLS
	APIKey  func() string // is called for each request; nil or "": none
	Timeout time.Duration // of each request of a search; 0: DefaultTimeout
	// These settings apply to new collections.
	Prefix       string // of collection names; "": DefaultPrefix
	Quantization Quantization
	OnDisk       bool // keep the original vectors on disk
	// Breakers provides the circuit breakers. If it is nil, every request is sent.
	Breakers *breaker.Set
	// Paused reports whether no request may be sent, see [storeapi.Pause]. It may be nil.
	Paused func() bool
	Logger *slog.Logger // nil discards
}

// Defaults of a [Config].
const (
	DefaultTimeout = 2 * time.Second
	DefaultPrefix  = "granary"
)

// maxResponse is the maximum size of a response, in bytes.
const maxResponse = 64 << 20

// Store keeps vectors in one Qdrant server or cluster.
type Store struct {
	cfg         Config
	conn        *grpc.ClientConn
	points      qd.PointsClient
	collections qd.CollectionsClient
	ready       sync.Map // names of the collections that are known to be set up
	ids         sync.Map // knownID by collection
	settings    settingsCache
	guard       guard
	losses      losses
	witnesses   sync.Map // witness by collection
}

// Open creates a store. It connects on first use, and reconnects automatically.
func Open(c Config) (*Store, error) {
	c.Timeout = cmp.Or(c.Timeout, DefaultTimeout)
	c.Prefix = cmp.Or(c.Prefix, DefaultPrefix)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))

	security := insecure.NewCredentials()
	if c.TLS != nil {
		security = credentials.NewTLS(c.TLS)
	}
	s := &Store{cfg: c}
	conn, err := grpc.NewClient(c.Address, grpc.WithTransportCredentials(security),
		grpc.WithChainUnaryInterceptor(s.rejectWhilePaused, s.guard.intercept, doubtNotFound, withKey(c.APIKey)),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponse)),
		grpc.WithConnectParams(grpc.ConnectParams{
			MinConnectTimeout: c.Timeout,
			Backoff: backoff.Config{
				BaseDelay:  100 * time.Millisecond,
				Multiplier: 1.6,
				Jitter:     .2,
				MaxDelay:   2 * time.Second,
			},
		}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 30 * time.Second, Timeout: 5 * time.Second}))
	if err != nil {
		return nil, err
	}
	client := qd.NewGrpcClientFromConn(conn)
	s.conn, s.points, s.collections = conn, client.Points(), client.Collections()
	s.setUpBreakers(c.Breakers)
	return s, nil
}

// withKey adds the API key and the trace context to each request.
func withKey(current func() string) grpc.UnaryClientInterceptor {
	if current == nil {
		current = func() string { return "" }
	}

	return func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if key := current(); key != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, "api-key", key)
		}
		if trace := tracing.Parent(ctx); trace != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, tracing.Header, trace)
		}
		return invoke(ctx, method, req, reply, cc, opts...)
	}
}

// Close closes the connection, which cancels the requests in flight.
func (s *Store) Close() error { return s.conn.Close() }

// Ping checks that the server responds and accepts the API key.
func (s *Store) Ping(ctx context.Context) error {
	_, err := s.listCollections(ctx)
	return err
}

// withReadTimeout and withWriteTimeout apply the timeout of one request.
func (s *Store) withReadTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, s.cfg.Timeout)
}

func withWriteTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, storeapi.VectorWriteTime)
}

// forEachConcurrently calls f concurrently for each name, and joins the errors.
func forEachConcurrently(names []string, f func(name string) error) error {
	if len(names) == 1 {
		return f(names[0])
	}
	errs := make(chan error, len(names))
	for _, name := range names {
		go func() { errs <- f(name) }()
	}
	var joined error
	for range names {
		joined = errors.Join(joined, <-errs)
	}
	return joined
}
