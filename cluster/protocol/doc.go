// Package protocol holds the rules that every node must apply identically: identities, their partitions, the owner of a
// partition, membership, and who may acquire, write and read a grain.
//
// It is pure: no clock, network, store, goroutine or actor library. Equal input gives equal output on every node and in
// every build, so a simulation can replay it (package sim) and golden files can pin it.
//
// # Parts
//
//   - [Identity], [Table], [Fingerprint]: the partition table.
//   - [View] and its changes; [Placement], a pure function of it; [Tenures], since when a node has seen each grain
//     placed where it is.
//   - [Node], the membership state machine of one process: lease, join, drain, eviction, and rounds of partition moves.
//   - [Renew], [Look], [Swap], [Acquire], [Append], [Verify], [Release]: the store's statements, as functions on the
//     rows that they lock.
//   - [MayRead] and [Prove]: leased reads.
//   - [ChooseNode] and [PlanMoves]: which tenants leave an overloaded or unhealthy node.
//
// # Authority
//
// Gossip proposes, the store decides. Only the view in the store decides who may own an identity, and only its owner
// row who does. Gossip's hints ([Suspected], [Newer]) only make a node check sooner.
//
// # Hand-off from node A to node B
//
//	A holds ─▶ view names B ─▶ A stops intake, finishes, releases ─▶ B acquires
//	                └─▶ A is silent ────▶ dead, or one TTL has passed ─┘ (A is fenced)
//
// # Invariants
//
//   - Equal members (in any order) and equal [TableConfig] give an equal
//     [Table], and equal views equal placements (INV11).
//   - The identity hash and the ring keys never change within one algorithm
//     name; [Fingerprint] changes when either does, and nodes whose
//     fingerprints differ must not share a cluster.
//   - No partition is without an owner, and no member owns more than
//     ceil(floor(partitions/members) × load) of them: with the defaults at most
//     1.25 times the mean, up to 1,000 members.
//   - A view's version rises by one; left and dead are final for an incarnation; a round
//     moves at most a tenth of the partitions.
//   - Epochs rise by one with each acquisition, and only the last one writes
//     (INV1, INV2).
//   - While a node may answer a leased read of a grain, nobody else can have
//     acquired it (INV6).
package protocol
