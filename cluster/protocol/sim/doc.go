// Package sim runs the ownership protocol through seeded fault schedules and checks its invariants at each step. It is
// a deterministic simulation for tests; the product does not import it.
//
// One schedule is one [Run]: a seed draws a small cluster (2 to 5 nodes and a spare, 1 to 3 knowledge bases), its
// clients, the behavior of its network and clocks, and its faults. Time is virtual. The nodes are [protocol.Node], and
// the store executes the statements of package protocol atomically. The rest is modelled here: the grains of package
// actors, the vector store, the network, and clients that retry.
//
// Faults: kill and restart; process pauses (SIGSTOP, suspend); links that drop, duplicate or delay messages, or fail in
// one direction; a store that is unavailable or slow for one node or all, and may execute a statement long after its
// caller timed out; clock drift. Normal operations are mixed in: join, drain, relocate, passivate. After the last fault
// everything heals, and each knowledge base must serve again. [Bench.RunRewind] adds a failover to a lagging standby,
// and [Bench.RunReplicated] adds replicas.
//
// Authority and invariants: the checker (check.go) keeps its own record of what
// was acquired, committed and answered, and never asks the protocol. It checks
// INV1–INV12, INV14 and INV18 of ARCHITECTURE.md (INV13 is not a matter of this protocol):
//
//	INV1  a commit comes from the last activation that was acquired
//	INV2  epochs rise by one
//	INV3  head = number of events, before and after each commit
//	INV4  what was acknowledged is in the journal at the end
//	INV5  a key is in the journal once and always answered with the same seq
//	INV6  reads and writes of a KB are linearizable
//	INV7  nothing is acknowledged that is not in the journal; nothing that was
//	      answered as failed ever comes to be
//	INV8  a search shows the points of the committed attempt only
//	INV9  a committed attempt has exactly its points, as long as it is live
//	INV10 unfinished work has a wake-up, and is done in the end
//	INV11 a version of the view has one content; the view keeps its own rules
//	INV12 a grain's state is the fold of the events up to its revision
//	INV14 each KB serves a write and a leased read within 10 s after the last fault
//	INV18 a read on a replica sees all that had been seen before it began
//
// [Rules] disables single rules, to show that the checker would notice.
//
// Each of these rules has a test in package protocol, because a schedule fails without it: rounds wait while a member's
// lease has expired; a later view does not restart the wait of one TTL; a view is reported as acted on only after its
// grains are handed off; two nodes do not relocate a tenant back and forth. In the grain, idempotency records must be
// read under a verified fence. Otherwise a fenced owner can acknowledge its successor's commit before the successor
// shows it to readers, about once in 250,000 schedules.
package sim
