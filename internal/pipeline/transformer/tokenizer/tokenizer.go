// Package tokenizer turns text into token ids as the Hugging Face tokenizers library does with the
// same tokenizer.json. It implements the WordPiece, Unigram and BPE models, with the normalizers
// and pre-tokenizers that BERT, XLM-RoBERTa and ModernBERT use, and rejects everything else.
//
// [Compile] turns the vocabulary into flat tables, which [Load] uses in place. A vocabulary of
// 250,000 tokens therefore loads in milliseconds and takes no heap.
//
// A [Tokenizer] is immutable and safe for concurrent use.
package tokenizer

import (
	"errors"
	"slices"
	"strings"
)

// ErrUnsupported means that tokenizer.json uses a feature that is not implemented.
var ErrUnsupported = errors.New("unsupported")

// maxBytesPerToken bounds how much of a text is read for each token of the limit. Only a text that
// consists almost entirely of white space or control characters loses tokens by it.
const maxBytesPerToken = 128

// model splits a word into tokens.
type model interface {
	appendTokens(tokens []int32, word string) []int32
}

// Tokenizer encodes texts.
type Tokenizer struct {
	raw, normalized addedTokens // matched before and after normalization
	normalize       normalizer
	split           splitter
	model           model
	template        template
	size            int
}

// NewUncasedWordPiece returns the tokenizer of an uncased BERT model, given the lines of its
// vocab.txt. It does not recognize special tokens inside a text.
func NewUncasedWordPiece(pieces []string) *Tokenizer {
	v := newVocabulary(pieces)
	id := func(piece string) []int32 { return []int32{int32(slices.Index(pieces, piece))} }
	return &Tokenizer{
		normalize: bertNormalizer(true, true, true, true),
		split:     splitBert,
		model:     &wordPiece{vocabulary: v, unknown: id("[UNK]")[0], prefix: "##", maxWord: 100},
		template:  template{single: [2][]int32{id("[CLS]"), id("[SEP]")}},
		size:      len(pieces),
	}
}

// Size returns a number that is greater than every token id.
func (t *Tokenizer) Size() int { return t.size }

// Encode returns at most limit tokens of a text, including the special tokens around it.
func (t *Tokenizer) Encode(text string, limit int) []int32 {
	before, after := t.template.single[0], t.template.single[1]
	return slices.Concat(before, t.tokens(text, limit-len(before)-len(after)), after)
}

// EncodePair encodes two texts as one sequence of at most limit tokens, truncating the longer text
// first. Tokens from index second on have the token type 1.
func (t *Tokenizer) EncodePair(first, other string, limit int) (tokens []int32, second int) {
	pair := t.template.pair
	room := max(0, limit-len(pair[0])-len(pair[1])-len(pair[2]))
	a, b := t.tokens(first, room), t.tokens(other, room)
	short, long := &a, &b
	if len(a) > len(b) {
		short, long = long, short
	}
	if len(a)+len(b) > room {
		*short = (*short)[:min(len(*short), room/2)]
		*long = (*long)[:room-len(*short)]
	}
	tokens = slices.Concat(pair[0], a, pair[1], b, pair[2])
	if !t.template.typed {
		return tokens, len(tokens)
	}
	return tokens, len(pair[0]) + len(a) + t.template.untypedBetween
}

// tokens returns the first tokens of a text, without special tokens around them.
func (t *Tokenizer) tokens(text string, limit int) []int32 {
	if limit <= 0 {
		return nil
	}
	text = strings.ToValidUTF8(text[:min(len(text), limit*maxBytesPerToken)], "\uFFFD")
	var tokens []int32
	first := true
	added := func(id int32) bool {
		tokens, first = append(tokens, id), false
		return len(tokens) < limit
	}
	word := func(word string) bool {
		tokens, first = t.model.appendTokens(tokens, word), false
		return len(tokens) < limit
	}
	t.raw.split(text, added, func(part string) bool {
		return t.normalized.split(t.normalize(part), added, func(part string) bool {
			return t.split(part, first, word)
		})
	})
	return tokens[:min(len(tokens), limit)]
}
