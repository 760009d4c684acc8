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
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/cluster"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/outage"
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

// Ask implements rpc.Grains and grain.Asker. A request's call is held through a short outage if it may be resent, or
// has certainly changed nothing.
func (b *Bridge) Ask(ctx context.Context, kind, tenant, id string, m proto.Message) (proto.Message, error) {
	to := cluster.Identity{Kind: kind, Tenant: tenant, ID: id}
	ask := func() (proto.Message, error) { return b.ask(ctx, to, m) }
	if !actors.MayResend(m) {
		return resendIfUnapplied(ctx, tenant, ask)
	}

	ctx = cluster.WithSafe(ctx)
	return resendThroughOutage(ctx, tenant, ask)
}

// resendIfUnapplied repeats a call that must not be applied twice, such as a write without an idempotency key. After
// an outage, its grain's node may get back to the database later than this one.
func resendIfUnapplied(
	ctx context.Context,
	tenant string,
	ask func() (proto.Message, error),
) (reply proto.Message, err error) {
	outage.Hold(ctx, tenant, func() (isUnapplied bool) {
		reply, err = ask()
		isUnapplied, err = grain.CutUnapplied(err)
		return isUnapplied
	})
	return reply, err
}

// resendThroughOutage repeats a call that its grain could not serve. What a grain has decided is in its reply, and is
// final.
func resendThroughOutage(
	ctx context.Context,
	tenant string,
	ask func() (proto.Message, error),
) (reply proto.Message, err error) {
	var inDoubt error
	outage.Hold(ctx, tenant, func() bool {
		reply, err = ask()
		_, err = grain.CutUnapplied(err)
		if apierror.Is(err, apierror.ReasonInDoubt) {
			inDoubt = err
			return true
		}
		return apierror.Is(err, apierror.ReasonUnavailable)
	})

	// The last attempt may say that nothing was changed, which it cannot know of an earlier one.
	if err != nil && inDoubt != nil {
		return nil, inDoubt
	}
	return reply, err
}

func (b *Bridge) ask(ctx context.Context, to cluster.Identity, m proto.Message) (proto.Message, error) {
	// A grain on this node gets the context. It must not wait, because it holds slots that other tenants need.
	reply, err := b.node.Ask(outage.FailFast(ctx), to, m)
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
