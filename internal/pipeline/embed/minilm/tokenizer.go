package minilm

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// Special tokens: the unknown word, and the start and end of a text.
const (
	UnknownToken = 100
	BeginToken   = 101
	EndToken     = 102
)

const (
	maxWord            = 100  // characters; longer words are unknown
	continuationPrefix = "##" // prefix of pieces that continue a word
)

// Tokenizer splits text into the pieces of a WordPiece vocabulary, without regard to case
// and accents. It is immutable and safe for concurrent use.
type Tokenizer struct {
	pieces  map[string]int32
	longest int // bytes of the longest piece
}

func newTokenizer(vocabulary string) *Tokenizer {
	lines := strings.Split(strings.TrimSuffix(vocabulary, "\n"), "\n")
	t := &Tokenizer{pieces: make(map[string]int32, len(lines))}
	for token, piece := range lines {
		t.pieces[piece] = int32(token)
		t.longest = max(t.longest, len(piece))
	}
	return t
}

// Encode tokenizes text up to limit tokens, including both special tokens. It reads no more text
// than necessary.
func (t *Tokenizer) Encode(text string, limit int) []int32 {
	tokens := []int32{BeginToken}
	var word []byte
	finish := func() {
		if len(word) > 0 {
			tokens = t.appendWord(tokens, word)
			word = word[:0]
		}
	}
	var parts norm.Iter
	parts.InitString(norm.NFD, text)
	for !parts.Done() && len(tokens) < limit {
		for part := parts.Next(); len(part) > 0; {
			r, size := utf8.DecodeRune(part)
			part = part[size:]
			switch {
			case unicode.IsSpace(r):
				finish()
			case r == 0 || r == utf8.RuneError || unicode.In(r, unicode.C, unicode.Mn):
				// neither separates words nor belongs to them
			case standsAlone(r):
				finish()
				word = utf8.AppendRune(word, unicode.ToLower(r))
				finish()
			default:
				word = utf8.AppendRune(word, unicode.ToLower(r))
			}
		}
	}
	finish()
	return append(tokens[:min(len(tokens), limit-1)], EndToken)
}

// appendWord splits a word into the longest pieces, from its beginning.
func (t *Tokenizer) appendWord(tokens []int32, word []byte) []int32 {
	if utf8.RuneCount(word) > maxWord {
		return append(tokens, UnknownToken)
	}
	before := len(tokens)
	key := make([]byte, 0, 64)
	for rest := word; len(rest) > 0; {
		key = key[:0]
		if len(rest) < len(word) {
			key = append(key, continuationPrefix...)
		}
		prefix := len(key)
		key = append(key, rest[:min(len(rest), t.longest)]...)
		token, ok := t.pieces[string(key)]
		for !ok && len(key) > prefix+1 {
			key = key[:len(key)-1]
			token, ok = t.pieces[string(key)]
		}
		if !ok {
			return append(tokens[:before], UnknownToken)
		}
		tokens = append(tokens, token)
		rest = rest[len(key)-prefix:]
	}
	return tokens
}

// standsAlone reports whether a character is a word of its own: punctuation, ASCII symbols,
// and Chinese characters.
func standsAlone(r rune) bool {
	if r < utf8.RuneSelf {
		return r > ' ' && (r < '0' || r > '9') && (r|0x20 < 'a' || r|0x20 > 'z')
	}
	return unicode.IsPunct(r) || unicode.Is(chinese, r)
}

// chinese is what the model was trained with: neither kana nor hangul.
var chinese = &unicode.RangeTable{
	R16: []unicode.Range16{{Lo: 0x3400, Hi: 0x4DBF, Stride: 1}, {Lo: 0x4E00, Hi: 0x9FFF, Stride: 1}, {Lo: 0xF900, Hi: 0xFAFF, Stride: 1}},
	R32: []unicode.Range32{{Lo: 0x20000, Hi: 0x2A6DF, Stride: 1}, {Lo: 0x2A700, Hi: 0x2B73F, Stride: 1},
		{Lo: 0x2B740, Hi: 0x2B81F, Stride: 1}, {Lo: 0x2B820, Hi: 0x2CEAF, Stride: 1}, {Lo: 0x2F800, Hi: 0x2FA1F, Stride: 1}},
}
