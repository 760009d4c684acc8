// Package sched limits and orders document processing, at two levels:
//   - A [Permit] is held for a whole run. Permits enforce a tenant's concurrency limit across the
//     cluster. The [PermitPool] leases them from the tenant's grain.
//   - A [Slot] is held for one task of a run, such as a parse. [Slots] bound the tasks in progress on the node.
//
// A slot is no core: those come from the node's gate, see [fair.Gate]. [Usage] adds up the time of tasks and requests
// for each knowledge base.
//
// Authority: the tenant's grain decides how many permits a node gets. This package decides who uses
// them on the node. Its state is in memory only, and its types are safe for concurrent use.
//
// Invariants:
//   - A run starts only under a valid lease. If the lease expires, the node stops its runs.
//   - A slot is never lost or duplicated, even if a wait is canceled while the slot is granted.
//   - If there are several slots, no tenant holds all of them.
package sched
