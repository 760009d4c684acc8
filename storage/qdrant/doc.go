// Package qdrant implements [storeapi.VectorStore] with a Qdrant server.
//
// Authority: none. The journal decides which attempt of a document is current, and the chunk store has all
// vectors, so everything in Qdrant can be rebuilt.
//
// Each embedding space of each model has its own collection, because an HNSW graph and quantization work only
// for vectors of one kind:
//
//	PREFIX_MODEL_HASH_DIMS_SPACE     granary_use-multilingual-3-1_5f3a9c21_512_0
//
// A point is a chunk, with one vector for each of its windows. The best window determines the score. The point's
// id is derived from tenant, knowledge base incarnation, attempt and ordinal, so writes are idempotent. The
// payload has only ids, and no document content:
//
//	tenant    tenant id; Qdrant stores a tenant's points together
//	kb        incarnation of the knowledge base
//	document  document id
//	attempt   the processing attempt that wrote the point, for one version of the document
//	chunk     ordinal of the chunk
//
// Invariants:
//
//   - Every request filters by tenant. All but the erasure of a tenant and the checks of shards also filter by
//     incarnation (INV13).
//   - A collection has a random ID, so that a knowledge base can tell it from one that replaces it, see identity.go.
//   - An erasure succeeds only if all replicas have applied it, see erasure.go.
//   - A write returns once it is searchable and synced to Qdrant's write-ahead log.
//   - A search is exact wherever deletions or filters are likely to make the HNSW graph unreachable, see graph.go.
package qdrant
