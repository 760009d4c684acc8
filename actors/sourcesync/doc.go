// Package sourcesync syncs an external source into a knowledge base. A [Run] lists the source's items, fetches those
// that may have changed, and reports the ones that are gone. It reads a website by crawling it, and any other source
// through package connector.
//
// The event site.run_begun starts a run, which streams the listing, and fetches the items whose fingerprint differs
// from their document's. Each change is atomic: it has the access rule, the name or content, and document.synced
// with the new fingerprint. Concurrent changes share a commit. For a sample of the items, readerCheck first asks
// the source about their readers. An account with a hidden address is a group, which a link fills (accounts.go in
// package tenant).
//
// A part of the source that cannot be listed is a gap ([connector.Gaps]). The knowledge base commits the deletions
// outside the gaps, and then site.run_ended with the cursor. A run whose deletions make room under a quota starts
// again (sites_quota.go in package kbgrain).
//
// Authority: none. A run works off the mailbox, on a snapshot of the documents. It changes the knowledge
// base only through idempotent calls, and the knowledge base decides what to do with its [Result].
//
// Invariants:
//   - An item counts as gone only if the source responded throughout, and its part of the source was listed completely.
//     A part that fails holds up no other.
//   - A run reports as gone only documents that its connector added.
//   - A cursor advances only with the result of a run that stored every change before it. An interrupted run starts
//     again, and fingerprints keep it from fetching anything twice.
//   - A document is added together with its access rule, after the groups that the rule names. A permission change
//     is stored even if the item's content cannot be fetched. What cannot be read or stored admits nobody.
//   - A document that the source refuses to one of its readers is hidden until the source agrees with its rule.
//   - A login page, or one text served for several different pages, never replaces a document.
//   - Without force, a run does not delete most documents, and a crawl does not blank or shrink most of them.
//   - A started run is registered in [ingest.Runs], so that an erasure waits for it.
//
// Tests that run this package on a node are in the parent directory: actors/sourcesync_*_test.go.
package sourcesync
