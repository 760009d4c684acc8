// Package shard is the forward shard: the form in which format 4 stores a part of a large search index.
//
// A shard is a [Head] and some pages. The head has the sorted terms of the whole shard. A page has consecutive
// documents, whose chunks list their terms by number (a forward index). So a load inverts all pages into one segment
// without comparing terms, and an erasure rewrites one page and the head.
//
// Invariants:
//
//   - The count of a term is at least the number of chunks that list it.
//   - A term that no chunk lists has no text. It keeps its number.
//   - For any input, decoding returns [ErrCorrupt] or a result, and never panics. There is no checksum: the store
//     authenticates its values.
package shard
