package gateway

import (
	"maps"
	"slices"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectinprocess"
)

// SetIdleTimes shortens a client's longest pauses, before anything is served.
func (g *Gateway) SetIdleTimes(read, write time.Duration) { g.idle = idleTimes{read, write} }

// EndGrace ends the time that a shutdown leaves to calls.
func (g *Gateway) EndGrace() { g.EndCalls() }

// StopTime is the time after which a shutdown cuts off what is left.
func (g *Gateway) StopTime() time.Duration { return g.cfg.Grace + closeTime }

// DoorPatterns are the routes of other protocols, as [net/http.ServeMux] has them.
func (g *Gateway) DoorPatterns() []string {
	var out []string
	for _, door := range g.doors() {
		out = slices.AppendSeq(out, maps.Keys(door.Routes(connect.NewClient(connectinprocess.New(connect.NewServer())))))
	}
	return out
}
