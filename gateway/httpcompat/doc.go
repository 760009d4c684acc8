// Package httpcompat serves plain HTTP clients that have no library for the API's protocols: curl without a content
// type, multipart forms, unframed streams, and mistyped paths.
//
// Authority: how to interpret a request that none of the API's protocols accepts, and what to suggest if it is
// ambiguous.
//
// Invariants:
//
//   - A request that one of the API's protocols accepts passes unchanged.
//   - It makes no access decisions: converted requests go through the API. Its own responses contain only what is
//     public at /docs.
//   - No response is empty, and errors have the API's format.
package httpcompat
