package analysis

import (
	"unicode"
	"unicode/utf8"
)

// A number and the letters next to it are written with or without a space: 16GB and 16 GB, FY2022
// and FY 2022. The tokenizer derives the other spelling, so that each matches both.

// maxUnitLetters is the length up to which a word after a number is taken for its unit.
const maxUnitLetters = 4

// emitNumberForms emits the derived tokens of the word or compound text[start:end].
func (t *Tokenizer) emitNumberForms(text string, start, end int) {
	for at := start; at < end; {
		first := scanRun(text[:end], at)
		if first == at {
			_, size := decode(text, at)
			at += size
			continue
		}
		second := scanRun(text[:end], first)
		last := second
		for next := scanRun(text[:end], last); next > last; next = scanRun(text[:end], last) {
			last = next
		}
		switch {
		case first < second && second == last: // more runs are an opaque id
			t.emitPieces(text, at, first, second)
		case first == end && isDigit(text[at]):
			t.emitWithUnit(text, at, end)
		}
		at = last
	}
}

// scanRun returns the end of the number or of the letters at i. A number includes its decimal and
// thousands separators.
func scanRun(text string, i int) int {
	if i < len(text) && isDigit(text[i]) {
		for i < len(text) && (isDigit(text[i]) || (text[i] == '.' || text[i] == ',') && i+1 < len(text) && isDigit(text[i+1])) {
			i++
		}
		return i
	}
	for i < len(text) {
		r, size := decode(text, i)
		if classOf(r) != classWord {
			break
		}
		i += size
	}
	return i
}

// emitPieces emits the number and the letters of text[start:end], which meet at middle.
func (t *Tokenizer) emitPieces(text string, start, middle, end int) {
	if end-start == 2 { // 3M, 5G and S3 are names
		return
	}
	if isDigit(text[start]) {
		t.emitPiece(text, start, middle, DerivedPiece)
		if end-middle > 1 || text[middle] != 's' { // not the s of 1990s
			t.emitPiece(text, middle, end, DerivedPiece)
		}
		return
	}
	letters, kind := utf8.RuneCountInString(text[start:middle]), DerivedPrefix
	if letters > maxUnitLetters {
		kind = DerivedPiece
	}
	if letters > 1 {
		t.emitPiece(text, start, middle, kind)
	}
	if kind == DerivedPiece || letters > 1 && end-middle > 1 ||
		end-middle > 2 { // the digits of EC2 or A10 mean nothing alone
		t.emitPiece(text, middle, end, DerivedPiece)
	}
}

// emitPiece emits the tokens that text[start:end] would have if it stood alone.
func (t *Tokenizer) emitPiece(text string, start, end int, kind Derivation) {
	if t.piece == nil {
		t.piece = new(Tokenizer)
	}
	emit := t.Emit
	t.piece.Emit = func(p Token) {
		if !p.Name {
			emit(Token{
				Text:    p.Text,
				Start:   start + p.Start,
				End:     start + p.End,
				Stem:    p.Stem,
				part:    p.part,
				derived: kind,
			})
		}
	}
	t.piece.scanWord(text[start:end], 0)
}

// emitWithUnit emits the number text[start:end] joined with the unit that follows it after a space.
func (t *Tokenizer) emitWithUnit(text string, start, end int) {
	if end == len(text) {
		return
	}
	space, size := decode(text, end)
	from := end + size
	if !unicode.Is(unicode.Zs, space) || from == len(text) || isDigit(text[from]) {
		return
	}
	to := scanRun(text, from)
	if n := utf8.RuneCountInString(text[from:to]); n == 0 || n > maxUnitLetters || to < len(text) && isDigit(text[to]) {
		return
	}
	if unit := text[from:to]; unit != "am" && IsStopWord(unit) {
		return
	}
	t.buf = Normalize(Normalize(t.buf[:0], text[start:end]), text[from:to])
	t.Emit(Token{Text: t.buf, Start: start, End: to, derived: DerivedJoined})
}

// CutCode splits a word that consists of letters and a number, in either order. It returns false for any other, and
// for a number with a unit, which the index has as one word anyway.
func CutCode(word string) (first, second string, ok bool) {
	middle := scanRun(word, 0)
	first, second = word[:middle], word[middle:]
	if first == "" || second == "" || len(word) == 2 || scanRun(word, middle) < len(word) {
		return "", "", false
	}

	hasUnit := isDigit(word[0]) && utf8.RuneCountInString(second) <= maxUnitLetters && !IsStopWord(second)
	return first, second, !hasUnit
}
