package httpcompat

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"strconv"
	"sync"
)

// Over HTTP/1.1, net/http sends a response of a few kilobytes in three writes: a full buffer, the rest, and the final
// chunk. Each wakes the client. This file coalesces them into one.
const (
	minCoalescedBytes = 2 << 10 // smaller responses take one write anyway
	maxCoalescedBytes = 128 << 10
)

// Listener makes the non-TLS connections of l coalesce each response's writes. Their server needs [ConnContext].
func Listener(l net.Listener) net.Listener { return listener{l} }

type listener struct{ net.Listener }

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if tcp, ok := c.(*net.TCPConn); ok {
		return &conn{TCPConn: tcp}, err
	}
	return c, err
}

// conn buffers the writes of one response. With HTTP/1.1, only the goroutine that serves the request writes.
type conn struct {
	*net.TCPConn
	held *bytes.Buffer // nil while not buffering
}

var heldBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	if c.held != nil {
		return c.held.Write(p)
	}
	return c.TCPConn.Write(p)
}

type connKey struct{}

// ConnContext is for http.Server.
func ConnContext(ctx context.Context, c net.Conn) context.Context {
	if own, ok := c.(*conn); ok {
		return context.WithValue(ctx, connKey{}, own)
	}
	return ctx
}

// whole serves a unary Connect call, whose handler writes the whole response in one go.
func whole(w http.ResponseWriter, r *http.Request, next http.Handler) {
	c, ok := r.Context().Value(connKey{}).(*conn)
	if !ok || r.ProtoMajor != 1 {
		next.ServeHTTP(w, r)
		return
	}
	a := &wholeAnswer{ResponseWriter: w, conn: c}
	defer a.send()
	next.ServeHTTP(a, r)
}

type wholeAnswer struct {
	http.ResponseWriter
	conn  *conn
	begun bool
}

// Unwrap is for http.ResponseController.
func (a *wholeAnswer) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (a *wholeAnswer) WriteHeader(status int) {
	a.begun = true
	a.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (a *wholeAnswer) Write(p []byte) (int, error) {
	if !a.begun && len(p) >= minCoalescedBytes && len(p) <= maxCoalescedBytes {
		a.Header().Set("Content-Length", strconv.Itoa(len(p)))
		a.conn.held = heldBuffers.Get().(*bytes.Buffer) //nolint:forcetypeassert // nothing else is in it
	}
	a.begun = true
	return a.ResponseWriter.Write(p)
}

// send writes the buffer. After a short write the connection is unusable.
func (a *wholeAnswer) send() {
	held := a.conn.held
	if held == nil {
		return
	}
	_ = http.NewResponseController(a.ResponseWriter).Flush() // into held
	a.conn.held = nil
	if _, err := held.WriteTo(a.conn); err != nil {
		_ = a.conn.Close()
	}
	held.Reset()
	heldBuffers.Put(held)
}
