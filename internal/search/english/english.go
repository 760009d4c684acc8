// Package english stems plain English words by Porter's second algorithm, in the edition that
// the index has always used. It gives what the Snowball library gives, several times as fast:
// each question, highlight and document pays for it.
package english

import "strings"

const longest = 64 // letters

// Stem returns the stem of a word of small letters of ASCII, and false for any other word.
func Stem(text string) (string, bool) {
	if len(text) > longest {
		return "", false
	}
	var w word
	for i := range len(text) {
		c := text[i]
		if c-'a' >= 26 {
			return "", false
		}
		if c == 'y' && (i == 0 || w.vowel(i-1)) {
			c = 'Y' // a consonant
		}
		w.letters[i] = c
	}
	if stem, ok := irregular(text); ok {
		return stem, true
	}
	w.n = len(text)
	w.markRegions(text)
	if w.plural(); !w.final() {
		w.participle()
		w.finalY()
		w.derived()
		w.finalLetter()
	}
	return w.spell(text), true
}

func irregular(text string) (string, bool) {
	switch text {
	case "andes", "atlas", "bias", "cosmos", "howe", "news", "sky":
		return text, true
	case "dying", "lying", "tying":
		return text[:1] + "ie", true
	case "early", "only", "ugly":
		return text[:len(text)-1] + "i", true
	case "gently", "idly", "singly", "skis":
		return text[:len(text)-1], true
	case "skies":
		return "sky", true
	}
	return text, len(text) < 3
}

// word is letters[:n], which never grow beyond what they were.
type word struct {
	letters [longest]byte
	n       int
	r1, r2  int // where the regions begin in which endings may go
}

const vowels = 1 | 1<<('e'-'a') | 1<<('i'-'a') | 1<<('o'-'a') | 1<<('u'-'a') | 1<<('y'-'a')

func (w *word) vowel(i int) bool { return uint32(vowels)>>(w.letters[i]-'a')&1 != 0 }

func (w *word) vowelBefore(end int) bool {
	for i := range end {
		if w.vowel(i) {
			return true
		}
	}
	return false
}

func (w *word) ends(with string) bool {
	return w.n >= len(with) && w.letters[w.n-1] == with[len(with)-1] && string(w.letters[w.n-len(with):w.n]) == with
}

// follows tells whether one of some letters stands before a place.
func (w *word) follows(at int, letters string) bool {
	return at > 0 && strings.IndexByte(letters, w.letters[at-1]) >= 0
}

func (w *word) replace(from int, with string) { w.n = from + copy(w.letters[from:], with) }

// afterSyllable is the place behind the first consonant that follows a vowel.
func (w *word) afterSyllable(from int) int {
	for i := from + 1; i < w.n; i++ {
		if w.vowel(i-1) && !w.vowel(i) {
			return i + 1
		}
	}
	return w.n
}

func (w *word) markRegions(text string) {
	w.r1 = w.afterSyllable(0)
	for _, prefix := range [...]string{"arsen", "commun", "gener"} {
		if strings.HasPrefix(text, prefix) {
			w.r1 = len(prefix)
		}
	}
	w.r2 = w.afterSyllable(w.r1)
}

// short tells whether a short syllable ends at a place.
func (w *word) short(end int) bool {
	if end < 2 || w.vowel(end-1) || !w.vowel(end-2) {
		return false
	}
	return end == 2 || !w.vowel(end-3) && !w.follows(end, "wxY")
}

func (w *word) plural() {
	switch {
	case w.ends("sses"):
		w.n -= 2
	case w.ends("ied"), w.ends("ies"):
		if w.n--; w.n > 3 {
			w.n--
		}
	case w.ends("s") && !w.follows(w.n-1, "su") && w.vowelBefore(w.n-2):
		w.n--
	}
}

// final tells the words that only look like participles.
func (w *word) final() bool {
	switch string(w.letters[:w.n]) {
	case "canning", "earring", "exceed", "herring", "inning", "outing", "proceed", "succeed":
		return true
	}
	return false
}

func (w *word) participle() {
	for _, ending := range [...]string{"eedly", "ingly", "edly", "eed", "ing", "ed"} {
		if !w.ends(ending) {
			continue
		}
		switch at := w.n - len(ending); {
		case strings.HasPrefix(ending, "ee"):
			if at >= w.r1 {
				w.n = at + 2
			}
		case w.vowelBefore(at):
			w.n = at
			w.mend()
		}
		return
	}
}

// mend undoes what an ending did to the word: hoping, hopping.
func (w *word) mend() {
	switch {
	case w.n > 1 && w.letters[w.n-1] == w.letters[w.n-2] && w.follows(w.n, "bdfgmnprt"):
		w.n--
	case w.ends("at"), w.ends("bl"), w.ends("iz"), w.n == w.r1 && w.short(w.n):
		w.replace(w.n, "e")
	}
}

func (w *word) finalY() {
	if w.n > 2 && w.follows(w.n, "yY") && !w.vowel(w.n-2) {
		w.letters[w.n-1] = 'i'
	}
}

// rule replaces an ending, if it lies in its region and one of some letters is before it.
type rule struct {
	ending, by string
	after      string // "": any
	second     bool   // the region
}

// rules are three steps. Of each, the first rule whose ending the word has is the only one tried.
var rules = [...][]rule{
	{
		{ending: "ational", by: "ate"}, {ending: "fulness", by: "ful"}, {ending: "iveness", by: "ive"}, {ending: "ization", by: "ize"},
		{ending: "ousness", by: "ous"}, {ending: "biliti", by: "ble"}, {ending: "lessli", by: "less"}, {ending: "tional", by: "tion"},
		{ending: "alism", by: "al"}, {ending: "aliti", by: "al"}, {ending: "ation", by: "ate"}, {ending: "entli", by: "ent"},
		{ending: "fulli", by: "ful"}, {ending: "iviti", by: "ive"}, {ending: "ousli", by: "ous"}, {ending: "abli", by: "able"},
		{ending: "alli", by: "al"}, {ending: "anci", by: "ance"}, {ending: "ator", by: "ate"}, {ending: "enci", by: "ence"},
		{ending: "izer", by: "ize"}, {ending: "bli", by: "ble"}, {ending: "ogi", by: "og", after: "l"}, {ending: "li", after: "cdeghkmnrt"},
	},
	{
		{ending: "ational", by: "ate"}, {ending: "tional", by: "tion"}, {ending: "alize", by: "al"}, {ending: "ative", second: true},
		{ending: "icate", by: "ic"}, {ending: "iciti", by: "ic"}, {ending: "ical", by: "ic"}, {ending: "ness"}, {ending: "ful"},
	},
	append(dropped("ement able ance ence ible ment ant ate ent ism iti ive ize ous al er ic"), rule{ending: "ion", after: "st", second: true}),
}

func dropped(endings string) (out []rule) {
	for ending := range strings.FieldsSeq(endings) {
		out = append(out, rule{ending: ending, second: true})
	}
	return out
}

// byLetter has the rules of each step by the last letter of their endings.
var byLetter = func() (steps [len(rules)][26][]rule) {
	for i, step := range rules {
		for _, r := range step {
			last := r.ending[len(r.ending)-1] - 'a'
			steps[i][last] = append(steps[i][last], r)
		}
	}
	return steps
}()

func (w *word) derived() {
	for n := range byLetter {
		step := byLetter[n][w.letters[w.n-1]&0x1f-1]
		for i := range step {
			r := &step[i]
			if !w.ends(r.ending) {
				continue
			}
			if at := w.n - len(r.ending); at >= w.r1 && (!r.second || at >= w.r2) && (r.after == "" || w.follows(at, r.after)) {
				w.replace(at, r.by)
			}
			break
		}
	}
}

func (w *word) finalLetter() {
	at := w.n - 1
	if w.ends("e") && (at >= w.r2 || at >= w.r1 && !w.short(at)) || w.ends("ll") && at >= w.r2 {
		w.n--
	}
}

// spell gives the stem, without a copy where it is the beginning of the text.
func (w *word) spell(text string) string {
	stem := w.letters[:w.n]
	for i := range stem {
		stem[i] |= 0x20
	}
	if string(stem) == text[:w.n] {
		return text[:w.n]
	}
	return string(stem)
}
