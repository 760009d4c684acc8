package node

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors"
	"granary.dev/granary/cluster"
	"granary.dev/granary/internal/domain/apierror"
)

// asker sends calls to grains through the cluster, and converts the cluster's errors to API errors.
type asker struct {
	node *cluster.Node
}

// Ask implements gateway.Grains and grain.Asker.
func (a *asker) Ask(ctx context.Context, kind, tenant, id string, m proto.Message) (proto.Message, error) {
	if actors.MayResend(m) {
		ctx = cluster.WithSafe(ctx)
	}
	reply, err := a.node.Ask(ctx, cluster.Identity{Kind: kind, Tenant: tenant, ID: id}, m)
	if err == nil {
		return reply, nil
	}
	if own, ok := errors.AsType[*apierror.Error](err); ok {
		return nil, own
	}
	e, ok := errors.AsType[*cluster.Error](err)
	if !ok {
		return nil, err
	}
	switch e.Reason {
	case cluster.ReasonBusy:
		return nil, apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonBusy,
			"too many concurrent requests for this resource; retry with backoff").
			After(max(e.RetryAfter, 50*time.Millisecond))
	case cluster.ReasonDeadLetter:
		return nil, apierror.Errorf(
			apierror.CodeUnavailable,
			apierror.ReasonInDoubt,
			"the resource moved to another node during the request; retry with the same idempotency key",
		).After(100 * time.Millisecond)
	case cluster.ReasonPanicked, cluster.ReasonUnknownKind:
		return nil, apierror.Errorf(apierror.CodeInternal, apierror.ReasonInternal, "internal error")
	}
	return nil, apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
		"the resource is temporarily unavailable; retry later").After(200 * time.Millisecond)
}
