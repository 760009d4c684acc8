// Package gossip discovers nodes, their addresses and their load, and detects failures. It wraps memberlist.
//
// # Authority
//
// None. Gossip is a hint: it makes a node check sooner, and it carries load and addresses. The view and the leases in
// the store decide membership and ownership (package protocol). A member reported dead may be alive behind a network
// partition, and one reported alive may just have died.
//
// # States of a member
//
//	               no answer                 not refuted
//	Alive ───────────────────▶ Suspect ───────────────────────▶ Dead
//	  │  ◀─────────────────────────┘ an answer, an update         │
//	  │  ◀────────────────────────────────────────────────────────┘ a network that healed
//	  └── graceful leave ─▶ Left
//
// A member is one incarnation of a node, with the id "name#boot". A node that restarts after a crash is a new member,
// and its previous incarnation becomes Dead immediately if the new one listens at the same address. Suspect is local to
// this node (its stream to the member failed); the other states are cluster-wide.
//
// # Failure detection times
//
// The table shows the time from kill -9 of a member's process until one other member suspects it, and until all others
// report it dead. It has the median, 95th percentile and maximum of 30 kills in milliseconds, over loopback on two busy
// cores (load average 8):
//
//	            nodes   suspected           dead everywhere
//	Probe 100 ms  3     168  268   368       529   668   907
//	              5     331  533   634       606   684   733
//	Probe 200 ms  3     365  790   792      1065  1291  1389   (the default)
//	              5     651 1203  1263      1203  1462  2553
//	Probe 500 ms  3     996 1538  2075      2549  3247  3644
//	              5    1446 2462  3669      2909  3459  3669
//
// In two minutes with four times as much work as the machine can do (load
// average 28), five members in five processes were never reported dead, and one
// was suspected once. Both by
// go test -run XXX -bench . -benchtime 30x ./cluster/gossip.
//
// The times grow with the logarithm of the number of nodes above ten. A Leave is seen immediately.
//
// # Invariants
//
//   - An id that was reported Left or Dead is never reported with another incarnation's state, metadata or address.
//   - With keys, a peer that has none of them is ignored. The first key encrypts, all decrypt. To rotate, add the new
//     key everywhere as the second, then make it the first everywhere, then drop the old one.
//   - Without keys, gossip is unauthenticated, and suits only loopback and trusted networks. Foreign ids and metadata
//     are rejected.
//   - Partitioned groups merge as long as one knows a seed, or a former member, of another. Every Config.Retry, each
//     node tries the seeds that it does not see, and one dead member.
//   - After Stop no goroutine of this package or of memberlist is left, and the port is free.
package gossip
