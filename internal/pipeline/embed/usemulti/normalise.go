package usemulti

import (
	"bytes"
	"unicode/utf8"
)

// wordMark stands for a space, and in front of a text.
const wordMark = "\u2581"

// rules replace characters and sequences of them: compatibility forms, control
// characters, kinds of white space.
type rules struct {
	found        trie   // number: where the replacement begins
	replacements []byte // each ends with a zero byte
}

// next returns the replacement for the start of text and the number of bytes consumed. The longest
// rule wins.
func (r rules) next(text string) (becomes []byte, took int) {
	at, number := r.found.root(), int32(-1)
	for i := 0; i < len(text) && text[i] != 0; i++ {
		next, n := r.found.step(at, text[i])
		if next == noPosition {
			break
		}
		if at = next; n >= 0 {
			number, took = n, i+1
		}
	}
	if number < 0 || int(number) > len(r.replacements) {
		return nil, 0
	}
	becomes = r.replacements[number:]
	if end := bytes.IndexByte(becomes, 0); end >= 0 {
		becomes = becomes[:end]
	}
	return becomes, took
}

// normalise applies the rules, makes each run of spaces one word mark, drops those at
// the end and puts one in front.
func (r rules) normalise(text string) []byte {
	out := append(make([]byte, 0, len(text)+len(text)/8+len(wordMark)), wordMark...)
	spaced := true // the last character was a space
	for len(text) > 0 {
		becomes, took := r.next(text)
		switch {
		case took > 0:
		case text[0] < utf8.RuneSelf:
			becomes, took = nil, 1
			if text[0] != ' ' {
				out, spaced = append(out, text[0]), false
			} else if !spaced {
				out, spaced = append(out, wordMark...), true
			}
		default:
			var char rune
			char, took = utf8.DecodeRuneInString(text) // U+FFFD for an invalid byte
			out, spaced = utf8.AppendRune(out, char), false
		}
		for _, b := range becomes {
			if b != ' ' {
				out, spaced = append(out, b), false
			} else if !spaced {
				out, spaced = append(out, wordMark...), true
			}
		}
		text = text[took:]
	}
	for bytes.HasSuffix(out, []byte(wordMark)) {
		out = out[:len(out)-len(wordMark)]
	}
	return out
}
