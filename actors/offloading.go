package actors

import (
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/offload"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Offloading lets the nodes of a cluster run each other's costly processing steps.
type Offloading struct {
	Network      offload.Network
	Parser       offload.Parser
	OfferedSlots int // to other nodes
}

// newDispatcher sets up both sides of offloading. It returns nil on a single server.
func (g *Grains) newDispatcher(offered *models.Set) *offload.Dispatcher {
	o := g.cfg.Offloading
	if o == nil {
		return nil
	}

	g.steps = offload.NewServer(offload.ServerConfig{
		Parser:       o.Parser,
		Models:       offered,
		Slots:        g.cfg.Slots,
		OfferedSlots: o.OfferedSlots,
		IsSaturated:  g.cfg.Gate.IsSaturated,
		Logger:       g.cfg.Logger,
	})
	return offload.NewDispatcher(o.Network, g.steps)
}

// Steps returns the server of other nodes' processing steps, or nil on a single server.
func (g *Grains) Steps() *offload.Server { return g.steps }

// Backlog counts the documents that wait on a node of a cluster, by what limits them.
func (g *Grains) Backlog() *nodev1.NodeBacklog {
	return g.pipeline.Dispatcher.Backlog(g.permits.IsAtLimit)
}
