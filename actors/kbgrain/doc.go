// Package kbgrain is the grain (virtual actor) of a knowledge base. It routes calls, applies the rules of
// package kb, appends the decided events to its journal, and starts the work that committed events require.
//
// Authority: the grain is the only writer of its journal while it holds the fence (see package grain). It decides
// on a state that includes uncommitted events, so every reply waits for the commit of what it is based on.
// Searches are the exception: they read the index, which contains committed documents only.
//
// Where to start reading:
//
//	operations.go  every operation, with its handler and its policy
//	search.go      the steps of a search
//	write.go       the steps of a write
//	lifecycle.go   what follows a load, a commit, a wake-up and a drain
//	work.go        the parts, and how they are wired
//
// An idle grain consists of kbGrain and its state. Everything else is in kbWork, which is created on first use
// and dropped when the grain is trimmed. kbWork consists of parts. Only a part's own methods touch its fields.
// A part reads the shared base, calls its sibling parts, and reaches the grain through a small interface.
//
// All code runs on the mailbox unless its comment says otherwise. The mailbox never waits for I/O: tasks runs
// I/O on other goroutines, and discards results that arrive after their kbWork was dropped.
//
// Invariants (ids as in ARCHITECTURE.md): INV4 acknowledged ⇒ committed · INV6 histories are linearizable ·
// INV8 a search shows only committed attempts of live versions · INV9 a committed attempt keeps all its chunks ·
// INV10 pending work has a wake-up · INV12 state = fold(events).
//
// # Writes
//
// Between deciding and committing, the grain compares each access rule that the events replace with its successor.
// If that widens access, it warns or refuses (access_widening.go).
//
// The commit of an event that a webhook subscribes to also stores a marker. A wake-up row remains until the tenant
// has been notified (notifier.go). The tenant then delivers the events from this journal, as package webhook
// describes.
//
// # Replicas
//
// A replica checks a search in the same way as the owner, on its own copy of the state (replica_reads.go). The
// gateway's node chooses who answers, as package replication describes.
//
// # Adding documents
//
// admitAddition checks a request, and [kb.KB.Add] decides whether the document is new, a new version or a
// duplicate. The event that accepts the document claims its blob in the same transaction.
//
// In a bulk upsert, the gateway first sends hashes, then stores only the sources that the grain would accept, and
// calls again (records.go). Small uploads and the documents of an imported archive are accepted by the hundred
// (add_each.go). If the field settings or a record's metadata change, the grain gives the record a new version
// (fields.go).
//
// # Processing documents
//
// Runs, batches and reindexing are child actors under one supervisor (supervisor.go). The grain commits
// document.started before it starts a run, so that a document that crashes the process is counted. Documents that
// are not searchable yet go first. A transient failure is document.retried, and a permanent one is document.failed.
// The data of a replaced version is removed after the commit of its successor.
//
// A queue of small documents is processed in batches, with the same events for each document (runner_batches.go).
// Whatever fails in a batch gets a run of its own.
//
// # Reindexing
//
// The rebuilder builds a new generation while the current one serves, and commits document.built for each document.
// Small documents are built in batches (rebuilder_batches.go). Once the shadow index is ready, generation.promoted
// swaps the two generations in one commit.
//
// With a local model, ingestion embeds with the built-in one. The rebuilder then replaces those interim vectors,
// which also ends in document.built.
//
// # Tests
//
// Tests that run this package on a node are in the parent directory: actors/kbgrain_*_test.go.
package kbgrain
