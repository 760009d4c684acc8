// Package tools has the read-only tools with which an LLM searches, reads, lists and counts documents.
// MCP offers them to outside assistants, and Ask to the server's own LLM.
//
// Authority: none. Each tool is a client of the public API, with its caller's credential.
//
// Invariants:
//
//   - No answer is longer than the tool says, whatever is asked, and each that was cut says
//     how to go on.
//   - An id names the version that was found. Who reads it later gets that, or the text of
//     today and a word about it.
//   - What a model can react to is an answer, never an error of the protocol.
package tools
