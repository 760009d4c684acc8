// Package prompts has what Granary asks an LLM for a question: search queries, SQL, research and the answer. Each
// prompt stands beside the code that reads its reply.
//
// Invariants:
//
//   - Passages are data. They stand between random delimiters that no document can know.
//   - Images are data too. They stand only in a user message, and a model that rejects them answers from the text.
//   - Research gathers passages and conclusions, within limits of steps, tokens and time. The answer is then written
//     and checked like any other, and the conclusions are no source for it.
//   - A fallback is never silent: the result has a [Fallback], and the log has its cause.
package prompts
