package node

import (
	"cmp"
	"context"
	"math/rand/v2"
	"runtime"
	"slices"

	"granary.dev/granary/actors"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/offload"
	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/cmd/internal/parsing"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// processesDocuments reports whether the node parses and embeds.
func (c *Completed) processesDocuments() bool {
	return c.hasRole(clusterops.RoleHost) || c.hasRole(clusterops.RoleWorker)
}

// isWorkerOnly reports whether the node does nothing else.
func (c *Completed) isWorkerOnly() bool {
	return !c.hasRole(clusterops.RoleHost) && !c.hasRole(clusterops.RoleGateway)
}

// offeredSlots returns how many CPUs the node offers for the processing steps of others.
func (c *Completed) offeredSlots() int {
	switch {
	case c.isWorkerOnly():
		return runtime.GOMAXPROCS(0)
	case c.processesDocuments():
		return ingest.BackgroundSlots()
	}
	return 0
}

// newOffloading returns nil on a single server.
func (n *Node) newOffloading(p *parsing.Parser) *actors.Offloading {
	if !n.cfg.isCluster() {
		return nil
	}

	return &actors.Offloading{
		Network:      stepNetwork{n},
		OfferedSlots: n.cfg.offeredSlots(),
		Parser: parsing.NewSteps(p, parsing.StepsConfig{
			Blobs:           n.store,
			Release:         cmp.Or(n.cfg.Doubles.Version, version()),
			OCRPageTime:     n.cfg.OCR.PageTime,
			OCRDocumentTime: n.cfg.OCR.DocumentTime,
		}),
	}
}

// stopSteps gives the steps of other nodes back, so that stopping waits for none.
func (n *Node) stopSteps() {
	if steps := n.grains.Steps(); steps != nil {
		steps.Stop()
	}
}

// stepNetwork sends steps over the cluster's transport.
type stepNetwork struct{ node *Node }

// Peers implements offload.Network.
func (s stepNetwork) Peers() (peers []offload.Peer) {
	for _, m := range s.node.cluster.Helpers() {
		peers = append(peers, offload.Peer{
			ID:       m.ID,
			Addr:     m.Meta.Actors,
			Slots:    m.Meta.Slots,
			IsWorker: !slices.Contains(m.Meta.Roles, clusterops.RoleHost),
		})
	}

	// Owners that break ties in the same order would all choose the same node.
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	return peers
}

// Send implements offload.Network.
func (s stepNetwork) Send(ctx context.Context, to offload.Peer, step *nodev1.Step) (*nodev1.StepResult, error) {
	return s.node.cluster.RunStep(ctx, to.Addr, step)
}
