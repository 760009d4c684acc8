// Package kbindex keeps the search index of one knowledge base in sync with its journal.
//
// Authority: none. The index is a cache of the chunk store. It is loaded from its snapshot, completed from
// the chunk rows, and then updated by committed events only. It may be dropped at any time.
//
// A [Manager] holds up to four kinds of index:
//
//	serving   answers searches of the present                                  serving.go
//	shadow    of a generation that is about to serve                           shadow.go
//	standby   served before, and is kept for a quick rollback                  shadow.go
//	overlays  of past revisions and other generations, while they are searched overlay.go
//
// A [Preload] is an index that is loaded before this node owns the knowledge base. It then becomes the serving one.
// Until then, its [Replica] can follow the journal and answer searches.
//
// A large index is stored in shards (shards.go). Its load reads only their roots, and searches read the blocks that they
// need (shards_blocks.go).
//
// Each load first reserves its memory (admission.go), which may evict the indexes of others (eviction.go).
//
// The stored index stays usable. An erasure rewrites it (erase.go), and a wake-up row lasts from many changes until
// their checkpoint (checkpoint.go). No vector exists only in the index (rescoring_rows.go).
//
// All methods of a Manager run on the grain's mailbox. Loads, saves, erasures, renewals and the rescoring backfill run on
// goroutines of their own and report back with a [Message] or through [Host.Post]. A result that arrives
// after its index was dropped is discarded.
//
// Invariants (ids as in ARCHITECTURE.md): INV8 a search shows only committed attempts of live versions.
// A snapshot or shard (shards.go) is written under the activation's fence, and never contains terms of erased documents.
//
// Tests that run this package on a node are in the parent directory: actors/kbindex*_test.go.
package kbindex
