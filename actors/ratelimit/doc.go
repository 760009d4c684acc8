// Package ratelimit enforces a tenant's rate limits on one node: API calls per hour, vector
// operations per minute, and the calls per minute of single credentials.
//
// # Authority
//
// The tenant's grain owns the limits (tenant.Rate) and leases tokens to nodes in blocks. This package
// spends them, so a check costs a few atomic operations and no network hop. The limit is still
// exact: a token is granted once, from a durable reservation, and spent once.
//
//	Take ─┬─ local token ────────────────────────────▶ admitted
//	      └─ none ─▶ one lease request for all ─┬────▶ admitted, or limit reached
//	                                            └─ no answer ─▶ on credit, or UNAVAILABLE
//
// # Invariants
//
//   - A node spends no more tokens of a window than it leased. It gives tokens up locally
//     before it reports that to the tenant.
//   - Tokens expire with their window. The end is measured on this node's monotonic clock from
//     when the lease was requested, so clocks need not agree.
//   - The next block is prefetched when half of the current one is spent. Blocks grow with use,
//     and shrink to single tokens near the limit. Tokens unused for [idleReturn] are returned.
//   - End users are rejected once the tokens of the node and the tenant together are down to
//     [kb.AdminReserve]. The node knows the tenant's as of its last lease, so it can overshoot by
//     at most the block that it holds.
//   - Rejections are cached for [rejectionTTL]. A client that keeps calling at the limit costs
//     the tenant two messages per second and node.
//
// # When the tenant is unavailable
//
// If the tenant's node has died or the store is down, a bounded number of requests is admitted
// on credit: a fraction of the tokens that the tenant last had left. They are charged when the
// tenant is back, to the next window if the current one is full. There is no credit if no
// tokens were left, or if the tenant has never answered.
package ratelimit
