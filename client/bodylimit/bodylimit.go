// Package bodylimit handles a reverse proxy that rejects large requests with HTTP status 413, as nginx does above 1 MB
// by default. Granary's RPCs never respond with that status, so such a request has not been applied.
package bodylimit

import (
	"errors"
	"net/http"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectproto"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
)

// Reason is the reason of the error that a client reports for a proxy's status 413.
const Reason = "PROXY_BODY_LIMIT"

var errExceeded = errors.New("a proxy in front of the server rejected the request as too large (HTTP 413); " +
	"raise its limit, which in nginx is client_max_body_size")

// Check returns an RPC error if a response is a proxy's rejection, and then closes its body.
func Check(response *http.Response) error {
	if response.StatusCode != http.StatusRequestEntityTooLarge {
		return nil
	}
	_ = response.Body.Close() // the proxy's own page

	rejection := connect.NewError(connect.CodeInvalidArgument, errExceeded.Error()).WithCause(errExceeded)
	detail, err := connectproto.NewErrorDetail(&errdetails.ErrorInfo{Reason: Reason})
	if err != nil {
		return rejection
	}
	return rejection.WithDetail(detail)
}

// Exceeded reports whether err is from [Check].
func Exceeded(err error) bool { return errors.Is(err, errExceeded) }

// Split sends items in one call. Whenever a proxy rejects a call, it sends both halves instead, in order. It stops at the
// first other error, or at a single item that is too large.
func Split[T any](items []T, send func([]T) error) error {
	err := send(items)
	if !Exceeded(err) || len(items) < 2 {
		return err
	}

	half := len(items) / 2
	if err := Split(items[:half], send); err != nil {
		return err
	}
	return Split(items[half:], send)
}
