package charsetguess

import (
	_ "embed" // the frequencies of letters
	"sort"
	"strings"
	"unicode"
	"unicode/utf8"
)

// letters holds the language models. tools/charsets/count.py generates it and documents its format.
//
//go:embed letters.bin
var letters string

// Costs that are estimates, not derived from counts.
const (
	costInvalid      = 40 * bits // a byte sequence that is invalid in the charset
	costRareCJK      = 21 * bits // Chinese, Japanese or Korean, and not in common use
	costOtherLetter  = 5 * bits  // a letter that the language does not have
	costOtherScript  = 12 * bits // a word continues in another script
	costNextToCJK    = 4 * bits  // a Latin letter next to a CJK character
	costInsideOfWord = 9 * bits  // a symbol between letters
	costASCIISymbol  = 8 * bits
)

type model struct {
	languages map[string]*language
	english   *language
}

// language is the model of one language. Its strings are slices of letters.
type language struct {
	characters string // two bytes each
	costs      string
	n          int
	cjk        bool // a CJK language, modeled by single characters instead of bigrams
	latin      bool
}

func loadModel() model {
	m := model{languages: map[string]*language{}}
	for rest := letters; rest != ""; {
		l := &language{cjk: rest[2] == 'S', n: int(rest[3])<<8 | int(rest[4])}
		m.languages[rest[:2]] = l
		size := (l.n + 2) * (l.n + 2)
		if l.cjk {
			size = l.n
		}
		l.characters, rest = rest[5:5+2*l.n], rest[5+2*l.n:]
		l.costs, rest = rest[:size], rest[size:]
		l.latin = l.character(0) == 'a'
	}
	m.english = m.languages["en"]
	return m
}

func (l *language) character(i int) rune {
	return rune(l.characters[2*i])<<8 | rune(l.characters[2*i+1])
}

// class returns the index of r in the language's alphabet, or n if it is not in it.
func (l *language) class(r rune) int {
	if l.latin && r >= 'a' && r <= 'z' {
		return int(r - 'a')
	}
	i := sort.Search(l.n, func(i int) bool { return l.character(i) >= r })
	if i < l.n && l.character(i) == r {
		return i
	}
	return l.n
}

// wordCost returns the cost of a word, as the sum over its runs of letters and symbols. Non-Latin languages use
// the English model for Latin letters.
func (l *language) wordCost(word []rune, english *language) int {
	cost := 0
	for i := 0; i < len(word); {
		r, reader := word[i], l
		switch {
		case l.cjk && r >= utf8.RuneSelf:
			cost += l.cjkCost(word, i)
			i++
			continue
		case !isLetter(r):
			cost += symbolCost(word, i)
			i++
			continue
		case !l.latin && r < utf8.RuneSelf:
			reader = english
		}
		end := i + 1
		for end < len(word) && isLetter(word[end]) && (l.latin || (word[end] < utf8.RuneSelf) == (r < utf8.RuneSelf)) {
			end++
		}
		cost += reader.lettersCost(word[i:end])
		if !l.cjk && end < len(word) && isLetter(word[end]) {
			cost += costOtherScript
		}
		i = end
	}
	return cost
}

// lettersCost returns the cost of a run of letters, including its capitalization and its end.
func (l *language) lettersCost(run []rune) int {
	cost, side, before := 0, l.n+2, l.n+1
	capitals := 0 // in a row
	for i, r := range run {
		lower := unicode.ToLower(r)
		class := l.class(lower)
		cost += int(l.costs[before*side+class])
		if before = class; class == l.n {
			cost += costOtherLetter
		}
		switch upper := lower != r; {
		case upper && i == 0:
			cost += 2 * bits
		case upper && capitals == 0:
			cost += 11 * bits
		case upper && capitals == 1:
			cost += 3 * bits
		case !upper && capitals > 1 && r != 'ß':
			cost += 9 * bits
		}
		capitals++
		if lower == r {
			capitals = 0
		}
	}
	return cost + int(l.costs[before*side+l.n+1])
}

// cjkCost returns the cost of a Chinese, Japanese or Korean character.
func (l *language) cjkCost(word []rune, i int) int {
	before, after := neighbours(word, i)
	cost := costRareCJK
	switch r, class := word[i], l.class(word[i]); {
	case r == utf8.RuneError || r < 0xA0:
		return costInvalid
	case isHalfwidthKana(r) && isHalfwidthKana(before):
		cost = 6 * bits
	case isHalfwidthKana(r):
		cost = 16 * bits
	case r == before:
		cost = 6 * bits
	case class < l.n:
		cost = int(l.costs[class])
	}
	if isASCIILetter(before) {
		cost += costNextToCJK
	}
	if isASCIILetter(after) {
		cost += costNextToCJK
	}
	return cost
}

// symbolCost returns the cost of a character that is not a letter, from its frequency and its neighbors.
func symbolCost(word []rune, i int) int {
	r := word[i]
	before, after := neighbours(word, i)
	cost := 19 * bits
	switch {
	case r >= '0' && r <= '9':
		return 4 * bits
	case r < utf8.RuneSelf:
		cost = costASCIISymbol
	case r == utf8.RuneError || r < 0xA0:
		return costInvalid
	case r == before, isBoxDrawing(r) && isBoxDrawing(before) && (isRule(r) || isRule(before)):
		return 3 * bits
	case strings.ContainsRune("£€§", r) && after >= '0' && after <= '9' && !isLetter(before):
		return 3 * bits
	case strings.ContainsRune("’\u00a0–—", r):
		return 8 * bits
	case strings.ContainsRune("´·\u00ad…", r):
		return 13 * bits
	case strings.ContainsRune("“”„‘«»€£°§©®•¿¡،؛؟", r):
		cost = 9 * bits
	case strings.ContainsRune("±²³µ½¼¾×™¥¢ºª№‰‹›÷₪฿־│║", r):
		cost = 13 * bits
	}
	return cost + adjacencyCost(r, isLetter(before), isLetter(after))
}

// adjacencyCost returns the penalty for a symbol that is adjacent to letters.
func adjacencyCost(r rune, before, after bool) int {
	switch {
	case before && after:
		return costInsideOfWord
	case before && !strings.ContainsRune("“”‘«»‹›®™²³ºª°،؛؟", r), after && !strings.ContainsRune("“”„‘«»‹›¿¡•°µ", r):
		return costInsideOfWord / 2
	}
	return 0
}

func neighbours(word []rune, i int) (before, after rune) {
	if i > 0 {
		before = word[i-1]
	}
	if i+1 < len(word) {
		after = word[i+1]
	}
	return before, after
}

func isASCIILetter(r rune) bool   { return r|0x20 >= 'a' && r|0x20 <= 'z' }
func isHalfwidthKana(r rune) bool { return r >= 0xFF61 && r <= 0xFF9F }
func isBoxDrawing(r rune) bool    { return r >= 0x2500 && r <= 0x259F }
func isRule(r rune) bool          { return r == '─' || r == '═' }

// isLetter reports whether r is a letter or a vowel mark. It excludes symbols that Unicode classes as letters,
// such as ª, µ and ˇ.
func isLetter(r rune) bool {
	if r < 0xC0 {
		return isASCIILetter(r)
	}
	return (r < 0x2B0 || r > 0x2FF) && (unicode.IsLetter(r) || unicode.IsMark(r))
}
