// Package tenantgrain implements the grain of a tenant. operations.go lists the calls that it
// serves.
//
// # Authority
//
// The grain owns the tenant's state and tier, default settings, API keys, role bindings,
// workspaces, files, webhooks and list of knowledge bases. These are events in its journal.
// It also divides the tenant's quotas: storage among knowledge bases, and rate limit tokens and
// concurrency permits among nodes. Those grants change often, so they are counters, which are
// committed under the same fence.
//
// The ledgers, the rate limits, the file work and the purger are parts with their own state and methods. They
// share base with the grain.
//
// # Invariants
//
// In addition to those of package grain:
//
//   - A grant is durable before its holder learns of it, so the next owner cannot grant the
//     same quota again.
//   - A change of the settings is sent to the subscribed knowledge bases before its reply.
//   - File deletions, webhook deliveries and a purge keep a wake-up row until they are done. Each
//     of their steps may be repeated.
//   - A purge frees the tenant's name last, so a new tenant of that name sees no old data.
//
// Tests that run this package on a node are in the parent directory: actors/tenantgrain_*_test.go.
package tenantgrain
