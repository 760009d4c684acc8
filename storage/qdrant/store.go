package qdrant

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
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

// The kinds of quantisation. The best candidates are always scored by the whole vectors.
const (
	QuantizationNone   Quantization = "none"
	QuantizationScalar Quantization = "scalar" // 8 bits a number
	QuantizationBinary Quantization = "binary" // 1 bit a number, for models of 1,000 dimensions and more
)

// Quantizations lists them.
func Quantizations() []Quantization {
	return []Quantization{QuantizationNone, QuantizationScalar, QuantizationBinary}
}

// Config names a server.
type Config struct {
	Address string        // host:port of its gRPC interface
	TLS     *tls.Config   // nil: without TLS
	APIKey  string        // "": none
	Timeout time.Duration // of a search; 0: DefaultTimeout
	// Of collections that are made from here on.
	Prefix       string // of their names; "": DefaultPrefix
	Quantization Quantization
	OnDisk       bool // whole vectors are read from the disk
	// Breakers leave a server alone that does not answer; nil: each call finds out.
	Breakers *breaker.Set
	// Paused reports whether no request may be sent, see [storeapi.Pause]. It may be nil.
	Paused func() bool
}

// Defaults of a [Config].
const (
	DefaultTimeout = 2 * time.Second
	DefaultPrefix  = "granary"
)

// maxAnswer is the longest answer that is read.
const maxAnswer = 64 << 20

// Store is the vectors in one Qdrant server, or cluster of them.
type Store struct {
	cfg         Config
	conn        *grpc.ClientConn
	points      qd.PointsClient
	collections qd.CollectionsClient
	ready       sync.Map // names of the collections that have all they need
	guard       guard
}

// Open makes a store ready. It connects when it is first asked for something, and again
// whenever the server comes back.
func Open(c Config) (*Store, error) {
	c.Timeout = cmp.Or(c.Timeout, DefaultTimeout)
	c.Prefix = cmp.Or(c.Prefix, DefaultPrefix)
	security := insecure.NewCredentials()
	if c.TLS != nil {
		security = credentials.NewTLS(c.TLS)
	}
	s := &Store{cfg: c}
	conn, err := grpc.NewClient(c.Address, grpc.WithTransportCredentials(security),
		grpc.WithChainUnaryInterceptor(s.refuseWhilePaused, s.guard.intercept, withKey(c.APIKey)),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxAnswer)),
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
	s.guarded(c.Breakers)
	return s, nil
}

// withKey sends the key with each request, and the trace that it belongs to.
func withKey(key string) grpc.UnaryClientInterceptor {
	return func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if key != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, "api-key", key)
		}
		if trace := tracing.Parent(ctx); trace != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, tracing.Header, trace)
		}
		return invoke(ctx, method, req, reply, cc, opts...)
	}
}

// Close ends the connection, and with it the calls under way.
func (s *Store) Close() error { return s.conn.Close() }

// Ping tells whether the server answers, and accepts the key.
func (s *Store) Ping(ctx context.Context) error {
	_, err := s.names(ctx)
	return err
}

// reading and writing give one request its time.
func (s *Store) reading(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, s.cfg.Timeout)
}

func writing(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, storeapi.VectorWriteTime)
}

// all runs f for each of some names side by side, and joins the errors.
func all(names []string, f func(name string) error) error {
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
