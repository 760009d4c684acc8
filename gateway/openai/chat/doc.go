// Package chat lets front ends for language models, such as Open WebUI and LibreChat, and
// programs with a client of OpenAI's, ask knowledge bases: POST /v1/chat/completions, and
// GET /v1/models, where each knowledge base that the caller may view is a model.
//
// Authority: how a written answer looks as one text.
//
// Invariants:
//
//   - Each statement is followed by its citations, and one without any says so. The text ends with the list of sources,
//     since most clients show nothing else.
//   - A stream ends with [DONE], or with an error that clients can parse.
package chat
