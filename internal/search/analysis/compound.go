package analysis

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A compound consists of parts joined by punctuation or by a change of case: 2024-01-03, QX-7130,
// v1.2.3, docs/reference/api.md, snake_case, camelCase, informa-⏎tion. It is indexed by its parts,
// by each pair of adjacent parts, and whole. Separators between letters are dropped, so e-mail
// matches email and a word hyphenated at a line end is one word. Separators between digits are
// kept: as written in the whole compound, and normalised to "-" in pairs.

// part is a piece of a compound.
type part struct {
	start, end int
	digits     bool // has a digit
	filtered   bool // no token that begins with it passes the filter
}

// scanWord emits the word or compound at start and returns where it ends.
func (t *Tokenizer) scanWord(text string, start int) int {
	t.parts = t.parts[:0]
	end := t.readParts(text, start)
	for len(t.parts) < maxParts {
		next, joined := nextPart(text, end)
		if !joined {
			break
		}
		end = t.readParts(text, next)
	}
	if t.Filter != nil && IsASCII(text[start:end]) {
		for i, p := range t.parts {
			t.parts[i].filtered = !p.digits && !t.Filter.mayBegin(text[p.start:]) // v1.2 has the token 1.2
		}
	}
	if len(t.parts) == 1 {
		t.emitAcronym(text, start, end)
		t.emitPart(text, t.parts[0])
	} else {
		t.emitCompound(text)
	}
	if slices.ContainsFunc(t.parts, func(p part) bool { return p.digits }) {
		t.emitNumberForms(text, start, end)
	}
	return t.emitWithSigns(text, end)
}

// simpleWordEnd is the fast path for the most common words: ASCII lower-case letters, optionally
// after one capital, followed by an optional full stop or comma and white space. It returns the
// end of such a word, or 0. text[start] must be an ASCII letter.
func simpleWordEnd(text string, start int) int {
	end := skipLowercase(text, start+1)
	space := end
	if end < len(text) && (text[end] == '.' || text[end] == ',') {
		space++
	}
	if n := end - start; n < 2 || n > maxTokenRunes || space < len(text) && text[space] != ' ' && text[space] != '\n' {
		return 0
	}
	return end
}

// skipLowercase returns the end of the ASCII lower-case letters that begin at i. It tests eight
// bytes at a time, because the CPU cannot predict the length of a word.
func skipLowercase(text string, i int) int {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	for ; i+8 <= len(text); i += 8 {
		x := binary.LittleEndian.Uint64([]byte(text[i : i+8]))
		low := x &^ highs
		if others := (x | ^(low + (0x80-'a')*ones) | (low + (0x7f-'z')*ones)) & highs; others != 0 {
			return i + bits.TrailingZeros64(others)/8
		}
	}
	for i < len(text) && text[i]-'a' < 26 {
		i++
	}
	return i
}

// readParts appends the run of letters and digits at start to t.parts, split at camelCase
// boundaries, and returns where it ends.
func (t *Tokenizer) readParts(text string, start int) int {
	now := part{start: start}
	var last rune
	end := start
	for runes := 0; end < len(text) && runes < maxTokenRunes; runes++ {
		if n := skipLowercase(text[:min(len(text), end+maxTokenRunes-runes)], end) - end; n > 0 {
			last, end, runes = 'a', end+n, runes+n-1
			continue
		}
		r, size := decode(text, end)
		switch class := classOf(r); {
		case class == classSkip:
			end += size
			continue
		case class == classDigit:
			now.digits = true
		case class != classWord && (class != classBreak || !isContraction(text, end, size, r)):
			now.end = end
			t.parts = append(t.parts, now)
			return end
		case end > now.start && isCamelBoundary(text, end+size, last, r):
			now.end = end
			t.parts = append(t.parts, now)
			now = part{start: end}
		}
		last = r
		end += size
	}
	now.end = end
	t.parts = append(t.parts, now)
	return end
}

// isContraction reports whether r at i is the apostrophe of an English 't, 's, 'd or 'm.
func isContraction(text string, i, size int, r rune) bool {
	next := i + size
	if r != '\'' && r != '’' || next >= len(text) {
		return false
	}
	switch text[next] {
	case 't', 's', 'd', 'm':
		if next+1 == len(text) {
			return true
		}
		after, _ := decode(text, next+1)
		return classOf(after) == classBreak
	}
	return false
}

// isCamelBoundary reports whether r begins a new part of a camelCase word: fooBar, HTTPServer, but not APIs.
func isCamelBoundary(text string, next int, last, r rune) bool {
	if !unicode.IsUpper(r) {
		return false
	}
	if unicode.IsLower(last) {
		return true
	}
	if !unicode.IsUpper(last) || next >= len(text) {
		return false
	}
	follow, size := decode(text, next)
	if follow == 's' && next+size < len(text) {
		after, _ := decode(text, next+size)
		return classOf(after) == classWord
	}
	return unicode.IsLower(follow) && follow != 's'
}

// nextPart reports whether the character at i, after a letter or digit, joins two parts, and
// returns where the second part begins.
func nextPart(text string, i int) (next int, joined bool) {
	if i >= len(text) {
		return i, false
	}
	r, size := decode(text, i)
	next = i + size
	if next >= len(text) {
		return i, false
	}
	switch r {
	case '.', '/', '\\', '&', '@':
	case '_':
		for next < len(text)-1 && text[next] == '_' {
			next++
		}
	case '-', '\u2010', '\u2011':
		next = nextLine(text, next)
	case ':', ',', '\u2012', '\u2013':
		if !isDigit(text[i-1]) || !isDigit(text[next]) {
			return i, false
		}
	case '\'', '’': // O'Brien
		if follow, _ := decode(text, next); !unicode.IsUpper(follow) {
			return i, false
		}
	default:
		return i, false
	}
	follow, _ := decode(text, next)
	class := classOf(follow)
	return next, class == classWord || class == classDigit
}

// nextLine returns where the next line begins if this one ends at i, else i.
func nextLine(text string, i int) int {
	at := i
	if text[at] == '\r' && at+1 < len(text) {
		at++
	}
	if text[at] != '\n' {
		return i
	}
	for at++; at < len(text) && (text[at] == ' ' || text[at] == '\t'); at++ {
	}
	if at == len(text) {
		return i
	}
	return at
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// emitCompound emits the whole compound, each pair of adjacent parts, and each part.
func (t *Tokenizer) emitCompound(text string) {
	n := len(t.parts)
	t.emitJoined(text, 0, n, true)
	for i := range t.parts {
		p := t.parts[i]
		if i > 0 && (n > 2 || t.hasDigitSeparator(text, i) && text[t.parts[i-1].end] != '-') {
			t.emitJoined(text, i-1, i+1, false)
		}
		t.emitPart(text, p)
	}
}

func (t *Tokenizer) emitPart(text string, p part) {
	if !p.filtered {
		t.emitSpan(text, p.start, p.end, Token{
			Stem:    !p.digits,
			Counted: true,
			part:    len(t.parts) > 1,
			Acronym: isAcronym(text[p.start:p.end]),
		})
	}
}

// hasDigitSeparator reports whether a separator between two digits divides parts i-1 and i.
func (t *Tokenizer) hasDigitSeparator(text string, i int) bool {
	before, p := t.parts[i-1].end, t.parts[i].start
	return before < p && isDigit(text[before-1]) && isDigit(text[p])
}

// emitJoined emits parts [from, to) as one token. Separators between digits stay as written, or
// become "-" if written is false.
func (t *Tokenizer) emitJoined(text string, from, to int, written bool) {
	start, end := t.parts[from].start, t.parts[to-1].end
	if t.parts[from].filtered || end-start > 4*maxTokenRunes { // pairs are enough to find a long one
		return
	}
	t.buf = t.buf[:0]
	digits := false
	for i := from; i < to; i++ {
		p := t.parts[i]
		digits = digits || p.digits
		if i > from && t.hasDigitSeparator(text, i) {
			mark := byte('-')
			if c := text[t.parts[i-1].end]; written && c < utf8.RuneSelf {
				mark = c
			}
			t.buf = append(t.buf, mark)
		}
		if i == 0 && p.end-p.start > 1 && text[p.start]|0x20 == 'v' && isDigit(text[p.start+1]) &&
			t.hasDigitSeparator(text, 1) {
			p.start++ // v1.2.3 is version 1.2.3
		}
		t.buf = Normalize(t.buf, text[p.start:p.end])
	}

	mixedCase := written && !digits && !t.hasSeparator()
	t.Emit(Token{Text: t.buf, Start: start, End: end, Stem: !digits, MixedCase: mixedCase})
}

// hasSeparator reports whether anything but a change of case divides the parts of the compound.
func (t *Tokenizer) hasSeparator() bool {
	for i := 1; i < len(t.parts); i++ {
		if t.parts[i-1].end < t.parts[i].start {
			return true
		}
	}

	return false
}

// emitWithSigns also emits the word that ends at end with its trailing signs, if they are part of
// a name such as C++ or F#. It returns the end after those signs.
func (t *Tokenizer) emitWithSigns(text string, end int) int {
	if end >= len(text) || text[end] != '+' && text[end] != '#' {
		return end
	}
	to := end + 1
	if text[end] == '+' {
		if to == len(text) || text[to] != '+' {
			return end
		}
		to++
	}
	if to < len(text) {
		if follow, _ := decode(text, to); classOf(follow) == classWord ||
			text[end] == '#' && classOf(follow) != classBreak {
			return end
		}
	}
	t.emitSpan(text, t.parts[len(t.parts)-1].start, to, Token{})
	return to
}

// emitAcronym emits an upper-case name that would be a stop word in lower case: plan A, the WHO, US.
func (t *Tokenizer) emitAcronym(text string, start, end int) {
	const longest = 5
	if end-start > longest {
		return
	}
	var word [longest + 1]byte
	for i := start; i < end; i++ {
		if text[i] < 'A' || text[i] > 'Z' {
			return
		}
		word[i-start+1] = text[i] | 0x20
	}
	if n := end - start + 1; IsStopWord(string(word[1:n])) && (n > 2 || !isArticleOrPronoun(text, start, end)) {
		word[0] = markName
		t.buf = append(t.buf[:0], word[:n]...)
		t.Emit(Token{Text: t.buf, Start: start, End: end, Name: true})
	}
}

// isArticleOrPronoun reports whether the capital at start is probably the English word A or I: a
// lower-case word follows, and the capital is I or begins a sentence.
func isArticleOrPronoun(text string, start, end int) bool {
	if end+1 >= len(text) || text[end] != ' ' || text[end+1] < 'a' || text[end+1] > 'z' {
		return false
	}
	if text[start] == 'I' {
		return true
	}
	for i := start - 1; i >= 0; i-- {
		switch text[i] {
		case ' ', '\t', '"', '(':
		case '.', '!', '?', ':', '\n':
			return true
		default:
			return false
		}
	}
	return true
}

// MaxAcronymBytes is the length of the longest acronym, without a plural s.
const MaxAcronymBytes = 6

// isAcronym reports whether word consists of capitals and digits, and perhaps a plural s: SLA, MP3s.
func isAcronym(word string) bool {
	word = strings.TrimSuffix(word, "s")
	if len(word) < 2 || len(word) > MaxAcronymBytes || word[0]-'A' >= 26 || word[1]-'A' >= 26 {
		return false
	}
	for i := 2; i < len(word); i++ {
		if word[i]-'A' >= 26 && !isDigit(word[i]) {
			return false
		}
	}
	return true
}
