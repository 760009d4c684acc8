// Package rewind finds out what a database has lost when it went back in time, and repairs the losses that
// affect security.
//
// A [Ledger] remembers a node's recent writes. It is best effort: it is bounded and kept only in memory. After a
// failover, a [Recovery] compares it with the new database. It re-applies lost revocations and suspensions,
// ships lost audit records again, and lists lost revisions in a [Report].
//
// A [Heartbeat] dates the ledger's entries, and a [Runner] retries the recoveries of a node that has rejoined.
// A [Pause] keeps a restored copy of the database from acting on the outside world. [Home] has the evidence
// that tells a copy from the original.
//
// Invariant: a recovery never grants access, and never deletes a tenant's data.
package rewind
