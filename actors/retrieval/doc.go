// Package retrieval runs searches. [Parse] validates a request, [Searcher.NewQuery] binds it to the
// committed state of a knowledge base, and [Query.Run] performs it:
//
//	rate limit ─▶ result cache ─▶ shared ranking cache ─▶ search slot ─▶ embed the query
//	           ─▶ search the index ─▶ rerank ─▶ load and highlight texts ─▶ response
//
// In a cluster, the gateway's node embeds the query before it calls the owner (forward.go).
//
// A point-in-time search masks the documents that have changed since, and overlays a small index of their previous
// versions. Their vectors come from the chunk store, even if Qdrant holds the current ones.
//
// Authority: none. A search changes nothing but caches and counters. NewQuery runs on the knowledge
// base's mailbox. Run does not, and reads only the [Target] and the concurrency-safe [Index].
//
// Invariants (IDs as in ARCHITECTURE.md):
//   - A response contains only committed attempts of live documents (INV8). The index may lag, so
//     each hit is checked against [Index.Docs] before and after its text is read.
//   - If the embedder, the vector store or the reranker is unavailable, the search degrades instead
//     of failing, and the response says so. A degraded response is never cached.
//   - A cached result is never older than the state being searched.
//
// Tests that run this package on a node are in the parent directory: actors/retrieval_*_test.go.
package retrieval
