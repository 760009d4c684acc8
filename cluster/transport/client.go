package transport

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Config configures a [Client]. Zero values mean the default.
type Config struct {
	Self   string       // name of this node, for the peer's log
	TLS    *tls.Config  // from [TLSConfig]; nil for plaintext, on loopback only
	Logger *slog.Logger // nil: silent

	Database Database // nil: any node is trusted

	// OnView is called when a node reports a view version that is new on its connection. It must not block.
	OnView func(addr string, version int64)

	MaxInFlight int   // calls to one node that wait for a reply: 1024, and 7/8 of that for one tenant
	MaxMessage  int   // bytes of a request or reply: 64 MiB
	MaxHeld     int64 // bytes of requests, and of replies in parts, in memory per node: 256 MiB, at least MaxMessage

	DialTimeout time.Duration // until the node has sent its header: 1 s
	KeepAlive   time.Duration // idle timeout of a node with calls in flight: 1.5 s
}

func (c Config) withDefaults() Config {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.OnView == nil {
		c.OnView = func(string, int64) {}
	}
	c.MaxInFlight = orElse(c.MaxInFlight, defaultInFlight)
	c.MaxMessage = orElse(c.MaxMessage, defaultMessage)
	c.MaxHeld = max(orElse(c.MaxHeld, defaultHeld), int64(c.MaxMessage))
	c.DialTimeout = orElse(c.DialTimeout, defaultDialTimeout)
	c.KeepAlive = orElse(c.KeepAlive, defaultKeepAlive)
	return c
}

// Client calls other nodes. It is safe for concurrent use.
type Client struct {
	cfg     Config
	logger  *slog.Logger
	codec   codec
	buffers *bufferPool
	spare   *pendings
	backoff time.Duration // the maximum; tests shorten it
	dial    func(ctx context.Context, network, addr string) (net.Conn, error)

	mu      sync.RWMutex
	peers   map[string]*peer
	closed  bool
	running sync.WaitGroup // dials and links
}

// NewClient creates a client. It connects lazily.
func NewClient(cfg Config) *Client {
	cfg = cfg.withDefaults()
	return &Client{
		cfg:     cfg,
		logger:  cfg.Logger,
		codec:   newCodec(),
		buffers: new(bufferPool),
		spare:   new(pendings),
		backoff: maxBackoff,
		dial:    new(net.Dialer).DialContext,
		peers:   map[string]*peer{},
	}
}

// Call sends a call to the node at addr and waits for its reply. When ctx is done, it cancels the call on that node. It
// sets the call's Id, RemainingMicros, MayQueue and ReservedBy. The call must not be modified before Call returns, and
// its Request never, because the bytes may still be queued.
//
// A request above Config.MaxMessage, or names that are not UTF-8, yield a reply with OUTCOME_MALFORMED, as if from the
// node. Errors wrap [ErrNotSent], [ErrLost] or [ErrFull], or are the error of ctx.
func (c *Client) Call(ctx context.Context, addr string, call *nodev1.Call) (*nodev1.Reply, error) {
	for again := false; ; again = true {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		p, err := c.peer(addr)
		if err != nil {
			return nil, err
		}
		l, err := p.connect(ctx)
		if err != nil {
			return nil, err
		}
		reply, sent, err := l.callWithQueueing(ctx, call)
		if sent {
			return reply, err
		}
		if again {
			return nil, fmt.Errorf("transport: %s: %w: %w", addr, ErrNotSent, err)
		}
		// The link ended between connect and call. Nothing was sent on it.
	}
}

// remaining returns the time until ctx's deadline in whole microseconds, at least 1, or 0 without a deadline.
func remaining(ctx context.Context) int64 {
	deadline, has := ctx.Deadline()
	if !has {
		return 0
	}
	return max(1, time.Until(deadline).Microseconds())
}

// Ping returns the identity of the node at addr. Errors are those of [Client.Call], or the node's gRPC status.
func (c *Client) Ping(ctx context.Context, addr string, request *nodev1.PingRequest) (*nodev1.PingResponse, error) {
	response := new(nodev1.PingResponse)
	if err := c.unary(ctx, addr, pingMethod, request, response); err != nil {
		return nil, err
	}
	return response, nil
}

// Admin sends an operator's request to the node at addr. Errors are those of [Client.Ping].
func (c *Client) Admin(ctx context.Context, addr string, request *nodev1.AdminRequest) (*nodev1.AdminResponse, error) {
	response := new(nodev1.AdminResponse)
	if err := c.unary(ctx, addr, adminMethod, request, response); err != nil {
		return nil, err
	}
	return response, nil
}

func (c *Client) unary(ctx context.Context, addr, method string, request, response any) error {
	p, err := c.peer(addr)
	if err != nil {
		return err
	}
	l, err := p.connect(ctx)
	if err != nil {
		return err
	}
	err = l.conn.Invoke(
		ctx,
		method,
		request,
		response,
		grpc.ForceCodecV2(c.codec),
		grpc.MaxCallRecvMsgSize(c.cfg.MaxMessage),
	)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case status.Code(err) == codes.DeadlineExceeded: // the other side noticed it first
		return context.DeadlineExceeded
	case status.Code(err) == codes.Unavailable, status.Code(err) == codes.Canceled:
		return fmt.Errorf("transport: %s: %w: %w", addr, ErrLost, err)
	}
	return fmt.Errorf("transport: %s: %w", addr, err)
}

// peer returns the peer at addr, and creates it if needed.
func (c *Client) peer(addr string) (*peer, error) {
	c.mu.RLock()
	p := c.peers[addr]
	c.mu.RUnlock()
	if p != nil {
		return p, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, fmt.Errorf("transport: %s: %w: %w", addr, ErrNotSent, errClosed)
	}
	if p = c.peers[addr]; p == nil {
		p = &peer{client: c, addr: addr}
		p.ctx, p.cancel = context.WithCancel(context.Background())
		c.peers[addr] = p
	}
	return p, nil
}

// Forget closes the connection to a departed node, which fails its calls immediately. A later call to the same address
// dials again.
func (c *Client) Forget(addr string) {
	c.mu.Lock()
	p := c.peers[addr]
	delete(c.peers, addr)
	c.mu.Unlock()
	if p != nil {
		p.close(errForgotten)
	}
}

// Close closes all connections, fails all calls and waits for the client's goroutines. It is idempotent.
func (c *Client) Close() {
	c.mu.Lock()
	c.closed = true
	peers := c.peers
	c.peers = nil
	c.mu.Unlock()
	for _, p := range peers {
		p.close(errClosed)
	}
	c.running.Wait()
}
