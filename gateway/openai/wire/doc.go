// Package wire has what all routes below /v1 share: OpenAI's error format, and the encoding of request and response
// bodies.
//
// Authority: which errors a client should retry.
//
// Invariants:
//
//   - Every response is JSON. An error's code is the API's stable reason.
//   - A client is told to retry only when that can help. By default, both of OpenAI's clients would retry conflicts and
//     exceeded limits.
package wire
