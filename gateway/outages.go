package gateway

import (
	"context"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/admission"
	"granary.dev/granary/internal/outage"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// holdThroughOutages lets the calls of tenants wait for the end of a short outage. Those of operators do not pass it,
// because they must show an outage.
func (g *Gateway) holdThroughOutages() func(connect.ServerFunc) connect.ServerFunc {
	holder := outage.New(g.cfg.Outages, admission.TakePlace)

	return func(next connect.ServerFunc) connect.ServerFunc {
		return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
			// A watch retries by itself, and idle ones would take the places of requests that somebody waits for.
			if spec.Procedure != granaryv1connect.EventServiceWatchEventsProcedure {
				ctx = holder.In(ctx)
			}
			return next(ctx, spec, stream)
		}
	}
}
