// Package sitesync syncs a website into a knowledge base. A [Run] lists the website's pages, fetches
// those that may have changed, and reports the ones that are gone.
//
// Authority: none. A run works off the mailbox, on a snapshot of the documents. It changes the knowledge
// base only through idempotent calls, and the knowledge base decides what to do with its [Result].
//
// Invariants:
//   - A page that is no longer listed counts as gone only if the listing is complete and the website
//     responded throughout.
//   - A login page, or one text served for several different pages, never replaces a document.
//   - Without force, a run blanks no document, and does not delete or shrink most of them.
//   - A run reports as gone only documents that its website added.
//   - A started run is registered in [ingest.Runs], so that an erasure waits for it.
package sitesync
