package gateway

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"granary.dev/granary/gateway/admission"
	"granary.dev/granary/gateway/httpcompat"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/apierror"
)

const (
	defaultGrace = 500 * time.Millisecond
	// closeTime is how long calls have to end after cancellation, and HTTP/2 connections to close after GOAWAY. With
	// Grace, it stays below the promised 2 s.
	closeTime = time.Second
	// handlerPollInterval is how often a shutdown looks whether the last handlers have returned.
	handlerPollInterval = 5 * time.Millisecond

	readHeaderTime = 10 * time.Second
	// Cloud load balancers reuse connections for up to 600 s. Closing one first would make occasional requests fail.
	idleTime       = 11 * time.Minute
	pingTime       = 20 * time.Second // a peer that vanished is noticed after twice this
	maxHeaderBytes = 64 << 10         // allows reads by GET, whose request is in the URL
)

func (g *Gateway) newServer() *http.Server {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true) // gRPC without TLS, for loopback and meshes
	return &http.Server{
		Handler:   g.handler,
		Protocols: protocols,
		HTTP2: &http.HTTP2Config{
			SendPingTimeout:               pingTime,
			PingTimeout:                   pingTime,
			MaxReceiveBufferPerStream:     admission.StreamWindow,
			MaxReceiveBufferPerConnection: admission.ConnectionWindow,
		},
		BaseContext:       func(net.Listener) context.Context { return g.base },
		ReadHeaderTimeout: readHeaderTime,
		IdleTimeout:       idleTime,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(g.log.Handler(), slog.LevelDebug),
		ConnContext:       connContext,
		ConnState:         g.countConnection,
	}
}

func (g *Gateway) countConnection(_ net.Conn, s http.ConnState) {
	switch s {
	case http.StateNew:
		g.open.Add(1)
	case http.StateClosed, http.StateHijacked:
		g.open.Add(-1)
	}
}

// Serve serves on listener until ctx ends or [Gateway.Shutdown] is called. It returns after the shutdown: nil, or the
// listener's error. A TLS listener must offer h2 itself.
func (g *Gateway) Serve(ctx context.Context, listener net.Listener) error {
	stop := context.AfterFunc(ctx, func() {
		// Its error reports aborted calls, which Shutdown has logged.
		_ = g.Shutdown(context.WithoutCancel(ctx))
	})
	defer stop()
	err := g.server.Serve(httpcompat.Listener(listener))
	if errors.Is(err, http.ErrServerClosed) {
		<-g.stopped
		return nil
	}
	return err
}

// Shutdown stops serving within Grace + 1 s, or when ctx ends. The node reports that it is not ready and stops
// accepting connections. Running calls get Grace, and are then canceled; streams answer UNAVAILABLE with a retry delay,
// so that clients resume elsewhere. Remaining calls are aborted, which the error reports. A second call waits for the
// first.
func (g *Gateway) Shutdown(ctx context.Context) error {
	var err error
	g.shutdown.Do(func() {
		defer close(g.stopped)
		err = g.stop(ctx)
	})
	return err
}

func (g *Gateway) stop(ctx context.Context) error {
	g.health.stop()
	// Calls in flight may still use everything behind the gateway, so it stops first, and cancels its contexts before
	// it closes its connections.
	grace := time.AfterFunc(g.cfg.Grace, g.EndCalls)
	defer grace.Stop()
	ctx, cancel := context.WithTimeout(ctx, g.cfg.Grace+closeTime)
	defer cancel()
	err := g.server.Shutdown(ctx)
	g.EndCalls()
	if err == nil {
		err = g.awaitHandlers(ctx)
	}
	g.auth.Wait()
	if err == nil {
		return nil
	}
	calls := g.inFlight.Load()
	closing := g.server.Close()
	if calls == 0 {
		return closing // only idle connections did not close in time
	}
	g.log.Warn("in-flight requests were cut off at shutdown", slog.Int64("calls", calls))
	return errors.Join(fmt.Errorf("gateway: %d in-flight requests were cut off: %w", calls, err), closing)
}

// awaitHandlers waits for the handlers that have outlived their HTTP/2 connection, as those of background answers do.
// net/http waits only for connections.
func (g *Gateway) awaitHandlers(ctx context.Context) error {
	for g.inFlight.Load() > 0 {
		if err := ctxtime.Sleep(ctx, handlerPollInterval); err != nil {
			return err
		}
	}
	return nil
}

// EndCalls cancels the contexts of all calls, with the error that they should return.
func (g *Gateway) EndCalls() {
	g.cancel(apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
		"This node is shutting down. Retry to reach another node.").
		After(time.Second))
}
