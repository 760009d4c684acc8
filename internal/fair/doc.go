// Package fair shares the resources that requests compete for between tenants: cores, database connections, calls to
// a service.
//
// A [Queue] has a number of slots, and gives a free one to the tenant that has held slots for the least time
// (start-time fair queueing, as package actors/sched does for ingestion). Costly requests therefore count for more
// than cheap ones, without any estimate. A request is a [Turn], which may take and release a slot many times:
//
//	Enter ─▶ idle ──Acquire──▶ waiting ──▶ holding ──Release──▶ idle ─▶ End
//
// A [Budget] shares bytes instead of slots.
//
// The package imports only the standard library, so that the stores and the gateway can use it too. Its state is in
// memory, only [Turn.Spread] starts goroutines, it has no timer, and its types are safe for concurrent use.
//
// Invariants:
//   - A slot is never lost or duplicated, even if a wait is canceled while the slot is granted.
//   - A tenant that is alone gets all of [Config.Slots], unless [Config.MaxHolding] says otherwise.
//   - A tenant that holds no slot gets any free one. So a waiter always has a release to wait for.
//   - Only a tenant's own requests fill its queue.
package fair
