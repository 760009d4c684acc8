// Package embed turns text into vectors.
//
// Two implementations have the same methods, so that a consumer can declare the
// interface it needs: [Builtin] runs a model inside the process, [Remote] asks an
// embedding service.
//
// # Spaces
//
// The built-in model reads 16 languages, and the former one, of knowledge bases
// from the first release, English only. A passage in another language is
// embedded as hashed character n-grams, a vector space of its own
// ([pipeline.SpaceNGrams]); a query in a language that the model reads, or in an
// unknown one, is embedded in both spaces. A remote model is taken to read all
// languages and fills [pipeline.SpaceModel] alone.
//
// # Windows
//
// The model blurs long texts, so a passage is cut into overlapping windows of
// [WindowTokens] tokens, each with a vector; a passage scores as its best
// window.
//
// # Invariants
//
// Every vector has the length Dims(), is finite and has unit length. Results
// are in the order of the inputs. A passage has at least one vector unless it is
// blank, or refused by the service. With an error, the result is a prefix: what it
// holds is valid and need not be asked for again. All methods are safe for concurrent
// use.
package embed
