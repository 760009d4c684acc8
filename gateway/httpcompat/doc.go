// Package httpcompat takes requests as people and simple programs send them, who have no library for
// the API's protocols: curl that names no content type, a form with files, streams without
// frames, an address with a typing error.
//
// Authority: how a request is meant that no protocol of the API takes as it is; and, where that
// cannot be told, what its sender should do instead.
//
// Invariants:
//
//   - What a protocol of the API takes passes as it came.
//   - It decides nothing about callers: what it makes of a request goes through the API. Its own
//     answers have nothing in them but what everybody may read at /docs.
//   - No answer is empty, and errors have the form that all have.
package httpcompat
