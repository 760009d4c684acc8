// Package drafts lets users try sources before they become documents. A [Manager] keeps the drafts
// of one knowledge base. A [Reader] parses their sources for previews and estimates.
//
// Authority: the knowledge base's activation owns the manager, and calls it off the mailbox. Drafts
// are not in the journal. They are kept in the TTL store, expire, and may be lost. Only the knowledge
// base can commit a draft, which turns its sources into documents.
//
// Invariants:
//   - A change to a draft is stored before it is acknowledged. Parse results are saved lazily,
//     because they can be recomputed.
//   - A draft is registered with its tenant before it is stored, so that quotas and erasure see it.
//   - Reading a source takes a permit and a slot of the tenant, as processing a document does.
//
// Tests that run this package on a node are in the parent directory: actors/drafts*_test.go.
package drafts
