// Package embed turns text into vectors. [Builtin] runs a model in-process and [Remote] calls an
// embedding service. Both have the same methods, so a consumer can declare the interface that it
// needs.
//
// # Spaces
//
// The built-in model supports 16 languages; the legacy model of the first release supports only
// English. A passage in another language is embedded as hashed character n-grams, a separate
// vector space ([pipeline.SpaceNGrams]). A query in a supported or unknown language is embedded in
// both spaces. A remote model is assumed to support all languages and uses only
// [pipeline.SpaceModel].
//
// # Windows
//
// The model loses detail in long texts, so a passage is split into overlapping windows of
// [WindowTokens] tokens, each with its own vector. A passage scores as its best window.
//
// # Invariants
//
// Every vector has finite components and unit length. Results are in input order. A passage
// has at least one vector unless it is blank or the service rejects it. On error the result is a
// valid prefix, which need not be requested again. All methods are safe for concurrent use.
package embed
