// Package qdrant keeps the vectors of knowledge bases in a Qdrant server, the adapter of
// [storeapi.VectorStore].
//
// Authority: none. The journal says which attempt of a document counts, and the chunk store
// has all vectors; what is here can be made again from them.
//
// There is a collection for each model, and one more for each further space that it embeds
// in, because graphs and quantisation are made for vectors of one kind:
//
//	PREFIX_MODEL_HASH_DIMS_SPACE     granary_use-multilingual-3-1_5f3a9c21_512_0
//
// A point is a chunk, with a vector for each of its windows; the best one counts. Its id is
// made of tenant, incarnation of the knowledge base, attempt and ordinal, so that writing it
// twice leaves one. Its payload are ids, and nothing that documents say:
//
//	tenant    of whom it is; Qdrant keeps those of one tenant together
//	kb        incarnation of the knowledge base
//	document  id
//	attempt   that made it, of one version of the document
//	chunk     ordinal
//
// Invariants:
//
//   - Every request but those for the whole of a tenant names tenant and incarnation (INV13).
//   - A write returns when what it wrote is found and synced to Qdrant's log.
//   - There is no graph over a whole collection, only one within each knowledge base that is
//     large enough to need it, so others do not make its searches slower or less exact.
package qdrant
