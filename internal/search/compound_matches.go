package search

import (
	"maps"
	"slices"
	"sort"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/english"
)

// Whether a chunk has a compound with some word depends only on its own document. All readers therefore share the
// matches of a segment, and apply their masks to them as to any posting list (INV17).

// compoundMatches are the places in a segment where a word is a part of a compound. They are immutable.
type compoundMatches struct {
	list []byte        // the postings of all those compounds
	uses []compoundUse // ordered by document
}

// compoundUse says that a document has a compound, and under which term. It sorts by document.
type compoundUse uint64

func (u compoundUse) doc() uint32 { return uint32(u >> 32) }

func (u compoundUse) term() int { return int(uint32(u)) }

const (
	// minCachedCompounds is the number of candidates from which checking them costs more than caching the result.
	minCachedCompounds = 8
	// compoundMatchesShare limits the cached matches of a segment to this fraction of its postings.
	compoundMatchesShare = 2
)

// matchCompounds finds the compounds with a part, also those in deleted and hidden documents.
func (s *Segment) matchCompounds(part compoundPart) compoundMatches {
	cache := &s.terms.cache.compoundMatches
	if m, ok := cache.get(part); ok {
		return m
	}

	f := compoundFinder{seg: s, index: s.compounds(), part: part}
	candidates := f.index.candidates(part.base)
	f.expectCompounds(candidates)
	for i, at := range candidates {
		if i == 0 || at != candidates[i-1] {
			f.addSpelling(at)
		}
	}

	m := f.matches()
	if len(candidates) >= minCachedCompounds {
		const fixed = 128 // the headers of the key and of the matches
		bytes := fixed + 2*len(part.word) + cap(m.list) + 8*cap(m.uses)
		cache.put(part, m, bytes, s.terms.postingBytes()/compoundMatchesShare)
	}
	return m
}

// compoundFinder builds the [compoundMatches] of one part.
type compoundFinder struct {
	seg      *Segment
	index    *compoundIndex
	part     compoundPart
	stemmers [len(compoundLanguages)]*analysis.Stemmer
	stems    map[[2]string]string // by language and word

	found []uint64 // a term in the upper half, and a document in the lower one
}

// addSpelling adds the documents in which a word of the index is a compound with the part.
func (f *compoundFinder) addSpelling(at uint32) {
	s, spelling := f.seg, int(f.index.parts[at])
	word := f.index.word(&s.terms, int(at))
	bare := analysis.StripAccents(word)

	isPart := f.part.isIn(bare)
	if !isPart && !startsLaterPart(bare, f.part.base) {
		return
	}

	// Most documents with a word have the same language, so the term is rarely looked up twice.
	var stemmer *analysis.Stemmer
	term, matches := 0, false
	p := readPostings(s.terms.list(spelling))
	for p.next() {
		chunk := uint32(p.chunk)
		if !f.index.chunks.has(chunk) {
			continue
		}

		doc := s.docOf(chunk)
		if own := f.stemmerOf(doc); own != stemmer {
			stemmer = own
			if matches = isPart || f.endsInInflection(bare, stemmer); matches {
				term, matches = f.termOf(at, word, stemmer)
			}
		}
		if matches && !f.isEnglishLookalike(bare, stemmer.Language, doc, chunk) {
			f.found = append(f.found, uint64(term)<<32|uint64(doc))
		}
	}
}

// endsInInflection reports whether a compound ends in a form of the part that only a stemmer knows: talo, kerrostalossa.
func (f *compoundFinder) endsInInflection(compound string, stemmer *analysis.Stemmer) bool {
	at := strings.LastIndex(compound, f.part.base)
	return at > 0 && f.stem(compound[at:], stemmer) == f.stem(f.part.word, stemmer)
}

// stem memoizes its results, because thousands of compounds end in the same few words.
func (f *compoundFinder) stem(word string, stemmer *analysis.Stemmer) string {
	key := [2]string{stemmer.Language, word}
	stem, ok := f.stems[key]
	if !ok {
		stem = stemmer.Stem(word)
		put(&f.stems, key, stem)
	}
	return stem
}

// stemmerOf returns the stemmer of a document that may contain compounds.
func (f *compoundFinder) stemmerOf(doc uint32) *analysis.Stemmer {
	at := f.index.languageOf[doc]
	if f.stemmers[at] == nil {
		f.stemmers[at] = analysis.NewStemmer(compoundLanguages[at])
	}
	return f.stemmers[at]
}

// isEnglishLookalike reports whether a document whose language is in doubt has the letters of the part by accident.
func (f *compoundFinder) isEnglishLookalike(word, language string, doc, chunk uint32) bool {
	isUnknown := language == ""
	switch {
	case isUnknown && f.part.assumesEnglish:
		return true
	case !isUnknown && !f.seg.isRecord(doc), !english.IsWord(word):
		return false
	}

	// An article must not cost a record's name its matches: "child" finds "The Boxcar Children" like "Little Children".
	isEnglishSentence := f.index.english.has(chunk) && f.seg.docs[doc].mediaType != kb.RecordType
	return isEnglishSentence || !f.part.isInEnglish(word)
}

// termOf returns the term under which a language indexes a spelling. Stemming would take most of the time of a search.
func (f *compoundFinder) termOf(at uint32, word string, stemmer *analysis.Stemmer) (term int, ok bool) {
	language := uint64(analysis.LanguageOf(stemmer.Language))
	if known := f.index.stems[at].Load(); known>>32 == language {
		return int(uint32(known)), true
	}

	if term, ok = f.seg.terms.findAlone(stemmer.FormOf(word, true).Term); ok {
		f.index.stems[at].Store(language<<32 | uint64(term))
	}
	return term, ok
}

// matches reads the postings of the terms that were found, as far as they are in the documents that were found.
func (f *compoundFinder) matches() (m compoundMatches) {
	slices.Sort(f.found)
	found, s := slices.Compact(f.found), f.seg

	var p postingReader
	chunks := make([]occurrence, 0, 3*len(found))
	m.uses = make([]compoundUse, len(found))
	for i, pair := range found {
		use := compoundUse(pair<<32 | pair>>32)
		if m.uses[i] = use; i == 0 || m.uses[i-1].term() != use.term() {
			p = readPostings(s.terms.list(use.term()))
		}

		from, to := int64(s.docStart[use.doc()]), int64(s.docStart[use.doc()+1])
		for more := true; more && p.chunk < to; more = p.next() {
			if p.chunk >= from {
				chunks = append(chunks, occurrence{chunk: uint32(p.chunk), freq: p.freq})
			}
		}
	}
	if len(chunks) == 0 {
		return compoundMatches{}
	}

	slices.Sort(m.uses)
	m.list = shrinkToFit(appendPostings(make([]byte, 0, 2*len(chunks)), sumByChunk(chunks, s.Chunks())))
	return m
}

// occurrences decodes the matches, except those in some chunks.
func (m *compoundMatches) occurrences(except bitmap) []occurrence {
	found := make([]occurrence, 0, postingCount(m.list))
	p := readPostings(m.list)
	for p.next() {
		if !except.has(uint32(p.chunk)) {
			found = append(found, occurrence{chunk: uint32(p.chunk), freq: p.freq})
		}
	}
	return found
}

// compoundsIn returns the terms of a document's compounds with a query word.
func (x *expansion) compoundsIn(v *View, d docRef, word string) (terms []string) {
	for _, bySegment := range x.compounds[word] {
		uses := bySegment[d.seg].uses
		at := sort.Search(len(uses), func(i int) bool { return uses[i].doc() >= d.doc })
		for ; at < len(uses) && uses[at].doc() == d.doc; at++ {
			terms = append(terms, string(v.segs[d.seg].seg.terms.term(uses[at].term())))
		}
	}
	return terms
}

// termsIn returns [Result.Expansions] for some documents. Those of all documents could be many thousands.
func (x *expansion) termsIn(v *View, docs []docRef) map[string][]string {
	all := maps.Clone(x.indexTerms)
	for word := range x.compounds {
		var terms []string
		for _, d := range docs {
			terms = append(terms, x.compoundsIn(v, d, word)...)
		}

		if slices.Sort(terms); len(terms) > 0 {
			put(&all, word, slices.Concat(all[word], slices.Compact(terms)))
		}
	}
	return all
}

// addCompoundsOfHits completes [Result.Expansions], once the hits are known.
func (r *Result) addCompoundsOfHits() {
	if r.expansion != nil && len(r.expansion.compounds) > 0 {
		docs := make([]docRef, len(r.Hits))
		for i := range r.Hits {
			docs[i] = docRef(r.view.documentOf(r.Hits[i].chunk))
		}
		r.Expansions = r.expansion.termsIn(r.view, docs)
	}
}
