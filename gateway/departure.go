package gateway

import (
	"context"
	"net"
	"net/http"
	"time"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/httpcompat"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// A planned stop has three steps: Quiesce, Drain and Shutdown. Only the last one cancels anything.

// minHTTP2Age is how long an HTTP/2 connection is spared the GOAWAY of a quiescing gateway. A request that crosses a
// GOAWAY is sent again on a new connection, which may lead here too, and gRPC clients do that only once.
const minHTTP2Age = time.Second

// Quiesce fails the readiness probes, and keeps serving the requests that still arrive. Their responses tell clients to
// reconnect, because a load balancer of connections, such as a Kubernetes Service, never moves an open one.
//
// Idle connections stay open. Closing one would race with the client's next request, which can get an answer instead.
func (g *Gateway) Quiesce() {
	g.health.stop()
	g.isQuiescing.Store(true)
}

// Drain stops accepting connections, closes the idle ones, and waits until the running calls have ended or ctx does.
// It does not wait for watches, which never end. Call [Gateway.Shutdown] afterwards.
func (g *Gateway) Drain(ctx context.Context) {
	g.Quiesce()

	// With a context that has ended, net/http begins its shutdown, but does not wait for the connections of watches.
	ended, cancel := context.WithCancel(ctx)
	cancel()
	_ = g.server.Shutdown(ended)

	for g.finiteCalls.Load() > 0 && ctx.Err() == nil {
		_ = ctxtime.Sleep(ctx, handlerPollInterval)
	}
}

// countFiniteCalls counts the calls that Drain waits for. It follows authentication, so that no stranger delays a stop.
func (g *Gateway) countFiniteCalls(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		if spec.Procedure != granaryv1connect.EventServiceWatchEventsProcedure {
			g.finiteCalls.Add(1)
			defer g.finiteCalls.Add(-1)
		}
		return next(ctx, spec, stream)
	}
}

// dismissClients ends connections with their next response once the gateway is quiescing. On HTTP/2, net/http turns the
// header into a GOAWAY, and lets the connection's running streams finish.
func (g *Gateway) dismissClients(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if g.isQuiescing.Load() && (r.ProtoMajor == 1 || connectionAge(r) >= minHTTP2Age) {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}

type acceptTimeKey struct{}

// connContext is for http.Server.
func connContext(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(httpcompat.ConnContext(ctx, c), acceptTimeKey{}, time.Now())
}

func connectionAge(r *http.Request) time.Duration {
	accepted, _ := r.Context().Value(acceptTimeKey{}).(time.Time)
	return time.Since(accepted)
}
