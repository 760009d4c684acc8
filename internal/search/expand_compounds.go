package search

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/search/analysis"
)

// German, Dutch and the Nordic languages write compounds as one word. Splitting them at indexing
// time would need a dictionary of each language. Instead a query word matches the compounds of the
// index that contain it, and a compound in the query is split into words of the index.

const (
	minPartLetters     = 4    // of a word that is searched as a part
	minOtherLetters    = 3    // of the rest of its compound
	minLonePartLetters = 5    // of a part whose neighbour is unknown
	maxLinkLetters     = 2    // between two parts: Arbeit-s-zeit
	maxCompounds       = 256  // per word and segment, unless the matches are counted
	frequentWordShare  = 0.25 // of all chunks: a more frequent word is probably a function word
	frequentWordChunks = 20
)

// writesClosedCompounds reports whether a language joins nouns without a space.
func writesClosedCompounds(language string) bool {
	switch language {
	case "de", "nl", "af", "lb", "sv", "da", "no", "nb", "nn", "is", "fi", "et", "hu":
		return true
	}
	return false
}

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

// compoundIndex finds the long words of a segment by any four bytes that they contain.
type compoundIndex struct {
	chunks bitmap   // of the documents that may contain compounds; nil: there are none
	among  bitmap   // includes the terms of those documents; nil: unknown
	starts []uint32 // bucket b is terms[starts[b]:starts[b+1]]
	terms  []uint32

	parts    []uint32 // the spellings of those documents, in order
	partKeys []uint64 // the [prefixKey] of each
}

// compounds returns the segment's compound index, which is built on first use.
func (s *Segment) compounds() *compoundIndex {
	c := s.terms.cache
	c.compoundsOnce.Do(func() {
		if c.compounds.chunks = s.compoundingChunks(); c.compounds.chunks != nil {
			c.compounds.build(&s.terms)
		}
	})
	return &c.compounds
}

// compoundingChunks returns the chunks of the documents in a language with closed compounds. A
// document too short for language detection counts too, unless it has an English function word.
func (s *Segment) compoundingChunks() (chunks bitmap) {
	english := newBitmap(len(s.docs))
	if s.languageChunks[""] > 0 {
		for _, o := range s.union(formsOf("the", "and", "are", "with", "you", "this", "that", "to", "a"), nil) {
			english.set(s.docOf(o.chunk))
		}
	}
	for i := range s.docs {
		if l := s.docs[i].language; writesClosedCompounds(l) || l == "" && !english.has(uint32(i)) {
			if chunks == nil {
				chunks = newBitmap(s.Chunks())
			}
			chunks.setRange(s.docStart[i], s.docStart[i+1])
		}
	}
	return chunks
}

// build sorts the words into buckets with a counting sort.
func (c *compoundIndex) build(d *termDict) {
	var terms []uint32
	var words []string
	size := 0
	for i, word := range d.withPrefix(string(analysis.MarkSpelling)) {
		if c.among != nil && !c.among.has(uint32(i)) || !c.occursIn(d.list(i)) {
			continue
		}

		c.parts, c.partKeys = append(c.parts, uint32(i)), append(c.partKeys, prefixKey(word))
		if len(word) >= minPartLetters+minOtherLetters {
			terms = append(terms, uint32(i))
			words = append(words, analysis.StripAccents(string(word)))
			size += len(word)
		}
	}

	c.starts = make([]uint32, 1<<bits.Len(uint(size/16))+1)
	for _, word := range words {
		for at := 0; at+4 <= len(word); at++ {
			c.starts[c.bucket(word[at:])+1]++
		}
	}
	for b := 1; b < len(c.starts); b++ {
		c.starts[b] += c.starts[b-1]
	}

	next := slices.Clone(c.starts)
	c.terms = make([]uint32, c.starts[len(c.starts)-1])
	for i, word := range words {
		for at := 0; at+4 <= len(word); at++ {
			b := c.bucket(word[at:])
			c.terms[next[b]] = terms[i]
			next[b]++
		}
	}
}

func (c *compoundIndex) bucket(text string) uint64 {
	return uint64(binary.LittleEndian.Uint32([]byte(text[:4]))*0x9E3779B1) * uint64(len(c.starts)-1) >> 32
}

// candidates returns terms that may contain text, in order and perhaps repeated. They are in the buckets of its
// first and last four bytes: comparing those costs less than reading the scattered terms of one.
func (c *compoundIndex) candidates(text string) (terms []uint32) {
	if len(text) < 4 || len(c.terms) == 0 {
		return nil
	}
	first, last := c.bucket(text), c.bucket(text[len(text)-4:])
	a, b := c.terms[c.starts[first]:c.starts[first+1]], c.terms[c.starts[last]:c.starts[last+1]]
	if first == last {
		return a
	}
	if len(b) < len(a) {
		a, b = b, a
	}
	for _, term := range a {
		if b = b[gallop(0, len(b), func(i int) bool { return b[i] < term }):]; len(b) > 0 && b[0] == term {
			terms = append(terms, term)
		}
	}
	return terms
}

// occursIn reports whether a posting list has a chunk that may contain compounds.
func (c *compoundIndex) occursIn(list []byte) bool {
	for p := readPostings(list); p.next(); {
		if c.chunks.has(uint32(p.chunk)) {
			return true
		}
	}
	return false
}

// assumesEnglish reports whether the documents of an unknown language are probably English. Their words then have
// no parts: "knowing" has nothing to do with "wing".
func (sc *scope) assumesEnglish() bool {
	return sc.assumed&^analysis.UnknownLanguage == analysis.LanguageOf("en")
}

// mayBeCompounded reports whether a posting list of a segment has an allowed chunk that may contain compounds.
func (sc *scope) mayBeCompounded(seg int, list []byte) bool {
	s := sc.view.segs[seg].seg
	for p := readPostings(list); p.next(); {
		chunk := uint32(p.chunk)
		if !s.compounds().chunks.has(chunk) || !sc.isAllowed(seg, chunk) {
			continue
		}
		if !sc.assumesEnglish() || s.chunkLanguages().of(chunk) != analysis.UnknownLanguage {
			return true
		}
	}
	return false
}

// compoundBytes estimates the size of the compound index, whether or not it is built.
func (s *Segment) compoundBytes() int64 {
	share := 0
	for language, chunks := range s.languageChunks {
		if writesClosedCompounds(language) {
			share += chunks
		}
	}
	d := &s.terms
	if share == 0 || d.len() == 0 {
		return 0
	}
	spellings := d.offsets[d.search(string(analysis.MarkSpelling+1))] - d.offsets[d.search(string(analysis.MarkSpelling))]
	return 4 * int64(spellings) * int64(share) / int64(s.Chunks())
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
	if terms := e.compoundTerms(t); len(terms) > 0 {
		return []alternative{{words: []forms{terms}, share: compoundShare}}
	}
	return nil
}

// compoundTerms returns the index terms of the compounds with a query word. Stemming many takes longer than the
// search, so a view keeps them for the searches that see all of it.
func (e *expander) compoundTerms(t *wordTerm) (terms forms) {
	const minCached, maxBytes = 8, 1 << 24
	frequent := t.df > frequentWordChunks && float64(t.df) > frequentWordShare*float64(e.view.population())
	if !t.Stem || t.Derived != 0 || utf8.RuneCountInString(t.Word) < minPartLetters ||
		frequent && e.hasEnoughMatches(t) {
		return nil
	}

	whole := !e.view.restricted && e.query.Filter == nil && e.query.Exclude == nil && e.count == e.chunks &&
		len(e.view.languagesFor(e.query.Language)) == len(e.view.languages)
	key := t.Word + string(rune(flagIf(e.assumesEnglish(), 1)|flagIf(t.Unfinished, 2)|flagIf(e.query.exhaustive, 4)))
	if known, ok := e.view.compounds.get(key); ok && whole {
		return slices.Clone(known)
	}

	for _, word := range e.compoundsWith(t) {
		terms = e.ownTerms(terms, word, true, func(l string) bool { return l == "" || writesClosedCompounds(l) })
	}
	if e.assumesEnglish() {
		terms = slices.DeleteFunc(terms, func(f analysis.Form) bool { return f.Languages == analysis.UnknownLanguage })
		for i := range terms {
			terms[i].Languages &^= analysis.UnknownLanguage
		}
	}

	if whole && len(terms) >= minCached {
		terms = compactForms(terms)
		e.view.compounds.put(key, slices.Clone(terms), 32*len(terms), min(maxBytes, 8*e.view.chunks))
	}
	return terms
}

// compoundsWith returns the words of visible documents that have a query word as a part.
func (e *expander) compoundsWith(t *wordTerm) []string {
	if !slices.ContainsFunc(e.view.segs, func(s segView) bool { return len(s.seg.compounds().terms) > 0 }) {
		return nil
	}
	word := analysis.StripAccents(t.Word)
	base := withoutEnding(word)

	found := e.wordsOfSegments(func(seg int) (found []string) {
		s := e.view.segs[seg].seg
		terms := s.compounds().candidates(base)
		for j := 0; j < len(terms) && (len(found) < maxCompounds || e.query.exhaustive); j++ {
			if j > 0 && terms[j] == terms[j-1] {
				continue
			}

			compound := string(s.terms.term(int(terms[j]))[1:])
			bare := analysis.StripAccents(compound)
			isPart := hasPart(bare, word, base) || t.Unfinished && startsLaterPart(bare, word)
			if isPart && e.mayBeCompounded(seg, s.terms.list(int(terms[j]))) {
				found = append(found, compound)
			}
		}
		return found
	})
	slices.Sort(found)
	return slices.Compact(found)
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
		case slices.Contains(partEndings, after):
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
		if utf8.RuneStart(word[at]) && canBePart(word[:at]) && e.isPartWord(withoutEnding(word[at:])) {
			last = word[at:]
		}
	}
	isKnown := e.isKnown(t)
	if isKnown && last == "" {
		return nil
	}

	for end := len(word) - max(len(last), minPartLetters); end >= minPartLetters && first == ""; end-- {
		if utf8.RuneStart(word[end]) && e.isPartWord(word[:end]) {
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
		if !utf8.RuneStart(word[end]) || !e.isPartWord(word[:end]) {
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
	return t.Unfinished && e.startsWord(last) || len(last) >= minPartLetters && e.isPartWord(withoutEnding(last))
}

// isPartWord reports whether a visible document in a language with compounds has an inflection of base. It is asked
// for each way to split each query word, so it compares numbers until it has a candidate.
func (e *expander) isPartWord(base string) bool {
	first, last := prefixKey(base), prefixKey(base+"\xff")

	for i := range e.view.segs {
		d, c := &e.view.segs[i].seg.terms, e.view.segs[i].seg.compounds()
		for j, _ := slices.BinarySearch(c.partKeys, first); j < len(c.parts) && c.partKeys[j] <= last; j++ {
			at := int(c.parts[j])
			rest, ok := bytes.CutPrefix(d.term(at)[1:], []byte(base))
			if ok && slices.Contains(partEndings, string(rest)) && e.mayBeCompounded(i, d.list(at)) {
				return true
			}
		}
	}
	return false
}
