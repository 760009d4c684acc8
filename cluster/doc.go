// Package cluster routes a message to the grain (virtual actor) of an identity, on any node, and activates the grain if
// needed.
//
// It knows kinds and identities, but not tenants, documents or stores. Callers use [Node.Ask]; grains are plain
// protoactor actors that receive a [*Call]. Grains need not import this package: they declare interfaces for the
// methods that they use.
//
// # Authority
//
// The view in the store says which node owns an identity ([protocol.Placement]), and a node activates only what it
// owns. A node without [Config].Shared is in single-node mode and owns everything; calls take the same path.
//
// # States of a grain
//
//	          first call                 Started
//	(absent) ───────────▶ queued calls ───────────▶ active ◀──┐ calls, own messages,
//	    ▲                                             │  └────┘ TrimRequested when idle
//	    │            stops itself: PassivateRequested │
//	    │            or DrainRequested agreed to,     │
//	    │            failed to load; or it panicked   ▼
//	    └───────── Stopped ◀───────────────────── stopping
//	                  │ calls still queued and the identity still ours
//	                  └──────▶ a fresh activation takes the queue over
//
// # What a grain sees
//
// A grain's actor.Context is protoactor's, except that Actor() returns this package's wrapper. It receives:
//   - *actor.Started, Stopping and Stopped, but never Restarting: a grain that fails is stopped, and the next call
//     activates a new one. Stopping may thus follow a panic, so it must write nothing that needs a consistent state.
//   - A [*Call] per request, to be answered in Receive or later.
//   - [TrimRequest], [PassivateRequest] and [DrainRequest], only when nothing else is queued. A grain that ignores the
//     last two is never passivated, and delays Stop by the drain timeout.
//   - Its own and its children's messages, unchanged and ahead of queued calls. They have no order relative to calls.
//
// A grain with a method Vacant() bool tells operators whether its subject exists. One whose method SlowToLoad() bool
// returns true is loaded by its next owner before a planned hand-off, see [Kind].Preload.
//
// A grain that implements actor.SupervisorStrategy supervises its children; otherwise protoactor's default does. An
// escalated failure stops the grain.
//
// # Invariants
//
//   - A node has at most one activation of an identity: the next starts after the previous one has handled Stopped.
//   - Each call has exactly one answer: the first of reply, panic, stop and the caller's deadline. No caller waits
//     beyond its context.
//   - A call that was never delivered to a grain may be retried. A delivered one is retried only under [WithSafe].
//   - A mailbox holds at most Config.MailboxSize calls, and rejects the next with [ErrBusy] immediately. Messages from
//     the grain itself, its children and protoactor are never rejected; the grain's own work in progress bounds them.
//   - A panic loses only its own call and the grain's memory.
//   - An idle grain has no goroutine and no timer; one sweep serves them all.
//   - After Stop no goroutine of the package is left, unless a grain never returned from Receive, which Stop reports.
//
// # Use of protoactor
//
// Used: the actor system, its contexts, spawning, children, watching and
// supervision. Replaced: the mailbox (stock ones are unbounded or spin the
// sender, and drop what is queued behind a stop), requests (futures time out
// where an answer could be given at once), placement, passivation
// (ReceiveTimeout races) and the logger.
//
// protoactor's Cluster, remote and gossip are deliberately unused. Its StartMember always opens a TCP port, panics if
// the port is taken, sleeps a second, and starts a gossip loop and a pub-sub kind; Shutdown sleeps two seconds. Its
// remote exits the process on a message of an unknown type from any client, leaks memory with each failed dial, has
// unbounded queues and cannot carry a deadline. Its member list blocks an address forever. Packages transport, gossip
// and protocol replace them behind [Node.Ask].
//
// # Cluster mode
//
// With [Config].Shared the node is a member of a cluster. One goroutine
// (membership.run) runs its incarnations in sequence. It drives the state machine of package protocol with a clock
// that includes suspended time, executes the outputs (renew the lease, change the view, probe peers), and publishes an
// immutable snapshot that every call reads. An evicted incarnation stops all its grains, and is followed by one with
// a new id. A node that has left, or is routing-only, keeps only the view.
//
//	Ask ─▶ snapshot: mine? ──yes──▶ mailbox of the grain
//	          │ no
//	          ▼
//	       transport ─▶ owner ─▶ its snapshot: mine? ─▶ mailbox
//	          │                       │ no: MOVED
//	          ▼                       ▼
//	       not sent            wait for a later view, ask again
//
// A call that certainly was not applied (moved, not sent, or answered with NotApplied) is retried until its deadline. A
// call that may have been applied is retried only if it is idempotent.
//
// On a view change, grains that are now placed elsewhere first stop accepting calls and serving leased reads. They are
// then asked to finish, release ownership and stop (handOff). The node reports how many remain, so that the next owner
// need not wait for the lease once none is left. [Node.Right] tells a grain whether the node may acquire it, and
// [Node.Lease] whether it may serve a read from memory. The store, not this package, fences off a stale owner.
//
// [Node.AskOn] addresses a replica: an actor that follows a grain on one of its [Node.Successors], and owns nothing.
//
// [Node.RunStep] addresses a node instead of a grain. It carries work that needs no ownership, so gossip alone says
// which nodes take it.
//
// # Load
//
// A node gossips its CPU utilization and the working set of its grains, and knows each grain's part of both
// ([Shared].Usage). By the rules of [protocol.PlanMoves], it sheds single grains when it is overloaded, and whole
// tenants when it is unhealthy. A tenant returns when its home node has capacity, and a grain once it is passivated.
package cluster
