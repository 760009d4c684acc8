package bridge

import (
	"context"
	"math/rand/v2"
	"slices"

	"granary.dev/granary/actors/offload"
	"granary.dev/granary/cmd/internal/clusterops"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// StepNetwork sends steps over the cluster's transport.
type StepNetwork struct{ Bridge *Bridge }

// Peers implements offload.Network.
func (s StepNetwork) Peers() (peers []offload.Peer) {
	for _, m := range s.Bridge.node.Helpers() {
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
func (s StepNetwork) Send(ctx context.Context, to offload.Peer, step *nodev1.Step) (*nodev1.StepResult, error) {
	return s.Bridge.node.RunStep(ctx, to.Addr, step)
}
