package cluster

import (
	"time"

	"granary.dev/granary/cluster/protocol"
)

// Stable reasons of an [*Error]. They are never renamed and never reused.
const (
	ReasonBusy        = "GRAIN_BUSY"
	ReasonUnavailable = "GRAIN_UNAVAILABLE"
	ReasonDeadLetter  = "GRAIN_GONE"
	ReasonPanicked    = "GRAIN_PANICKED"
	ReasonStopped     = "NODE_STOPPED"
	ReasonUnknownKind = "KIND_UNKNOWN"
	ReasonMalformed   = "MESSAGE_MALFORMED"
	ReasonNoNode      = "NODE_NOT_FOUND"
	ReasonNodeState   = "NODE_STATE"
	ReasonLone        = "CLUSTER_SINGLE_NODE"
)

// Sentinels for errors.Is. Ask returns an [*Error] with the same Reason and the identity.
var (
	// ErrBusy rejects a call because the grain's mailbox is full. The grain did not receive it; RetryAfter says when to
	// retry.
	ErrBusy error = &Error{Reason: ReasonBusy}
	// ErrUnavailable means that the grain could not be reached and did not receive the call.
	ErrUnavailable error = &Error{Reason: ReasonUnavailable}
	// ErrDeadLetter means that the grain received the call and stopped without answering, so the outcome is unknown.
	ErrDeadLetter error = &Error{Reason: ReasonDeadLetter}
	// ErrPanicked means that the grain panicked while handling the call.
	ErrPanicked error = &Error{Reason: ReasonPanicked}
	// ErrStopped means that the node is stopping or has stopped.
	ErrStopped error = &Error{Reason: ReasonStopped}
	// ErrNoNode means that the cluster has no node of that name.
	ErrNoNode error = &Error{Reason: ReasonNoNode}
	// ErrNodeState means that the node's state does not allow the request.
	ErrNodeState error = &Error{Reason: ReasonNodeState}
	// ErrSingleNode means that this node is not part of a cluster.
	ErrSingleNode error = &Error{Reason: ReasonLone}
	// ErrUnknownKind means that no node hosts the identity's kind.
	ErrUnknownKind error = &Error{Reason: ReasonUnknownKind}
)

// Error is a failure between a caller and a grain. A grain's own errors pass through Ask unchanged, and are of this
// type only if the grain passes one on.
type Error struct {
	Reason     string            // one of the Reason constants
	Identity   protocol.Identity // the call's target; zero in the sentinels
	RetryAfter time.Duration     // with ErrBusy: when the mailbox will likely accept a call; otherwise 0
}

// Error names the reason and the identity.
func (e *Error) Error() string {
	if e.Identity == (protocol.Identity{}) {
		return "cluster: " + e.Reason
	}
	return "cluster: " + e.Reason + " " + e.Identity.String()
}

// Is reports whether target is an [*Error] of the same reason.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Reason == e.Reason
}
