package node

import (
	"cmp"
	"runtime"

	"granary.dev/granary/actors"
	"granary.dev/granary/cmd/internal/bridge"
	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/cmd/internal/parsing"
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
	if c.processesDocuments() {
		return runtime.GOMAXPROCS(0)
	}
	return 0
}

// newOffloading returns nil on a single server.
func (n *Node) newOffloading(p *parsing.Parser) *actors.Offloading {
	if !n.cfg.isCluster() {
		return nil
	}

	return &actors.Offloading{
		Network:      bridge.StepNetwork{Bridge: n.asker},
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
