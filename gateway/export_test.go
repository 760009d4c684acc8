package gateway

import (
	"time"

	"granary.dev/granary/gateway/rpc"
)

// SetIdleTimes shortens a client's longest pauses, before anything is served.
func (g *Gateway) SetIdleTimes(read, write time.Duration) {
	g.idle = rpc.IdleTimes{Read: read, Write: write}
}

// StopTime is the time after which a shutdown cuts off what is left.
func (g *Gateway) StopTime() time.Duration { return g.cfg.Grace + closeTime }
