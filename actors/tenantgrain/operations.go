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

// An operation is one member of the oneof of [nodev1.TenantCall].
type operation struct {
	request      reflect.Type // the oneof's wrapper type
	kind         operationKind
	operatorOnly bool
	handle       func(*tenantGrain, grain.Call, *nodev1.TenantCall)
}

// operations lists everything that a tenant grain serves. The type of a handler's last
// parameter selects the member of the oneof.
var operations = []operation{
	// Settings.
	define(kindRead, query((*tenantGrain).getTenant)),
	define(kindRead, query((*tenantGrain).getSettings)),
	define(kindWrite, (*tenantGrain).updateConfig),
	define(kindWrite, (*tenantGrain).importSettings),

	// The tenant's lifecycle.
	define(kindRead, query((*tenantGrain).describeTenant)).forOperators(),
	define(kindWrite, (*tenantGrain).createTenant).forOperators(),
	define(kindWrite, (*tenantGrain).onboardTenant).forOperators(),
	define(kindWrite, (*tenantGrain).updateTenant).forOperators(),
	define(kindWrite, (*tenantGrain).suspendTenant).forOperators(),
	define(kindWrite, (*tenantGrain).resumeTenant).forOperators(),
	define(kindWrite, (*tenantGrain).deleteTenant).forOperators(),
	define(kindWrite, (*tenantGrain).undeleteTenant).forOperators(),
	define(kindWrite, (*tenantGrain).restoreTenant).forOperators(),

	// API keys, role bindings and workspaces.
	define(kindRead, query((*tenantGrain).getAccess)),
	define(kindRead, query((*tenantGrain).getKey)),
	define(kindRead, query((*tenantGrain).listKeys)),
	define(kindWrite, (*tenantGrain).createKey),
	define(kindWrite, (*tenantGrain).revokeKey),
	define(kindWrite, (*tenantGrain).createPublicKey),
	define(kindWrite, (*tenantGrain).updatePublicKey),
	define(kindRead, query((*tenantGrain).listRoles)),
	define(kindWrite, (*tenantGrain).bindRole),
	define(kindWrite, (*tenantGrain).unbindRole),
	define(kindRead, query((*tenantGrain).getWorkspace)),
	define(kindRead, query((*tenantGrain).listWorkspaces)),
	define(kindWrite, (*tenantGrain).createWorkspace),
	define(kindWrite, (*tenantGrain).updateWorkspace),
	define(kindWrite, (*tenantGrain).deleteWorkspace),

	// The group directory.
	define(kindRead, query((*tenantGrain).listGroups)),
	define(kindRead, query((*tenantGrain).listGroupMembers)),
	define(kindWrite, (*tenantGrain).changeGroup),
	define(kindWrite, (*tenantGrain).deleteGroup),

	// Knowledge bases, drafts and files.
	define(kindRead, query((*tenantGrain).listKnowledgeBases)),
	define(kindLeasedWrite, (*tenantGrain).holdDraft),
	define(kindWrite, (*tenantGrain).addFile),
	define(kindWrite, (*tenantGrain).deleteFile),
	define(kindLeasedWrite, (*tenantGrain).issueUserReceipt),

	// Quotas.
	define(kindRead, (*tenantGrain).getUsage),
	define(kindRead, onPart((*tenantGrain).ensureStorage, (*storageLedger).check)),
	define(kindLeasedWrite, onPart((*tenantGrain).ensurePermits, (*permitLedger).lease)),
	define(kindLeasedWrite, (*tenantGrain).chargeLLMTokens),

	// Webhooks.
	define(kindRead, query((*tenantGrain).getWebhook)),
	define(kindRead, query((*tenantGrain).listWebhooks)),
	define(kindWrite, (*tenantGrain).createWebhook),
	define(kindWrite, (*tenantGrain).updateWebhook),
	define(kindWrite, (*tenantGrain).rotateWebhookSecret),
	define(kindWrite, (*tenantGrain).deleteWebhook),
	define(kindRead, (*tenantGrain).testWebhook),
	define(kindRead, (*tenantGrain).listDeliveries),
	define(kindLeasedWrite, (*tenantGrain).resendDeliveries),

	// These commit, and take the read lease themselves if there is nothing to commit.
	define(kindUnleased, (*tenantGrain).register),
	define(kindUnleased, (*tenantGrain).unregister),
	define(kindUnleased, (*tenantGrain).reportEvents),

	// Tokens come from a committed reservation, see rateLimits.
	define(kindUnleased, (*tenantGrain).leaseTokens),

	// Every new grant of storage is committed before the reply.
	define(kindUnleased, onPart((*tenantGrain).ensureStorage, (*storageLedger).lease)),

	// A stale answer to these changes nothing: a hint, a statistic and a diagnostic report.
	define(kindUnleased, (*tenantGrain).wake),
	define(kindUnleased, (*tenantGrain).reportKeyUse),
	define(kindUnleased, (*tenantGrain).recountUsage),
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
func define[Op any](kind operationKind, handler func(*tenantGrain, grain.Call, *nodev1.Header, Op)) operation {
	return operation{
		request: reflect.TypeFor[Op](),
		kind:    kind,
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
// calls of operators.
func (op operation) forOperators() operation {
	op.operatorOnly = true
	return op
}

func (op *operation) allows(h *nodev1.Header) bool { return !op.operatorOnly || h.GetInternal() }

func (op *operation) needsLease() bool { return op.kind == kindRead || op.kind == kindLeasedWrite }

// operationOf returns the operation of a call. It does not allocate.
func operationOf(m *nodev1.TenantCall) *operation {
	return cmp.Or(operationsByRequest[reflect.TypeOf(m.GetOperation())], unknownOperation)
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
