package tenantgrain

import (
	"cmp"
	"reflect"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// operationKind says what the grain guarantees before it calls an operation's handler.
type operationKind uint8

const (
	// kindRead runs under the read lease, so a replaced owner never answers it (INV6).
	kindRead operationKind = iota + 1
	// kindWrite is applied at most once for each idempotency key (INV5). Its commit proves
	// ownership; a write without events falls back to the read lease, see execute.
	kindWrite
	// kindLeasedWrite changes only counters and takes no idempotency key. It runs under the read
	// lease, because it may reply without a commit.
	kindLeasedWrite
	// kindUnleased gets neither guarantee. It must be safe to repeat, and its entry in the table
	// says why a replaced owner does no harm.
	kindUnleased
)

// An operation is the whole policy of one member of the oneof of [nodev1.TenantCall].
type operation struct {
	request      reflect.Type // the oneof's wrapper type
	kind         operationKind
	resend       grain.Resend
	isRead       func(*nodev1.TenantCall) bool // optional, see readIf
	operatorOnly bool
	handle       func(*tenantGrain, grain.Call, *nodev1.TenantCall)
}

// operations lists everything that a tenant grain serves. The type of a handler's last
// parameter selects the member of the oneof.
var operations = []operation{
	// Settings.
	define(kindRead, grain.ResendRead, query((*tenantGrain).getTenant)),
	define(kindRead, grain.ResendRead, query((*tenantGrain).getSettings)),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).updateConfig),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).importSettings),
	define(kindRead, grain.ResendRead, query((*tenantGrain).getConversationSettings)),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).updateConversationSettings),
	define(kindRead, grain.ResendRead, query((*tenantGrain).getReviewSettings)),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).updateReviewSettings),

	// The tenant's lifecycle.
	define(kindRead, grain.ResendRead, query((*tenantGrain).describeTenant)).forOperators(),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).createTenant).forOperators(),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).onboardTenant).forOperators(),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).updateTenant).forOperators(),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).suspendTenant).forOperators(),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).resumeTenant).forOperators(),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).deleteTenant).forOperators(),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).undeleteTenant).forOperators(),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).restoreTenant).forOperators(),

	// API keys, role bindings and workspaces.
	define(kindRead, grain.ResendRead, query((*tenantGrain).getAccess)),
	define(kindRead, grain.ResendRead, query((*tenantGrain).getKey)),
	define(kindRead, grain.ResendRead, query((*tenantGrain).listKeys)),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).createKey),
	define(kindWrite, grain.ResendIdempotent, (*tenantGrain).revokeKey), // ids are never reused
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).createPublicKey),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).updatePublicKey),
	define(kindRead, grain.ResendRead, query((*tenantGrain).listRoles)),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).bindRole),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).unbindRole),
	define(kindRead, grain.ResendRead, query((*tenantGrain).getWorkspace)),
	define(kindRead, grain.ResendRead, query((*tenantGrain).listWorkspaces)),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).createWorkspace),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).updateWorkspace),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).deleteWorkspace),

	// The group directory.
	define(kindRead, grain.ResendRead, query((*tenantGrain).listGroups)),
	define(kindRead, grain.ResendRead, query((*tenantGrain).listGroupMembers)),
	define(kindRead, grain.ResendRead, query((*tenantGrain).listAudiences)).forOperators(),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).changeGroup),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).deleteGroup),

	// Members' accounts at the sources of connectors.
	define(kindRead, grain.ResendRead, onPart((*tenantGrain).ensureMembership, (*membership).listAccounts)),
	define(kindWrite, grain.ResendWithKey, onPart((*tenantGrain).ensureMembership, (*membership).linkAccount)),
	define(kindWrite, grain.ResendNever, onPart((*tenantGrain).ensureMembership, (*membership).reportAccounts)).
		forOperators(),

	// Members and their sessions.
	define(kindRead, grain.ResendRead, onPart((*tenantGrain).ensureMembership, (*membership).get)),
	define(kindRead, grain.ResendRead, onPart((*tenantGrain).ensureMembership, (*membership).list)),
	define(kindWrite, grain.ResendWithKey, onPart((*tenantGrain).ensureMembership, (*membership).create)),
	define(kindWrite, grain.ResendWithKey, onPart((*tenantGrain).ensureMembership, (*membership).update)),
	define(kindWrite, grain.ResendWithKey, onPart((*tenantGrain).ensureMembership, (*membership).resetPassword)),
	define(kindWrite, grain.ResendWithKey, onPart((*tenantGrain).ensureMembership, (*membership).remove)),
	define(kindRead, grain.ResendRead, onPart((*tenantGrain).ensureMembership, (*membership).beginSignIn)).
		forOperators(),
	define(kindWrite, grain.ResendNever, onPart((*tenantGrain).ensureMembership, (*membership).startSession)).
		forOperators(),
	define(kindWrite, grain.ResendNever, onPart((*tenantGrain).ensureMembership, (*membership).renewSession)).
		forOperators(),
	define(kindWrite, grain.ResendIdempotent, onPart((*tenantGrain).ensureMembership, (*membership).endSession)).
		forOperators(),
	define(kindWrite, grain.ResendNever, onPart((*tenantGrain).ensureMembership, (*membership).repeatRevocation)).
		forOperators(),

	// Members' connected apps. A repeated rotation would count as the reuse of a token.
	define(kindRead, grain.ResendRead, onPart((*tenantGrain).ensureApps, (*connectedApps).list)),
	define(kindWrite, grain.ResendIdempotent, onPart((*tenantGrain).ensureApps, (*connectedApps).disconnect)),
	define(kindWrite, grain.ResendNever, onPart((*tenantGrain).ensureApps, (*connectedApps).connect)).forOperators(),
	define(kindWrite, grain.ResendNever, onPart((*tenantGrain).ensureApps, (*connectedApps).rotate)).forOperators(),

	// Second factors, and what members see of their own accounts.
	define(kindRead, grain.ResendRead, onPart((*tenantGrain).ensureMembership, (*membership).getPolicy)),
	define(kindWrite, grain.ResendWithKey, onPart((*tenantGrain).ensureMembership, (*membership).updatePolicy)),
	define(kindWrite, grain.ResendWithKey, onPart((*tenantGrain).ensureMembership, (*membership).resetSecondFactor)),
	define(kindLeasedWrite, grain.ResendNever, onPart((*tenantGrain).ensureMembership, (*membership).refundSignIn)).
		forOperators(),
	define(kindRead, grain.ResendRead, onPart((*tenantGrain).ensureMembership, (*membership).getAccount)),
	define(kindWrite, grain.ResendWithKey, onPart((*tenantGrain).ensureMembership, (*membership).revokeSessions)),

	// Knowledge bases, drafts and files.
	define(kindRead, grain.ResendRead, query((*tenantGrain).listKnowledgeBases)),
	define(kindRead, grain.ResendRead, query(admitKnowledgeBase)),             // it stores nothing
	define(kindLeasedWrite, grain.ResendIdempotent, (*tenantGrain).holdDraft), // it sets an absolute time
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).addFile),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).deleteFile),
	define(kindLeasedWrite, grain.ResendIdempotent, (*tenantGrain).issueUserReceipt), // the request determines its name

	// Quotas. Requests for leases have a version, so a repetition is granted nothing more.
	define(kindRead, grain.ResendRead, (*tenantGrain).getUsage),
	define(kindRead, grain.ResendRead, onPart((*tenantGrain).ensureStorage, (*storageLedger).check)),
	define(kindLeasedWrite, grain.ResendIdempotent, onPart((*tenantGrain).ensurePermits, (*permitLedger).lease)),
	define(kindLeasedWrite, grain.ResendNever, (*tenantGrain).chargeLLMTokens).readIf(chargesNothing),
	define(kindLeasedWrite, grain.ResendNever, onPart((*tenantGrain).ensureStorage, (*storageLedger).recordFiles)).
		forOperators(),

	// The tenant's own LLM.
	define(kindRead, grain.ResendRead, query((*tenantGrain).getLLM)),
	define(kindRead, grain.ResendRead, query((*tenantGrain).resolveLLM)).forOperators(), // the reply has the key
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).setLLM),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).deleteLLM),

	// Single sign-on. getAccess reads the provider.
	define(kindWrite, grain.ResendWithKey, onPart((*tenantGrain).ensureSSO, (*singleSignOn).setProvider)),
	define(kindWrite, grain.ResendWithKey, onPart((*tenantGrain).ensureSSO, (*singleSignOn).deleteProvider)),
	define(kindWrite, grain.ResendWithKey, onPart((*tenantGrain).ensureSSO, (*singleSignOn).relink)),
	define(kindRead, grain.ResendRead, onPart((*tenantGrain).ensureSSO, (*singleSignOn).preview)),
	define(kindWrite, grain.ResendNever, onPart((*tenantGrain).ensureSSO, (*singleSignOn).recordToken)).forOperators(),
	define(kindWrite, grain.ResendNever, onPart((*tenantGrain).ensureSSO, (*singleSignOn).startSession)).forOperators(),
	define(
		kindLeasedWrite,
		grain.ResendNever,
		onPart((*tenantGrain).ensureSSO, (*singleSignOn).beginRecheck),
	).forOperators(),
	define(
		kindWrite,
		grain.ResendNever,
		onPart((*tenantGrain).ensureSSO, (*singleSignOn).finishRecheck),
	).forOperators(),

	// Provisioning with SCIM.
	define(kindRead, grain.ResendRead, onPart(provisioningOf, provisioning.list)),
	define(kindWrite, grain.ResendNever, onPart(provisioningOf, provisioning.put)),
	define(kindWrite, grain.ResendNever, onPart(provisioningOf, provisioning.remove)),

	// Webhooks.
	define(kindRead, grain.ResendRead, query((*tenantGrain).getWebhook)),
	define(kindRead, grain.ResendRead, query((*tenantGrain).listWebhooks)),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).createWebhook),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).updateWebhook),
	define(kindWrite, grain.ResendWithKey, (*tenantGrain).rotateWebhookSecret),
	define(kindWrite, grain.ResendIdempotent, (*tenantGrain).deleteWebhook), // ids are never reused
	define(kindRead, grain.ResendRead, (*tenantGrain).testWebhook),          // deliveries are at least once
	define(kindRead, grain.ResendRead, (*tenantGrain).listDeliveries),
	define(kindLeasedWrite, grain.ResendNever, (*tenantGrain).resendDeliveries), // it would deliver the events twice

	// These commit, and take the read lease themselves if there is nothing to commit.
	define(kindUnleased, grain.ResendIdempotent, (*tenantGrain).register),
	define(kindUnleased, grain.ResendIdempotent, (*tenantGrain).unregister),
	define(kindUnleased, grain.ResendIdempotent, claimName),
	define(kindUnleased, grain.ResendIdempotent, (*tenantGrain).reportEvents),

	// Tokens come from a committed reservation, see rateLimits.
	define(kindUnleased, grain.ResendIdempotent, (*tenantGrain).leaseTokens),

	// Every new grant of storage is committed before the reply.
	define(kindUnleased, grain.ResendIdempotent, onPart((*tenantGrain).ensureStorage, (*storageLedger).lease)),

	// A stale answer to these changes nothing: a hint, a statistic and a diagnostic report.
	define(kindUnleased, grain.ResendIdempotent, (*tenantGrain).wake),
	define(kindUnleased, grain.ResendIdempotent, (*tenantGrain).reportKeyUse),
	define(kindUnleased, grain.ResendRead, (*tenantGrain).recountUsage),
}

// operationsByRequest indexes operations.
var operationsByRequest = func() map[reflect.Type]*operation {
	index := make(map[reflect.Type]*operation, len(operations))
	for i := range operations {
		index[operations[i].request] = &operations[i]
	}
	return index
}()

// unknownOperation stands in for the operations of a later release.
var unknownOperation = &operation{kind: kindUnleased, handle: func(g *tenantGrain, c grain.Call, _ *nodev1.TenantCall) {
	g.answer(c, unknownOperationReply())
}}

func unknownOperationReply() *nodev1.TenantReply {
	return errorReply(apierror.Errorf(apierror.CodeUnimplemented, apierror.ReasonUnknownOperation,
		"this node does not know the operation"))
}

// define returns the operation that handler serves.
func define[Op any](
	kind operationKind,
	resend grain.Resend,
	handler func(*tenantGrain, grain.Call, *nodev1.Header, Op),
) operation {
	return operation{
		request: reflect.TypeFor[Op](),
		kind:    kind,
		resend:  resend,
		handle: func(g *tenantGrain, c grain.Call, m *nodev1.TenantCall) {
			handler(g, c, m.GetHeader(), m.GetOperation().(Op))
		},
	}
}

// query turns a function that builds a reply from memory into a handler.
func query[Op any](
	reply func(*tenantGrain, *nodev1.Header, Op) *nodev1.TenantReply,
) func(*tenantGrain, grain.Call, *nodev1.Header, Op) {
	return func(g *tenantGrain, c grain.Call, h *nodev1.Header, op Op) { g.answer(c, reply(g, h, op)) }
}

// onPart turns a method of a part into a handler.
func onPart[Part, Op any](
	part func(*tenantGrain) Part,
	handle func(Part, grain.Call, *nodev1.Header, Op),
) func(*tenantGrain, grain.Call, *nodev1.Header, Op) {
	return func(g *tenantGrain, c grain.Call, h *nodev1.Header, op Op) { handle(part(g), c, h, op) }
}

// forOperators restricts an operation to internal calls, which is how a gateway forwards the
// calls of operators, and those of members whose password or token it has checked.
func (op operation) forOperators() operation {
	op.operatorOnly = true
	return op
}

// readIf lets the cluster resend those calls of a write that change nothing.
func (op operation) readIf(isRead func(*nodev1.TenantCall) bool) operation {
	op.isRead = isRead
	return op
}

func (op *operation) allows(h *nodev1.Header) bool { return !op.operatorOnly || h.GetInternal() }

func (op *operation) needsLease() bool { return op.kind == kindRead || op.kind == kindLeasedWrite }

// operationOf returns the operation of a call. It does not allocate.
func operationOf(m *nodev1.TenantCall) *operation {
	return cmp.Or(operationsByRequest[reflect.TypeOf(m.GetOperation())], unknownOperation)
}

// ResendPolicy returns whether the cluster may resend a call.
func ResendPolicy(m *nodev1.TenantCall) grain.Resend {
	op := operationOf(m)
	if op.isRead != nil && op.isRead(m) {
		return grain.ResendRead
	}
	return op.resend
}

// Handle implements [grain.Behavior]. It provides the guarantee of the operation's kind.
func (g *tenantGrain) Handle(c grain.Call) {
	m, ok := c.Request().(*nodev1.TenantCall)
	if !ok {
		c.Reply(nil, apierror.Errorf(apierror.CodeUnimplemented, apierror.ReasonUnknownOperation, "unknown message"))
		return
	}
	if g.Draining() {
		c.Reply(nil, grain.MovedError())
		return
	}
	switch op := operationOf(m); {
	case op.kind == kindWrite:
		g.ServeOnce(c, m.GetHeader(), func() string { return requestHash(m) }, func(c grain.Call) { g.serve(c, m, op) })
	case op.needsLease() && op.allows(m.GetHeader()) && !g.HasReadLease():
		g.WithReadLease(grain.OrReply(c, func() { g.serve(c, m, op) }))
	default:
		g.serve(c, m, op)
	}
}

// serve calls the handler. Its checks come last, because the activation may have ended while
// the call waited for the lease or for its idempotency key.
func (g *tenantGrain) serve(c grain.Call, m *nodev1.TenantCall, op *operation) {
	switch {
	case g.Err() != nil:
		c.Reply(nil, g.Err())
	case g.purge.finishing:
		c.Reply(nil, grain.MovedError())
	case !op.allows(m.GetHeader()):
		c.Reply(errorReply(wire.PermissionError("operator")), nil)
	default:
		op.handle(g, c, m)
	}
}
