// Package openai serves OpenAI's Files, Uploads and Vector Stores APIs below /v1, so that their clients work with
// Granary's base URL. A vector store is a knowledge base, and a file in it is a document.
//
// Authority: none. It translates the API's decisions into OpenAI's terms.
//
// Invariants:
//
//   - It keeps no state. Whatever an id needs is encoded in the id.
//   - Nothing is revealed, not even that a request is malformed, before the API has accepted the caller's credential.
package openai
