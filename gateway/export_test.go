package gateway

import (
	"time"

	"granary.dev/granary/gateway/rpc"
)

// SetIdleTimes shortens the idle timeouts. Call it before serving.
func (g *Gateway) SetIdleTimes(read, write time.Duration) {
	g.idle = rpc.IdleTimes{Read: read, Write: write}
}

// StopTime returns the time after which a shutdown cancels the remaining calls.
func (g *Gateway) StopTime() time.Duration { return g.cfg.Grace + closeTime }
