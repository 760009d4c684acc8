// Package minilm runs all-MiniLM-L6-v2 in Go: English text in, 384 numbers of unit length
// out. It tells passages apart that a smaller model finds alike, technical ones above all,
// and costs five times as much.
//
// # Computation
//
//	text   → words in lower case without accents → the longest pieces of a vocabulary of 30,522
//	tokens → embeddings of token and place, norm                               (width 384)
//	       → 6 layers: attention with 12 heads, norm, feed-forward (1,536), norm
//	       → mean over the tokens → unit length
//
// # Memory
//
// weights.bin (see NOTICE; tools/weights makes it) is part of the program's data and is
// used where it lies. The operating system loads the pages that are read, shares them
// between processes, and can drop them again. A [Tokenizer] takes 3 MB, a [Model] 11 MB for
// its matrices in the order of the kernel, and a [Workspace] 9 KB for each token.
//
// The weights have 8 bits for each number: the cosine of the vectors to those of the
// published model is above .999. The kernel rounds what they are multiplied with, which costs
// about as much again.
//
// # Invariants
//
// Tokenizer and Model are immutable and safe for concurrent use; a Workspace belongs to
// one call at a time. The vector of a text does not depend, beyond rounding, on what else
// is in its batch.
package minilm
