// Package search is the index of one knowledge base, owned by its grain. It provides
// BM25 keyword search, vector search over int8 vectors and 1-bit codes, filters, fusion and query
// plans.
//
// Its packages analysis, filter and highlight hold what needs no index: text analysis, the filter
// language, and snippets.
//
// The journal and the store are the source of truth. The index is built from their chunks or
// loaded from a snapshot, and carries the revision that its owner gave it. It stores no text: a
// hit is a reference (document, version, attempt, ordinal) for which the owner reads the text. A
// removed or replaced document is called dead until a merge drops it.
//
//	BuildSegment ──► Segment (immutable) ──► Index.Apply(Batch) ──► View (immutable)
//	 any goroutine      WithVectors               owner               any goroutine
//	                                                │                      │
//	                                       merges in background       View.Search
//
// A search passes through stages (search.go). Each is a type with its own state, which reads the results of the
// earlier ones:
//
//	files         type            produces
//	scope*        scope           the chunks that the search may return, and the words that they have
//	spelling*     speller         corrections, before the query is embedded
//	expand*       expander        terms with their alternatives
//	match*        wordMatcher     sets of documents, for totals and counts
//	              keywordSearch   BM25 scores
//	              vectorSearch    cosines
//	              exactMatcher    the chunks with an id, a title or a table row
//	candidates*   collector       candidates with both scores
//	rank*         ranker          ordered hits
//
// Popularity and groups belong to the scope, because they affect both the candidates and their order.
//
// Storage (segment, build, merge, snapshot, load, shard*, inplace*) knows none of these types. A segment is either in
// memory, or a stored shard that is read in place through the package blocks; see inplace.go.
//
// Invariants:
//
//   - A document id is live in at most one version and attempt of a View. Apply applies a Batch
//     atomically.
//   - A View is immutable, except for document descriptions ([Index.Describe]). A search is not
//     blocked by Apply or by a merge, and sees one Revision throughout.
//   - The cost of Apply depends on the number of segments and the size of the change, not on the
//     size of the index.
//   - Vectors are compared only within one space and one number of dimensions.
//   - Every candidate of a search has both its exact scores before fusion.
//   - An index counts against its [Memory] until Close. Vectors spilled to disk are encrypted, and
//     give the same results as in memory or fail with [ErrUnreadable].
//   - A segment that is read in place gives the same keyword results as in memory, or its [BlockReader] has an error.
//   - No goroutine runs while there is nothing to merge, and none after Close.
//   - For any input, Load returns an index or a typed error and never panics, unless the caller
//     vouches for the input ([Options.Authentic]).
package search
