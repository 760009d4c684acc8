package transport

import "errors"

// Outcomes of an unanswered call. The errors of [Client] wrap one of these, or the error of the caller's context.
var (
	// ErrNotSent means that the call was certainly not delivered: the node was unreachable, or the connection closed
	// before the call was sent.
	ErrNotSent = errors.New("call not sent")
	// ErrLost means that the connection closed while the call was in flight. It may have been delivered and applied.
	ErrLost = errors.New("call lost")
	// ErrFull rejects a call because too many calls or bytes are in flight to that node. It was not sent.
	ErrFull = errors.New("too many calls in flight")
)

// Reasons why a connection ended.
var (
	errClosed     = errors.New("client closed")
	errForgotten  = errors.New("node is gone")
	errNoGreeting = errors.New("handshake with node timed out")
	errOneDial    = errors.New("a closed connection cannot be redialed")
	errSilent     = errors.New("node is not responding")
	errEnded      = errors.New("node closed the connection")
	errMalformed  = errors.New("malformed message")
)
