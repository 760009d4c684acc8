package analysis

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// Token is one piece of analysed text. text is lower-case NFKC, with its accents,
// and valid only until the next token is read.
type Token struct {
	Text       []byte
	Start, End int  // byte range in the analysed text
	Stem       bool // a plain word, to be stemmed
	Counted    bool // counts towards the text's length; joined parts of a compound do not
	Dense      bool // in a script without spaces, or a symbol: not stemmed or folded
	tail       bool // the last character of a dense run, which begins no bigram
	part       bool // a part of a compound that was also emitted whole
	Name       bool // an upper-case word that would otherwise be a stop word
	Acronym    bool // written like SLA or SLAs
	MixedCase  bool // a whole word of letters that its capitals divide into parts, like SharePoint
	derived    Derivation
}

// Derivation tells how a token that is not in the text was derived from it, see numbers.go.
type Derivation uint8

// The derivations.
const (
	DerivedPiece      Derivation = iota + 1 // the number or the word of 16GB or Windows11
	DerivedPrefix                           // the letters of QX7130, which a query omits because other codes share them
	DerivedJoined                           // 16 GB as 16gb
	DerivedPart                             // a part of a closed compound in a query
	DerivedCorrection                       // the correction of a query word that no document has, but that may be right
	DerivedVariant                          // another spelling of query words: the usual one of a rare word, or two words as one
)

const (
	maxTokenRunes = 64 // longer words are cut here
	maxParts      = 16 // of one compound
)

// Tokenizer splits text into tokens: words, compounds and their parts (see compound.go), bigrams
// for scripts without spaces, and single emoji. The rules do not depend on the language. It reuses
// its buffers between calls.
type Tokenizer struct {
	buf    []byte
	parts  []part
	Emit   func(Token)
	piece  *Tokenizer    // for the pieces of a word, see numbers.go
	Filter *PrefixFilter // words that it rejects may be skipped; nil: emit all
}

type runeClass uint8

const (
	classBreak runeClass = iota
	classWord            // letters, marks
	classDigit
	classDense  // scripts without spaces between words, flags
	classSymbol // emoji
	classSkip   // invisible: soft hyphens, joiners, variation selectors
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
	case IsInvisible(r):
		return classSkip
	case r >= 0x0E00 && unicode.IsOneOf(denseScripts, r) && !unicode.IsDigit(r):
		return classDense
	case unicode.IsLetter(r) || unicode.IsMark(r):
		return classWord
	case unicode.IsNumber(r):
		return classDigit
	case r >= 0x1F1E6 && r <= 0x1F1FF:
		return classDense // two of these are a flag
	case r >= 0x2600 && r <= 0x27BF || r >= 0x2B00 && r <= 0x2BFF || r >= 0x1F000 && r <= 0x1FAFF:
		if unicode.Is(unicode.So, r) {
			return classSymbol
		}
	}
	return classBreak
}

// IsInvisible reports whether r is invisible inside a word.
func IsInvisible(r rune) bool {
	switch {
	case r == 0xAD, r >= 0x200B && r <= 0x200D, r == 0x2060, r == 0xFEFF, r >= 0xFE00 && r <= 0xFE0F, r == 0x20E3:
		return true
	}
	return false
}

// Run passes each token of text to Emit.
func (t *Tokenizer) Run(text string) {
	for i, until := 0, 0; i < len(text); {
		if i >= until {
			i, until = t.Filter.skip(text, i)
			continue
		}
		if (text[i]|0x20)-'a' < 26 {
			if end := simpleWordEnd(text, i); end > 0 {
				t.emitSpan(text, i, end, Token{Stem: true, Counted: true})
				i = end + 1 // also skip the delimiter
				continue
			}
		}
		r, size := decode(text, i)
		switch classOf(r) {
		case classBreak, classSkip:
			i += size
		case classDense:
			i = t.scanDense(text, i)
		case classSymbol:
			t.emitSpan(text, i, i+size, Token{Counted: true, Dense: true})
			i += size
		default:
			i = t.scanWord(text, i)
		}
	}
}

func decode(text string, i int) (rune, int) {
	if c := text[i]; c < utf8.RuneSelf {
		return rune(c), 1
	}
	return utf8.DecodeRuneInString(text[i:])
}

// scanDense emits the overlapping bigrams of a run of dense script and its last
// character, and returns where the run ends. So each character begins a token.
func (t *Tokenizer) scanDense(text string, start int) int {
	before, at := -1, start
	for at < len(text) {
		r, size := decode(text, at)
		class := classOf(r)
		if class == classSkip || class == classBreak && isBreakInDenseRun(text, at, r) {
			at += size
			continue
		}
		if class != classDense && !unicode.IsMark(r) {
			break
		}
		if rest := text[at+size:]; strings.HasPrefix(rest, "ﾞ") || strings.HasPrefix(rest, "ﾟ") {
			size += len("ﾞ") // half-width ｶﾞ is one character, ガ
		}
		if before >= 0 {
			t.emitSpan(text, before, at+size, Token{Counted: true, Dense: true})
		}
		before, at = at, at+size
	}
	alone := before == start
	t.emitSpan(text, before, at, Token{Counted: alone, Dense: true, tail: !alone})
	return at
}

// isBreakInDenseRun reports whether the character at i is a line break inside a run of dense script.
func isBreakInDenseRun(text string, i int, r rune) bool {
	if r != '\n' || i+1 == len(text) {
		return false
	}
	next, _ := decode(text, i+1)
	return classOf(next) == classDense
}

// emitSpan normalises text[start:end] and emits it.
func (t *Tokenizer) emitSpan(text string, start, end int, tok Token) {
	t.buf = Normalize(t.buf[:0], text[start:end])
	if n := len(t.buf); n > 2 && t.buf[n-1] == 's' && t.buf[n-2] == '\'' {
		t.buf = t.buf[:n-2]
	}
	if len(t.buf) > 0 {
		tok.Text, tok.Start, tok.End = t.buf, start, end
		t.Emit(tok)
	}
}

// Normalize appends s in lower case and NFKC, with one kind of apostrophe and without invisible characters.
func Normalize(dst []byte, s string) []byte {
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
		case IsInvisible(r):
			continue
		}
		dst = utf8.AppendRune(dst, unicode.ToLower(r))
	}
	return dst
}

// Range is a range of bytes in a text.
type Range struct{ Start, End int }
