package search

import (
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// token is one piece of analysed text. text is lower-case NFKC, with its accents,
// and valid only until the next token is read.
type token struct {
	text       []byte
	start, end int  // byte range in the analysed text
	stem       bool // a plain word, to be stemmed
	counted    bool // counts towards the text's length; wholes beside their parts do not
	dense      bool // of a script without spaces, or a sign: nothing to stem or fold
	tail       bool // the last character of a dense run, which begins no bigram
	part       bool // of a compound, which has been emitted whole
	name       bool // stands for a word in capitals that is a stop word otherwise
}

const (
	maxTokenRunes = 64 // longer words are cut here
	maxParts      = 16 // of one compound
)

// tokenizer cuts text into tokens: words; compounds whole and in parts (see
// compound.go); bigrams for scripts without spaces; emoji one by one. The rules do
// not depend on the language. It keeps its buffers between calls.
type tokenizer struct {
	buf   []byte
	parts []part
	emit  func(token)
	only  *sieve // words that would not pass need not be emitted; nil: all are
}

type runeClass uint8

const (
	classBreak runeClass = iota
	classWord            // letters, marks
	classDigit
	classDense // scripts without spaces between words, flags
	classSign  // emoji
	classSkip  // invisible: soft hyphens, joiners, selectors of a look
)

var asciiClass = func() (t [utf8.RuneSelf]runeClass) {
	for c := range t {
		switch {
		case c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z':
			t[c] = classWord
		case c >= '0' && c <= '9':
			t[c] = classDigit
		}
	}
	return t
}()

// denseScripts are written without spaces between words.
var denseScripts = []*unicode.RangeTable{
	unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul,
	unicode.Thai, unicode.Lao, unicode.Khmer, unicode.Myanmar,
}

func classOf(r rune) runeClass {
	switch {
	case r < utf8.RuneSelf:
		return asciiClass[r]
	case invisible(r):
		return classSkip
	case r >= 0x0E00 && unicode.IsOneOf(denseScripts, r):
		return classDense
	case unicode.IsLetter(r) || unicode.IsMark(r):
		return classWord
	case unicode.IsNumber(r):
		return classDigit
	case r >= 0x1F1E6 && r <= 0x1F1FF:
		return classDense // two of these are a flag
	case r >= 0x2600 && r <= 0x27BF || r >= 0x2B00 && r <= 0x2BFF || r >= 0x1F000 && r <= 0x1FAFF:
		if unicode.Is(unicode.So, r) {
			return classSign
		}
	}
	return classBreak
}

// invisible tells the characters that are not seen inside a word.
func invisible(r rune) bool {
	switch {
	case r == 0xAD, r >= 0x200B && r <= 0x200D, r == 0x2060, r == 0xFEFF, r >= 0xFE00 && r <= 0xFE0F, r == 0x20E3:
		return true
	}
	return false
}

// run reads all of text.
func (t *tokenizer) run(text string) {
	for i := 0; i < len(text); {
		if letter := text[i] | 0x20; letter-'a' < 26 {
			if end := simpleWord(text, i); end > 0 {
				if t.only.mayBegin(letter, text[i+1]) && t.only.mayBe(text[i:]) {
					t.emitSpan(text, i, end, token{stem: true, counted: true})
				}
				i = end + 1 // and what ends it
				continue
			}
		}
		r, size := decode(text, i)
		switch classOf(r) {
		case classBreak, classSkip:
			i += size
		case classDense:
			i = t.dense(text, i)
		case classSign:
			t.emitSpan(text, i, i+size, token{counted: true, dense: true})
			i += size
		default:
			i = t.word(text, i)
		}
	}
}

func decode(text string, i int) (rune, int) {
	if c := text[i]; c < utf8.RuneSelf {
		return rune(c), 1
	}
	return utf8.DecodeRuneInString(text[i:])
}

// dense emits the overlapping bigrams of a run of dense script and its last
// character, and returns where the run ends. So each character begins a token.
func (t *tokenizer) dense(text string, start int) int {
	before, at := -1, start
	for at < len(text) {
		r, size := decode(text, at)
		class := classOf(r)
		if class == classSkip || class == classBreak && lineInside(text, at, r) {
			at += size
			continue
		}
		if class != classDense && !unicode.IsMark(r) {
			break
		}
		if before >= 0 {
			t.emitSpan(text, before, at+size, token{counted: true, dense: true})
		}
		before, at = at, at+size
	}
	alone := before == start
	t.emitSpan(text, before, at, token{counted: alone, dense: true, tail: !alone})
	return at
}

// lineInside tells whether the character at i ends a line inside a run of dense script.
func lineInside(text string, i int, r rune) bool {
	if r != '\n' || i+1 == len(text) {
		return false
	}
	next, _ := decode(text, i+1)
	return classOf(next) == classDense
}

// emitSpan normalises text[start:end] and hands it on.
func (t *tokenizer) emitSpan(text string, start, end int, tok token) {
	t.buf = normalize(t.buf[:0], text[start:end])
	if n := len(t.buf); n > 2 && t.buf[n-1] == 's' && t.buf[n-2] == '\'' {
		t.buf = t.buf[:n-2]
	}
	if len(t.buf) > 0 {
		tok.text, tok.start, tok.end = t.buf, start, end
		t.emit(tok)
	}
}

// normalize appends s in lower case and NFKC, with one kind of apostrophe and
// without what is invisible.
func normalize(dst []byte, s string) []byte {
	from := len(dst)
	for i := range len(s) {
		c := s[i]
		if c >= utf8.RuneSelf {
			return normalizeWide(dst[:from], s)
		}
		if c >= 'A' && c <= 'Z' {
			c += 'a' - 'A'
		}
		dst = append(dst, c)
	}
	return dst
}

func normalizeWide(dst []byte, s string) []byte {
	for _, r := range norm.NFKC.String(s) {
		switch {
		case r == '\n':
			continue
		case r < utf8.RuneSelf:
		case r == '’':
			r = '\''
		case invisible(r):
			continue
		}
		dst = utf8.AppendRune(dst, unicode.ToLower(r))
	}
	return dst
}
