package sched

import (
	"context"
	"errors"
	"strconv"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/fair"
)

// Queues are those of a node's gate, with the time that each knowledge base has computed.
type Queues struct {
	*fair.Gate

	Usage Usage
	// SearchUsage is the part of Usage that replicas could share.
	SearchUsage Usage
}

// Enter is [fair.Queue.Enter] with an error for the client.
func Enter(ctx context.Context, queue *fair.Queue, tenant string) (*fair.Turn, error) {
	turn, err := queue.Enter(ctx, tenant)
	if full, ok := errors.AsType[*fair.FullError](err); ok {
		return nil, apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonBusy,
			"%v; send fewer at a time", full).
			With("queue", full.Queue).With("limit", strconv.Itoa(full.Limit)).After(full.RetryAfter)
	}
	return turn, err
}
