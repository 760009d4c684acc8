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
// Tests that run this package on a node are in the parent directory: actors/kbgrain_*_test.go.
package kbgrain
