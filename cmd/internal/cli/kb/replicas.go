package kb

import (
	"fmt"
	"strings"

	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const replicasUsage = "`number` of other nodes that keep a copy of the index and answer searches"

// replicasText returns the requested number of replicas, and the state of those that run. It is "" if there are none.
func replicasText(k *granaryv1.KnowledgeBase) string {
	if k.GetReplicaCount() == 0 {
		return ""
	}

	var running []string
	for _, r := range k.GetReplicas() {
		text := resource.NodeID(r.GetNode()) + " " + output.ReplicaState(r)
		if lag := output.ReplicaLag(r); lag != "" {
			text += ", lag " + lag
		}
		running = append(running, text)
	}

	if missing := int(k.GetReplicaCount()) - len(running); missing > 0 {
		running = append(running, fmt.Sprintf("%d not started", missing))
	}
	return fmt.Sprintf("%d (%s)", k.GetReplicaCount(), strings.Join(running, "; "))
}
