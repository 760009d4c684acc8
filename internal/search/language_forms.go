package search

import (
	"math/bits"
	"slices"

	"granary.dev/granary/internal/search/analysis"
)

// The terms of all languages share one dictionary, so the stem of a word in one language may be another word in
// the next: German makes "corn" of "corner". A form therefore matches only the documents of its own languages.

// A language is a main one if it has this many chunks, and one in mainLanguageShare of all.
const (
	minMainLanguageChunks = 3
	mainLanguageShare     = 5
)

// mainLanguages returns the languages that a document which is too short to tell is probably in.
func (v *View) mainLanguages() (main analysis.Languages) {
	for _, language := range v.languages {
		chunks := 0
		for i := range v.segs {
			chunks += v.segs[i].chunksInLanguage(language)
		}
		if chunks >= minMainLanguageChunks && chunks*mainLanguageShare >= v.population() {
			main |= analysis.LanguageOf(language)
		}
	}
	return main
}

// assuming extends a form to the documents of an unknown language, if it is of one that they are assumed to be in.
func assuming(assumed analysis.Languages, f analysis.Form) analysis.Form {
	if f.Languages&assumed != 0 {
		f.Languages |= analysis.UnknownLanguage
	}
	return f
}

// chunkLanguages has the language of each chunk of a segment.
type chunkLanguages struct {
	all    analysis.Languages
	bits   []uint8  // by chunk, the position of its language in a set; nil if all have the same
	chunks []bitmap // by that position
}

func (l *chunkLanguages) of(chunk uint32) analysis.Languages {
	if l.bits == nil {
		return l.all
	}
	return 1 << l.bits[chunk]
}

// ofAll returns the languages of some chunks.
func (l *chunkLanguages) ofAll(chunks *sparseBitmap) (found analysis.Languages) {
	if l.bits == nil {
		return l.all
	}
	for bit, inLanguage := range l.chunks {
		if inLanguage != nil && chunks.intersects(inLanguage) {
			found |= 1 << bit
		}
	}
	return found
}

// chunksOf returns the chunks in some languages, in a segment that has several. It must not be modified.
func (l *chunkLanguages) chunksOf(wanted analysis.Languages) (chunks bitmap) {
	for bit, inLanguage := range l.chunks {
		switch {
		case inLanguage == nil || wanted&(1<<bit) == 0:
		case chunks == nil:
			chunks = inLanguage
		default:
			chunks = slices.Clone(chunks)
			chunks.add(inLanguage)
		}
	}
	return chunks
}

// in returns the languages of the chunks of a list.
func (l *chunkLanguages) in(list *wordList) (found analysis.Languages) {
	if list.index != nil {
		return list.index.languages
	}
	p := readPostings(list.list)
	for p.next() {
		found |= l.of(uint32(p.chunk))
	}
	return found
}

// filter returns the postings of a short list that are in some languages.
func (l *chunkLanguages) filter(list []byte, wanted analysis.Languages) []byte {
	body, count := postingWriter{out: make([]byte, 0, len(list)), last: -1}, 0
	p := readPostings(list)
	for p.next() {
		if l.of(uint32(p.chunk))&wanted != 0 {
			body.add(uint32(p.chunk), p.freq)
			count++
		}
	}
	return slices.Concat(beginPostings(nil, count).out, body.out)
}

func (s *Segment) chunkLanguages() *chunkLanguages {
	return s.browse.languages.get(func() (*chunkLanguages, int64) {
		l := new(chunkLanguages)
		for _, language := range s.languages {
			l.all |= analysis.LanguageOf(language)
		}
		if bits.OnesCount32(uint32(l.all)) < 2 {
			return l, 0
		}

		l.bits = make([]uint8, 0, s.Chunks())
		l.chunks = make([]bitmap, 32)
		for doc := range s.docs {
			bit := uint8(bits.TrailingZeros32(uint32(analysis.LanguageOf(s.docs[doc].language))))
			for range s.chunksOf(uint32(doc)) {
				l.bits = append(l.bits, bit)
			}

			if l.chunks[bit] == nil {
				l.chunks[bit] = newBitmap(s.Chunks())
			}
			l.chunks[bit].setRange(s.docStart[doc], s.docStart[doc+1])
		}
		return l, int64(len(l.bits) + len(l.bits)/8*len(s.languages))
	})
}

// postingsIn returns the postings of term i in the documents that a form applies to.
func (s *Segment) postingsIn(i int, f analysis.Form) wordList {
	languages := s.chunkLanguages()
	if !f.AppliesTo(languages.all) {
		return wordList{}
	}

	l := s.postingsAt(i)
	if f.Languages == 0 || languages.all&^f.Languages == 0 {
		return l
	}

	// A form usually applies to all chunks of a list, or to none.
	present := languages.in(&l)
	wanted := present & f.Languages
	switch {
	case wanted == present:
		return l
	case wanted == 0:
		return wordList{}
	case l.index == nil:
		return wordList{list: languages.filter(l.list, wanted)}
	}
	return s.indexedList(listKey{i, wanted}, func() *listIndex { return l.index.partIn(languages.chunksOf(wanted)) })
}

// postingsOfForm is [Segment.postingsIn] for the term of a form.
func (s *Segment) postingsOfForm(f analysis.Form) wordList {
	at, ok := s.terms.find(f.Term)
	if !ok {
		return wordList{}
	}
	return s.postingsIn(at, f)
}
