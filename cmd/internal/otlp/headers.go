package otlp

import (
	"context"
	"net/http"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// headersKey is the context key of an export's [Headers]. The library's own option takes them only once, so that a
// key in them could not rotate.
type headersKey struct{}

// headerTransport adds an export's headers to its HTTP requests.
type headerTransport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t headerTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	headers, _ := req.Context().Value(headersKey{}).(Headers)

	req = req.Clone(req.Context())
	for name, value := range headers {
		req.Header.Set(name, value)
	}
	return t.next.RoundTrip(req)
}

// addMetadata adds an export's headers to its gRPC calls.
func addMetadata(
	ctx context.Context,
	method string,
	req, reply any,
	conn *grpc.ClientConn,
	invoke grpc.UnaryInvoker,
	options ...grpc.CallOption,
) error {
	headers, _ := ctx.Value(headersKey{}).(Headers)
	return invoke(metadata.NewOutgoingContext(ctx, metadata.New(headers)), method, req, reply, conn, options...)
}
