package gateway

import (
	"maps"
	"slices"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectinprocess"

	"granary.dev/granary/gateway/rpc"
)

// SetIdleTimes shortens a client's longest pauses, before anything is served.
func (g *Gateway) SetIdleTimes(read, write time.Duration) {
	g.idle = rpc.IdleTimes{Read: read, Write: write}
}

// EndGrace ends the time that a shutdown leaves to calls.
func (g *Gateway) EndGrace() { g.EndCalls() }

// StopTime is the time after which a shutdown cuts off what is left.
func (g *Gateway) StopTime() time.Duration { return g.cfg.Grace + closeTime }

// AdapterPatterns are the routes of other protocols, as [net/http.ServeMux] has them.
func (g *Gateway) AdapterPatterns() []string {
	var out []string
	for _, adapter := range g.adapters() {
		out = slices.AppendSeq(out, maps.Keys(adapter.Routes(connect.NewClient(connectinprocess.New(connect.NewServer())))))
	}
	return out
}
