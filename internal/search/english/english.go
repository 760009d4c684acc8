// Package english stems ASCII English words with the Porter2 algorithm, in the revision that the
// index has always used. It gives the same stems as the Snowball library and is several times as
// fast, which matters for every query, highlight and document. It also knows frequent English words.
package english

import "strings"

const maxLetters = 64 // of a word that Stem accepts

// Stem returns the stem of a word of ASCII lower-case letters, and false for any other word.
func Stem(text string) (string, bool) {
	if len(text) > maxLetters {
		return "", false
	}
	var w word
	for i := range len(text) {
		c := text[i]
		if c-'a' >= 26 {
			return "", false
		}
		if c == 'y' && (i == 0 || w.isVowel(i-1)) {
			c = 'Y' // a consonant
		}
		w.letters[i] = c
	}
	if stem, ok := irregular(text); ok {
		return stem, true
	}
	w.n = len(text)
	w.markRegions(text)
	w.stripPlural()
	if !w.isInvariant() {
		w.stripParticiple()
		w.replaceFinalY()
		w.stripSuffixes()
		w.stripFinalLetter()
	}
	return w.result(text), true
}

// WordPrefix returns the letters that all words with a stem begin with. Stemming can replace the last
// letter or two: hoping has the stem hope, and dying die.
func WordPrefix(stem string) string {
	n := len(stem)
	switch {
	case strings.HasSuffix(stem, "ie"), strings.HasSuffix(stem, "ble"):
		n -= 2
	case strings.HasSuffix(stem, "e"),
		strings.HasSuffix(stem, "i"),
		strings.HasSuffix(stem, "y"),
		strings.HasSuffix(stem, "bl"):
		n--
	}
	return stem[:max(n, min(1, len(stem)))]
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

// word is the word being stemmed, letters[:n]. It never grows beyond its original length.
type word struct {
	letters [maxLetters]byte
	n       int
	r1, r2  int // starts of Porter2's regions R1 and R2, in which suffixes may be removed
}

const vowels = 1 | 1<<('e'-'a') | 1<<('i'-'a') | 1<<('o'-'a') | 1<<('u'-'a') | 1<<('y'-'a')

func (w *word) isVowel(i int) bool { return uint32(vowels)>>(w.letters[i]-'a')&1 != 0 }

func (w *word) vowelBefore(end int) bool {
	for i := range end {
		if w.isVowel(i) {
			return true
		}
	}
	return false
}

func (w *word) ends(with string) bool {
	return w.n >= len(with) && w.letters[w.n-1] == with[len(with)-1] && string(w.letters[w.n-len(with):w.n]) == with
}

// follows reports whether the letter before position at is one of letters.
func (w *word) follows(at int, letters string) bool {
	return at > 0 && strings.IndexByte(letters, w.letters[at-1]) >= 0
}

func (w *word) replace(from int, with string) { w.n = from + copy(w.letters[from:], with) }

// afterSyllable returns the position after the first consonant that follows a vowel.
func (w *word) afterSyllable(from int) int {
	for i := from + 1; i < w.n; i++ {
		if w.isVowel(i-1) && !w.isVowel(i) {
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

// endsShortSyllable reports whether a short syllable ends at end.
func (w *word) endsShortSyllable(end int) bool {
	if end < 2 || w.isVowel(end-1) || !w.isVowel(end-2) {
		return false
	}
	return end == 2 || !w.isVowel(end-3) && !w.follows(end, "wxY")
}

func (w *word) stripPlural() {
	switch {
	case w.ends("sses"):
		w.n -= 2
	case w.ends("ied"), w.ends("ies"):
		w.n--
		if w.n > 3 {
			w.n--
		}
	case w.ends("s") && !w.follows(w.n-1, "su") && w.vowelBefore(w.n-2):
		w.n--
	}
}

// isInvariant reports whether the word only looks like a participle.
func (w *word) isInvariant() bool {
	switch string(w.letters[:w.n]) {
	case "canning", "earring", "exceed", "herring", "inning", "outing", "proceed", "succeed":
		return true
	}
	return false
}

func (w *word) stripParticiple() {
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
			w.repairStem()
		}
		return
	}
}

// repairStem restores the stem after a suffix was removed: hoping, hopping.
func (w *word) repairStem() {
	switch {
	case w.n > 1 && w.letters[w.n-1] == w.letters[w.n-2] && w.follows(w.n, "bdfgmnprt"):
		w.n--
	case w.ends("at"), w.ends("bl"), w.ends("iz"), w.n == w.r1 && w.endsShortSyllable(w.n):
		w.replace(w.n, "e")
	}
}

func (w *word) replaceFinalY() {
	if w.n > 2 && w.follows(w.n, "yY") && !w.isVowel(w.n-2) {
		w.letters[w.n-1] = 'i'
	}
}

// rule replaces a suffix that lies in the rule's region and follows one of the letters in after.
type rule struct {
	ending, by string
	after      string // "": any
	inR2       bool   // the region is R2 instead of R1
}

// rules has three steps. Each step tries only the first rule whose suffix matches.
var rules = [...][]rule{
	{
		{
			ending: "ational",
			by:     "ate",
		},
		{ending: "fulness", by: "ful"},
		{ending: "iveness", by: "ive"},
		{ending: "ization", by: "ize"},
		{
			ending: "ousness",
			by:     "ous",
		},
		{ending: "biliti", by: "ble"},
		{ending: "lessli", by: "less"},
		{ending: "tional", by: "tion"},
		{
			ending: "alism",
			by:     "al",
		},
		{ending: "aliti", by: "al"},
		{ending: "ation", by: "ate"},
		{ending: "entli", by: "ent"},
		{
			ending: "fulli",
			by:     "ful",
		},
		{ending: "iviti", by: "ive"},
		{ending: "ousli", by: "ous"},
		{ending: "abli", by: "able"},
		{
			ending: "alli",
			by:     "al",
		},
		{ending: "anci", by: "ance"},
		{ending: "ator", by: "ate"},
		{ending: "enci", by: "ence"},
		{ending: "izer", by: "ize"},
		{ending: "bli", by: "ble"},
		{ending: "ogi", by: "og", after: "l"},
		{
			ending: "li",
			after:  "cdeghkmnrt",
		},
	},
	{
		{
			ending: "ational",
			by:     "ate",
		},
		{ending: "tional", by: "tion"},
		{ending: "alize", by: "al"},
		{ending: "ative", inR2: true},
		{
			ending: "icate",
			by:     "ic",
		},
		{ending: "iciti", by: "ic"},
		{ending: "ical", by: "ic"},
		{ending: "ness"},
		{ending: "ful"},
	},
	append(deletionRules("ement able ance ence ible ment ant ate ent ism iti ive ize ous al er ic"), rule{
		ending: "ion",
		after:  "st",
		inR2:   true,
	}),
}

func deletionRules(endings string) (out []rule) {
	for ending := range strings.FieldsSeq(endings) {
		out = append(out, rule{ending: ending, inR2: true})
	}
	return out
}

// byLetter indexes the rules of each step by the last letter of their suffix.
var byLetter = func() (steps [len(rules)][26][]rule) {
	for i, step := range rules {
		for _, r := range step {
			last := r.ending[len(r.ending)-1] - 'a'
			steps[i][last] = append(steps[i][last], r)
		}
	}
	return steps
}()

func (w *word) stripSuffixes() {
	for n := range byLetter {
		step := byLetter[n][w.letters[w.n-1]&0x1f-1]
		for i := range step {
			r := &step[i]
			if !w.ends(r.ending) {
				continue
			}
			if at := w.n - len(r.ending); at >= w.r1 && (!r.inR2 || at >= w.r2) &&
				(r.after == "" || w.follows(at, r.after)) {
				w.replace(at, r.by)
			}
			break
		}
	}
}

func (w *word) stripFinalLetter() {
	at := w.n - 1
	if w.ends("e") && (at >= w.r2 || at >= w.r1 && !w.endsShortSyllable(at)) || w.ends("ll") && at >= w.r2 {
		w.n--
	}
}

// result returns the stem. It does not allocate if the stem is a prefix of text.
func (w *word) result(text string) string {
	stem := w.letters[:w.n]
	for i := range stem {
		stem[i] |= 0x20
	}
	if string(stem) == text[:w.n] {
		return text[:w.n]
	}
	return string(stem)
}
