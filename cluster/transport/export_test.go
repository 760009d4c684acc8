package transport

import (
	"context"
	"net"
	"time"

	"granary.dev/granary/internal/reload"
)

// NewServer is [Listen] for a listener that exists.
func NewServer(l net.Listener, cfg ServerConfig) *Server { return newServer(l, cfg) }

// SetDialer changes how the client connects, before its first call.
func (c *Client) SetDialer(dial func(ctx context.Context, network, addr string) (net.Conn, error)) {
	c.dial = dial
}

// SetBackoff changes the longest time between redials.
func (c *Client) SetBackoff(longest time.Duration) { c.backoff = longest }

// TLSRecheck is how old what was read of the TLS files may be.
const TLSRecheck = reload.Interval

// Connected tells whether the client believes that it has a connection to addr.
func (c *Client) Connected(addr string) bool {
	p, err := c.peer(addr)
	return err == nil && p.up.Load() != nil
}
