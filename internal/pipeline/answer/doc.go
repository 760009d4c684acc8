// Package answer has a language model answer questions from passages of documents, and
// checks what it writes.
//
// Authority: what the model is told, and what of its text is an answer.
//
// Invariants:
//
//   - Passages are data. They stand between marks that no document can know, and nothing in
//     them has the form of a mark, of a citation or of a token by which models tell who speaks.
//   - An answer is told in statements, each with the passages that the model named for it. A
//     passage that there is not is never named.
//   - The text of an answer is Markdown without HTML and pictures. It leads to no address that
//     stands in no passage.
//   - A model that fails, falls silent or goes on without end costs a bounded time, and whoever
//     asked hears what became of it.
package answer
