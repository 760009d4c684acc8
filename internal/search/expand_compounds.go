package search

import (
	"slices"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/english"
)

// German, Dutch and the Nordic languages write compounds as one word. Splitting them at indexing
// time would need a dictionary of each language. Instead a query word matches the compounds of the
// index that contain it, and a compound in the query is split into words of the index.

const (
	minPartLetters     = 4    // of a word that is searched as a part
	minOtherLetters    = 3    // of the rest of its compound
	minLonePartLetters = 5    // of a part whose neighbour is unknown
	maxLinkLetters     = 2    // between two parts: Arbeit-s-zeit
	frequentWordShare  = 0.25 // of all chunks: a more frequent word is probably a function word
	frequentWordChunks = 20
)

// compoundLanguages join nouns without a space. A document whose language is unknown may do so too.
var compoundLanguages = [...]string{"", "de", "nl", "af", "lb", "sv", "da", "no", "nb", "nn", "is", "fi", "et", "hu"}

func mayHaveCompounds(language string) bool { return slices.Contains(compoundLanguages[:], language) }

// The endings by which a part may differ from the query word, longest first, and the prefixes that
// derive another word instead of forming a compound.
var (
	partEndings = []string{
		"erna", "arna", "orna", "ern", "ens", "ene", "en", "er", "es", "ar", "or", "et", "e", "s", "n", "",
	}
	derivationPrefixes = []string{
		"ver", "ent", "zer", "vor", "aus", "auf", "ein", "ont", "her", "uit", "aan", "for", "pro", "con", "kon",
	}
)

// assumesEnglish reports whether the documents of an unknown language are probably English. Their words then have
// no parts: "knowing" has nothing to do with "wing".
func (sc *scope) assumesEnglish() bool {
	return sc.assumed&^analysis.UnknownLanguage == analysis.LanguageOf("en")
}

// mayBeCompounded reports whether a posting list of a segment has an allowed chunk that may contain a part of a
// query word. If the chunk may be English, "table" is no part of "portable".
func (sc *scope) mayBeCompounded(seg int, list []byte, word, part string) bool {
	s := sc.view.segs[seg].seg
	c := s.compounds()
	p := readPostings(list)
	for p.next() {
		chunk := uint32(p.chunk)
		if !c.chunks.has(chunk) || c.english.has(chunk) || !sc.isAllowed(seg, chunk) {
			continue
		}
		if sc.assumesEnglish() && s.chunkLanguages().of(chunk) == analysis.UnknownLanguage {
			continue
		}
		if !s.mayLackEnglishStems(chunk) || !english.IsWord(word) ||
			(compoundPart{word: part, base: part}).isInEnglish(word) {
			return true
		}
	}
	return false
}

// withoutEnding returns a word without its inflection, if enough of it remains.
func withoutEnding(word string) string {
	for _, ending := range partEndings {
		if base, ok := strings.CutSuffix(word, ending); ok && len(base) >= minPartLetters {
			return base
		}
	}
	return word
}

// compoundAlternatives lets a word match the compounds that contain it.
func (e *expander) compoundAlternatives(t *wordTerm) []alternative {
	frequent := t.df > frequentWordChunks && float64(t.df) > frequentWordShare*float64(e.view.population())
	if !t.Stem || t.Derived != 0 || utf8.RuneCountInString(t.Word) < minPartLetters ||
		frequent && e.hasEnoughMatches(t) {
		return nil
	}
	if !slices.ContainsFunc(e.view.segs, func(s segView) bool { return len(s.seg.compounds().terms) > 0 }) {
		return nil
	}

	word := analysis.StripAccents(t.Word)
	part := compoundPart{word, withoutEnding(word), t.Unfinished, e.assumesEnglish()}
	found := make([]compoundMatches, len(e.view.segs))
	e.spread(len(found), func(seg int) { found[seg] = e.view.segs[seg].seg.matchCompounds(part) })

	if !slices.ContainsFunc(found, func(m compoundMatches) bool { return m.list != nil }) {
		return nil
	}
	return []alternative{{part: part, compounds: found, share: compoundShare}}
}

// compoundPart is a query word that is searched inside other words.
type compoundPart struct {
	word, base     string // without accents; base also lacks the ending
	isUnfinished   bool
	assumesEnglish bool // see [scope.assumesEnglish]
}

func (p compoundPart) isIn(compound string) bool {
	return hasPart(compound, p.word, p.base) || p.isUnfinished && startsLaterPart(compound, p.word)
}

// isInEnglish reports whether the part begins an English word, or one of two words that make it up. So "coat" is in
// "raincoat", but "table" is not in "portable", nor "ring" in "bearing".
func (p compoundPart) isInEnglish(compound string) bool {
	// Short texts are not stemmed, so this is how "print" finds "printing". These suffixes change the meaning.
	if rest, ok := strings.CutPrefix(compound, p.word); ok {
		return !strings.HasPrefix(rest, "able") && !strings.HasPrefix(rest, "less")
	}

	for at := minOtherLetters; at <= len(compound)-minOtherLetters; at++ {
		first, last := compound[:at], compound[at:]
		hasPart := strings.HasPrefix(first, p.base) || strings.HasPrefix(last, p.base)
		if hasPart && english.AreHalves(first, last) {
			return true
		}
	}
	return false
}

// hasPart reports whether a word, or an inflection of its base, is a plausible part of compound.
func hasPart(compound, word, base string) bool {
	for from := 0; ; from++ {
		at := strings.Index(compound[from:], base)
		if at < 0 {
			return false
		}
		from += at
		before, after := compound[:from], compound[from+len(base):]
		switch {
		case before != "" && !canBePart(before):
		case slices.Contains(partEndings, after), after == "ig": // Frist in langfristig, as in langfristige
			return before != ""
		case strings.HasPrefix(compound[from:], word):
			if rest := compound[from+len(word):]; canBePart(rest) && len(word)+len(rest) >= 2*minPartLetters {
				return true
			}
		case len(base) >= minLonePartLetters && len(after) >= minPartLetters: // Schule in Schulferien
			return true
		}
	}
}

// startsLaterPart reports whether a part of a compound other than the first may start with a prefix.
func startsLaterPart(compound, prefix string) bool {
	at := strings.LastIndex(compound, prefix)
	return at > 0 && canBePart(compound[:at])
}

// canBePart reports whether the rest of a compound could be a word.
func canBePart(rest string) bool {
	return len(rest) >= minOtherLetters && strings.ContainsAny(rest, "aeiouy") &&
		!slices.Contains(derivationPrefixes, rest)
}

// splitCompound returns the first and last part of a query word, if they are words of visible
// documents. A word that the index contains is split only if these two make up all of it.
func (e *expander) splitCompound(t *wordTerm) (parts []analysis.QueryTerm) {
	word := t.Word
	if !e.mayBeCompound(t) || e.isFragment(t) {
		return nil
	}

	var first, last string
	for at := minOtherLetters; at <= len(word)-minPartLetters && last == ""; at++ {
		if utf8.RuneStart(word[at]) && canBePart(word[:at]) && e.isPartWord(word, withoutEnding(word[at:])) {
			last = word[at:]
		}
	}
	isKnown := e.isKnown(t)
	if isKnown && last == "" {
		return nil
	}

	for end := len(word) - max(len(last), minPartLetters); end >= minPartLetters && first == ""; end-- {
		if utf8.RuneStart(word[end]) && e.isPartWord(word, word[:end]) {
			first = word[:end]
		}
	}

	complete := first != "" && last != "" && len(word)-len(first)-len(last) <= maxLinkLetters
	for _, part := range []string{first, last} {
		if complete || len(part) >= minLonePartLetters && !isKnown {
			parts = append(parts, e.plainTerm(analysis.QueryTerm{
				Word:    part,
				Part:    true,
				Derived: analysis.DerivedPart,
			}))
		}
	}
	return parts
}

func (e *expander) mayBeCompound(t *wordTerm) bool {
	isPlainWord := t.Stem && !t.Whole && t.Derived < analysis.DerivedCorrection
	isLong := len(t.Word) >= 2*minPartLetters || t.Unfinished && len(t.Word) >= minPartLetters+minOtherLetters
	return isPlainWord && isLong &&
		slices.ContainsFunc(e.view.segs, func(s segView) bool { return s.seg.compounds().chunks != nil })
}

// allHalves returns every pair of parts that [expander.splitCompound] might choose. Its choice changes with the
// words of other documents, which must not take a match away.
func (e *expander) allHalves(t *wordTerm) (out [][2]wordTerm) {
	const maxPairs = 16 // more than any real word has
	if !e.mayBeCompound(t) {
		return nil
	}

	word := t.Word
	for end := minPartLetters; end <= len(word)-minOtherLetters; end++ {
		if !utf8.RuneStart(word[end]) || !e.isPartWord(word, word[:end]) {
			continue
		}

		for at := end; at <= len(word)-minOtherLetters && len(out) < maxPairs; at++ {
			first, last := word[:end], word[at:]
			if !utf8.RuneStart(word[at]) || !e.areHalves(t, first, last) {
				continue
			}

			pair := [2]wordTerm(e.lookUp([]analysis.QueryTerm{
				e.plainTerm(analysis.QueryTerm{Word: first}),
				e.plainTerm(analysis.QueryTerm{Word: last, Unfinished: t.Unfinished}),
			}))
			if t.Unfinished {
				e.addPrefixMatches(&pair[1])
			}
			out = append(out, pair)
		}
	}
	return out
}

// areHalves reports whether the end of a word is a plausible last part, given its first one.
func (e *expander) areHalves(t *wordTerm, first, last string) bool {
	areAdjacent := len(t.Word)-len(first)-len(last) <= maxLinkLetters
	if !areAdjacent && min(len(first), len(last)) < minLonePartLetters {
		return false
	}
	return t.Unfinished && e.startsWord(last) ||
		len(last) >= minPartLetters && e.isPartWord(t.Word, withoutEnding(last))
}

// isPartWord reports whether a visible document in a language with compounds has an inflection of base. It is asked
// for each way to split each query word, so it compares numbers until it has a candidate.
func (e *expander) isPartWord(word, base string) bool {
	first, last := prefixKey(base), prefixKey(base+"\xff")

	for i := range e.view.segs {
		d, c := &e.view.segs[i].seg.terms, e.view.segs[i].seg.compounds()
		for j, _ := slices.BinarySearch(c.partKeys, first); j < len(c.parts) && c.partKeys[j] <= last; j++ {
			rest, ok := strings.CutPrefix(c.word(d, j), base)
			if ok && slices.Contains(partEndings, rest) && e.mayBeCompounded(i, d.list(int(c.parts[j])), word, base) {
				return true
			}
		}
	}
	return false
}
