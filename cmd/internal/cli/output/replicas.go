package output

import (
	"fmt"
	"strings"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// ReplicaState returns the state of a replica in words, such as "no memory".
func ReplicaState(r *granaryv1.Replica) string {
	name := strings.TrimPrefix(r.GetState().String(), "REPLICA_STATE_")
	return strings.ToLower(strings.ReplaceAll(name, "_", " "))
}

// ReplicaLag returns how far a replica is behind its owner, or "" if it is not.
func ReplicaLag(r *granaryv1.Replica) string {
	switch n, lag := r.GetLagRevisions(), r.GetLag().AsDuration(); n {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("1 revision for %v", lag)
	default:
		return fmt.Sprintf("%d revisions for %v", n, lag)
	}
}
