// Package grain implements the lifecycle that all grains share: acquiring, loading, committing,
// idempotency, read leases, wake-ups and hand-off. A grain embeds a [Core] and implements
// [Behavior].
//
// # Authority
//
// An activation is the only writer of its journal while its fence, the pair (epoch,
// activation), is current. It decides on a state that includes uncommitted events, so that
// commits can be pipelined: one is in flight while the next is batched. Every reply, including
// that of a read, waits for the commit of the events it depends on.
//
// The mailbox never waits for I/O. Loads, commits and all other I/O run on short-lived
// goroutines that report back by message. An idle grain has no goroutine.
//
// # Phases of an activation
//
//	          loaded                commit in doubt
//	loading ───────────▶ active ──────────────────▶ recovering
//	   ▲                  │  ▲                          │
//	   │ call arrived     ▼  │ call arrived             │ resolved
//	   │                 leaving (snapshot, release)    │
//	   │                  │                             │
//	   └──────────── released ◀─────────────────────────┘
//	                      │ no call waits
//	                      ▼
//	                   stopped ◀── load failed, commit rejected, fence stale
//
// # Ownership in a cluster
//
// [Ownership] says which grains the node may host. A grain is acquired with a claim from the
// cluster view that places it here. The attempt is repeated while the previous owner may still
// serve reads.
//
// An activation has a read lease while the node's lease holds, and a statement within the
// lease's term has proven the fence. It then answers reads from memory. Otherwise it first
// verifies ownership with the store, once for all waiting reads. A write without events, such
// as a rejected or validate-only one, counts as a read. A single node never verifies.
//
// An activation ends when any statement finds its fence stale, when a commit fails, or when
// the node hands the grain off. A call that changed nothing then gets an error with the method
// NotApplied, and package cluster retries it on the next owner. A commit without an answer is in
// doubt. Recovery resolves it by acquiring the grain again; callers get OUTCOME_UNKNOWN only if
// that fails. The calls of a commit that has failed or was rejected get UNAVAILABLE.
//
// # Invariants
//
// The IDs are those of ARCHITECTURE.md.
//
//   - INV1: a replaced owner commits nothing, because every append carries the fence.
//   - INV4, INV7: a write is acknowledged only after its commit under the fence ([Write]).
//   - INV5: an idempotency key applies once. Its record is in the same commit ([Core.ServeOnce]).
//   - INV6: histories are linearizable ([Core.WithReadLease], [Core.AfterCommitted]).
//   - INV10: pending work has a wake-up row, written in the same commit ([Core.Flush], [Waker]).
//   - INV12: the state is the fold of the events ([Core.Enqueue]).
//
// Tests that run this package on a node are in the parent directory: actors/grain_*_test.go.
package grain
