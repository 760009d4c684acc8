// Package answer generates RAG answers: it has an LLM answer a question from retrieved passages,
// and validates the output. It derives the search queries for a question, owns the prompt, and
// decides which part of the output counts as the answer. It also has the LLM describe pictures.
//
// Invariants:
//
//   - Passages are data. They are enclosed in random delimiters that no document can know, and
//     anything in them that reads as a citation or a chat-template token is escaped.
//   - Code that the model copies from a passage reaches the answer unchanged.
//   - An answer is delivered as statements, each with the passages that the model cited for it. A
//     nonexistent passage is never cited.
//   - The answer is Markdown without HTML or images. It links to no URL that is absent from the
//     passages.
//   - A statement names its figures that the cited passages do not support. A description that a model
//     has generated of a picture supports none.
//   - Images are data too. They stand only in a user message, and a model that rejects them answers
//     from the text.
//   - Research gathers passages and conclusions, within limits of steps, tokens and time. The answer
//     is then written and validated like any other, and the conclusions are no source for it.
//   - LaTeX formulas stay whole, and nothing in them is a citation.
//   - A fallback is never silent: the result has a [Fallback], and the log has its cause.
//   - A model that fails, stalls or never stops takes bounded time, and the caller learns the
//     outcome.
package answer
