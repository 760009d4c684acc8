// Package blocks reads immutable data from a store in small blocks, through one cache that all indexes of a node share.
//
//	Writer ──► store ──► Source ──► Reader ◄──► Cache
//	                                  │
//	                     Set ──► File ──► block
//
// A [File] is a sequence of blocks that is written once. The files of one shard form a [Set]. A request has its own
// [Reader], which collects the blocks that it will need and reads them in batches.
//
// The package knows nothing about the content of a block, and the store encrypts each.
//
// Invariants:
//
//   - A name is never used for other content, so a cached block is never outdated.
//   - A read that fails affects only its Reader, which reports it from then on. Nothing is cached of it.
//   - The cache holds no block of a closed Set.
package blocks
