// Package bridge connects a node's grains and gateway to its cluster. Those packages do not import each other, so this
// one translates their identities, messages and errors.
//
// Authority: none. The cluster decides placement, and the store decides ownership.
package bridge

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors"
	"granary.dev/granary/cluster"
	"granary.dev/granary/internal/domain/apierror"
)

// Bridge sends calls to grains through the cluster.
//
// Grains call each other through the cluster, which in turn creates grains. A Bridge breaks that cycle: its zero value
// can be handed out, and gets the cluster once that exists.
type Bridge struct {
	node *cluster.Node
}

// Connect sets the cluster. Call it once, before the first grain is activated.
func (b *Bridge) Connect(node *cluster.Node) { b.node = node }

// Ask implements rpc.Grains and grain.Asker.
func (b *Bridge) Ask(ctx context.Context, kind, tenant, id string, m proto.Message) (proto.Message, error) {
	if actors.MayResend(m) {
		ctx = cluster.WithSafe(ctx)
	}

	reply, err := b.node.Ask(ctx, cluster.Identity{Kind: kind, Tenant: tenant, ID: id}, m)
	if err != nil {
		return nil, toAPIError(err)
	}
	return reply, nil
}

// toAPIError converts an error of the cluster to one that tells a client whether and when to retry.
func toAPIError(err error) error {
	if own, ok := errors.AsType[*apierror.Error](err); ok {
		return own
	}
	e, ok := errors.AsType[*cluster.Error](err)
	if !ok {
		return err
	}

	switch e.Reason {
	case cluster.ReasonBusy:
		return apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonBusy,
			"too many concurrent requests for this resource; retry with backoff").
			After(max(e.RetryAfter, 50*time.Millisecond))
	case cluster.ReasonDeadLetter:
		return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonInDoubt,
			"the resource moved to another node during the request; retry with the same idempotency key").
			After(100 * time.Millisecond)
	case cluster.ReasonPanicked, cluster.ReasonUnknownKind:
		return apierror.Errorf(apierror.CodeInternal, apierror.ReasonInternal, "internal error")
	}
	return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
		"the resource is temporarily unavailable; retry later").After(200 * time.Millisecond)
}
