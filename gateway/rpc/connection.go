package rpc

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"connectrpc.com/connect/v2"
)

// Times of one request. The unary default and the idle times are engineering
// choices; the cap keeps one client from holding a grain's attention for long.
const (
	DefaultUnaryTime = 30 * time.Second
	MaxUnaryTime     = 60 * time.Second
	MaxUploadTime    = 15 * time.Minute
	IdleReadTime     = 60 * time.Second // longest pause of a client while sending
	IdleWriteTime    = 30 * time.Second // longest pause of a client while receiving
)

type connectionKey struct{}

// Connection moves the deadlines of the connection under a request. A context
// cannot do it: a read that waits for a silent client does not look at one.
type Connection struct {
	control *http.ResponseController
	idle    IdleTimes
}

// IdleTimes are the longest pauses of a client.
type IdleTimes struct{ Read, Write time.Duration }

func ConnectionOf(ctx context.Context) Connection {
	c, _ := ctx.Value(connectionKey{}).(Connection)
	return c
}

// Reading allows the client one more pause while it sends, and the answer its time after it.
func (c Connection) Reading() {
	if c.control != nil {
		now := time.Now()
		_ = c.control.SetReadDeadline(now.Add(c.idle.Read))
		_ = c.control.SetWriteDeadline(now.Add(c.idle.Read + MaxUnaryTime + c.idle.Write))
	}
}

// Streaming says that the request is read to its end and that the answer takes
// its time. Both deadlines must go: when one passes, HTTP/1.1 ends the context and
// HTTP/2 resets the stream, even if nobody is reading or writing just then.
func (c Connection) Streaming() {
	if c.control != nil {
		_ = c.control.SetReadDeadline(time.Time{})
		_ = c.control.SetWriteDeadline(time.Time{})
	}
}

// Send gives one message of a stream its time to be written.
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

// NoStore keeps an answer out of every cache.
func NoStore(ctx context.Context) {
	if info, ok := connect.CallInfoForServerContext(ctx); ok {
		info.ResponseHeader().Set("Cache-Control", "no-store")
	}
}

// PieceBytes is the size of one message of a download.
const PieceBytes = 256 << 10

// Sender makes messages of what is written.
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

// Receiver reads the data messages of an import.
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
			return 0, io.EOF // itself: the stream wraps it, and readers compare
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
