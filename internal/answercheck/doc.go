// Package answercheck turns the output of an LLM into checked statements, and escapes the text that goes into a prompt.
// It does no I/O.
//
// Invariants:
//
//   - Anything in a passage that reads as a citation or a chat-template token is escaped.
//   - Code that the model copies from a passage reaches the answer unchanged.
//   - Each statement has the passages that the model cited for it. A nonexistent passage is never cited.
//   - The answer is Markdown without HTML or images. It links to no URL that is absent from the passages.
//   - A statement names its figures that the cited passages do not support. A description that a model has generated of
//     a picture supports none.
//   - LaTeX formulas stay whole, and nothing in them is a citation.
package answercheck
