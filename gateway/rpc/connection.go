package rpc

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"connectrpc.com/connect/v2"
)

// Timeouts of a request. The cap keeps one client from occupying a grain for long.
const (
	DefaultUnaryTime = 30 * time.Second
	MaxUnaryTime     = 60 * time.Second
	MaxUploadTime    = 15 * time.Minute
	IdleReadTime     = 60 * time.Second // longest pause of a client while sending
	IdleWriteTime    = 30 * time.Second // longest pause of a client while receiving
)

type connectionKey struct{}

// Connection controls the deadlines of a request's connection. A context cannot, because a blocked read ignores it.
type Connection struct {
	control *http.ResponseController
	idle    IdleTimes
}

// IdleTimes are the timeouts for a client that stalls.
type IdleTimes struct{ Read, Write time.Duration }

// ConnectionOf returns the connection of a request. Without one, its methods set no deadlines.
func ConnectionOf(ctx context.Context) Connection {
	c, _ := ctx.Value(connectionKey{}).(Connection)
	return c
}

// Reading extends the deadlines for one more message from the client.
func (c Connection) Reading() {
	if c.control != nil {
		now := time.Now()
		_ = c.control.SetReadDeadline(now.Add(c.idle.Read))
		_ = c.control.SetWriteDeadline(now.Add(c.idle.Read + MaxUnaryTime + c.idle.Write))
	}
}

// Streaming clears both deadlines once the request is read. If either passed, HTTP/1.1 would cancel the context and
// HTTP/2 reset the stream, even without I/O in progress.
func (c Connection) Streaming() {
	if c.control != nil {
		_ = c.control.SetReadDeadline(time.Time{})
		_ = c.control.SetWriteDeadline(time.Time{})
	}
}

// Send runs write with the timeout of one stream message.
func (c Connection) Send(write func() error) error {
	if c.control == nil {
		return write()
	}
	_ = c.control.SetWriteDeadline(time.Now().Add(c.idle.Write))
	err := write()
	_ = c.control.SetWriteDeadline(time.Time{})
	return err
}

// WithConnection sets the first deadlines of a request, and returns it with its [Connection].
func WithConnection(w http.ResponseWriter, r *http.Request, idle IdleTimes) *http.Request {
	c := Connection{http.NewResponseController(w), idle}
	now := time.Now()
	// The only error is that of a writer without deadlines, as in tests.
	_ = c.control.SetReadDeadline(now.Add(idle.Read))
	_ = c.control.SetWriteDeadline(now.Add(MaxUnaryTime + idle.Write))
	return r.WithContext(context.WithValue(r.Context(), connectionKey{}, c))
}

// NoStore keeps the response out of HTTP caches.
func NoStore(ctx context.Context) {
	if info, ok := connect.CallInfoForServerContext(ctx); ok {
		info.ResponseHeader().Set("Cache-Control", "no-store")
	}
}

// PieceBytes is the size of one message of a download.
const PieceBytes = 256 << 10

// Sender is an io.Writer that sends messages of at most [PieceBytes].
type Sender func([]byte) error

func (f Sender) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		n := min(len(rest), PieceBytes)
		if err := f(rest[:n:n]); err != nil {
			return 0, err
		}
		rest = rest[n:]
	}
	return len(p), nil
}

// Receiver is an io.Reader over the data messages of a client stream.
type Receiver struct {
	Ctx  context.Context
	Next func() ([]byte, error) // of the stream
	left []byte
	Err  error // of the stream
}

func (r *Receiver) Read(p []byte) (int, error) {
	for len(r.left) == 0 {
		ConnectionOf(r.Ctx).Reading()
		data, err := r.Next()
		if errors.Is(err, io.EOF) {
			return 0, io.EOF // unwrapped, because readers compare with ==
		}
		if err != nil {
			r.Err = err
			return 0, err
		}
		r.left = data
	}
	n := copy(p, r.left)
	r.left = r.left[n:]
	return n, nil
}
