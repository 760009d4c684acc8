// Package fair shares the resources that tenants compete for: cores, database connections, calls to a service.
//
// A [Queue] has a number of slots, and gives a free one to the tenant that has held slots for the least time
// (start-time fair queueing). Costly requests therefore count for more than cheap ones, without any estimate. A request
// is a [Turn], which may take and release a slot many times:
//
//	Enter ─▶ idle ──Acquire──▶ waiting ──▶ holding ──Release──▶ idle ─▶ End
//
// The queues of a [Gate] have no slots of their own, and share a node's cores instead. Work that can be interrupted
// takes them as a [Task]. A [Budget] shares bytes.
//
// All state is in memory, and all types but Task are safe for concurrent use.
//
// Invariants:
//   - A slot is never lost or duplicated, even if a wait is canceled while the slot is granted.
//   - A tenant that is alone gets all of [Config.Slots], unless [Config.MaxHolding] or [Order.Limit] says otherwise.
//   - A tenant that holds no slot gets any free one. So a waiter always has a release to wait for.
//   - Only a tenant's own requests fill its queue.
//   - A task's grant expires, so tasks that wait for each other cannot deadlock at a gate.
package fair
