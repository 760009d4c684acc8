// Package usemulti runs the Universal Sentence Encoder Multilingual v3 in Go: text in
// any of 16 languages in, 512 numbers of unit length out. The same meaning lies near in
// all of them: Arabic, Chinese, Dutch, English, French, German, Italian, Japanese, Korean,
// Polish, Portuguese, Russian, Spanish, Thai and Turkish, and Chinese in traditional
// characters.
//
// # Computation
//
//	text   → rules of normalisation, ▁ for spaces → unigram Viterbi over 128,000 pieces
//	tokens → embeddings                                                    (width 512)
//	       → for n = 2, 3, 5: projection, norm, two layers that see n tokens  (width 256)
//	       → all of these side by side, norm                               (width 1,280)
//	       → sum over the tokens ÷ √count → dense → 4 layers → tanh → unit length
//
// There is no attention: what a token adds depends on four neighbours on either side.
// So the windows of a passage, which overlap, are sums over one pass ([Text]).
//
// # Memory
//
// weights.bin (see NOTICE; tools/weights makes it) is part of the program's data and is
// used where it lies. The operating system loads the pages that are read, shares them
// between processes, and can drop them again. A [Model] by itself takes 1.7 MB, and a
// [Workspace] 8 KB for each row.
//
// The embeddings of tokens have 4 bits for each number, which the vectors hardly notice:
// their cosine to those of the published 8-bit model is .995 on average.
//
// # Invariants
//
// Tokenizer and Model are immutable and safe for concurrent use; a Workspace belongs to
// one call at a time. The vector of a window does not depend, beyond rounding, on what
// else is in its batch.
package usemulti
