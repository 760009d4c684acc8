package search

import (
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/anchor"
	"granary.dev/granary/internal/pipeline/markdown"
	"granary.dev/granary/internal/search/analysis"
)

// A query that consists of a document's title, or of a name that a reference page defines, asks for that place. The
// index has one term for each title and name, so the rule costs a search one lookup in each segment.

const (
	// maxTitleBytes is the length of the longest title that is indexed. Keyword search finds a longer one anyway.
	maxTitleBytes = 100
	// maxTitleMatches is how many places may share a title. More than that, and it identifies none of them.
	maxTitleMatches = 32
	// maxPromotedTitles is how many of them come first. The other hits keep their order below these.
	maxPromotedTitles = 3
)

// The grades of a title's term, which its postings hold as their frequency. Only the best grade found is promoted.
const (
	partialTitle = 1 // join for os.path.join, or a page's title without the name of its site
	fullTitle    = 2
)

// titleSeparators end the part of a web page's title that names the page itself.
var titleSeparators = []string{" | ", " — ", " – ", " - ", " · ", " ("}

// titleTerm returns the index term of a title or name, or "" if it has none. Case, accents and punctuation do not
// count, except for the signs that tell names apart: C, C++ and C#, or init and __init__. The term is a hash, because
// every document has a title.
func titleTerm(title string) string {
	if len(title) > maxTitleBytes {
		return ""
	}

	key := suggestionKey(title)
	if key == "" {
		return ""
	}

	for _, sign := range [...]string{"+", "#", "__"} {
		if strings.Contains(title, sign) {
			key += sign
		}
	}

	return string(analysis.MarkTitle) + strconv.FormatUint(xxhash.Sum64String(key), 36)
}

// addDocumentTitles indexes the title of a document, and the heading that it starts with, at its first chunk.
func (b *builder) addDocumentTitles(title string, first *pipeline.Chunk) {
	b.addTitle(title, fullTitle)
	if len(first.Headings) > 0 {
		b.addTitle(first.Headings[0], partialTitle)
	}

	own := title
	for _, separator := range titleSeparators {
		own, _, _ = strings.Cut(own, separator)
	}
	if own != title {
		b.addTitle(own, partialTitle)
	}
}

// addDefinedNames indexes the names that the headings in a chunk define.
func (b *builder) addDefinedNames(c *pipeline.Chunk) {
	if !markdown.HasAnchors(c.Layout) {
		return
	}

	for _, s := range markdown.Sections(*c) {
		d, ok := anchor.Defines(strings.TrimSpace(c.Text[s.Start:s.BodyStart]), s.Anchor)
		if !ok {
			continue
		}

		b.addTitle(d.Name, partialTitle)
		b.addTitle(d.Qualified, fullTitle)

		// Readers leave out leading modules: Path.exists for pathlib.Path.exists.
		for _, rest, more := strings.Cut(d.Qualified, "."); more; _, rest, more = strings.Cut(rest, ".") {
			b.addTitle(rest, partialTitle)
		}
	}
}

// addTitle adds the term of a title to the current chunk.
func (b *builder) addTitle(title string, grade uint32) {
	term := titleTerm(title)
	if term == "" {
		return
	}

	id := b.id(term)
	if b.freq[id] == 0 {
		b.touched = append(b.touched, id)
	}
	b.freq[id] = max(b.freq[id], grade)
}

// addTitleMatches adds the chunks that the whole query is the title of to the keyword candidates.
func (r *searchRun) addTitleMatches(words []scoredChunk) []scoredChunk {
	r.titled = r.findTitle(titleTerm(r.query.Text))
	for _, chunk := range r.titled {
		words = r.withCandidate(words, chunk)
	}

	return words
}

// findTitle returns the allowed chunks that have a title's term in its best grade, unless they are too many.
func (r *searchRun) findTitle(term string) []uint32 {
	if term == "" {
		return nil
	}

	var chunks []uint32
	best := uint32(partialTitle)
	for i := range r.view.segs {
		s := &r.view.segs[i]
		at, ok := s.seg.terms.find(term)
		if !ok {
			continue
		}

		for p := readPostings(s.seg.terms.list(at)); p.next(); {
			if p.freq < best || !r.isAllowed(i, uint32(p.chunk)) {
				continue
			}
			if p.freq > best {
				best, chunks = p.freq, chunks[:0]
			}

			if len(chunks) <= maxTitleMatches {
				chunks = append(chunks, s.base+uint32(p.chunk))
			} else if best == fullTitle {
				return nil
			}
		}
	}

	if len(chunks) > maxTitleMatches {
		return nil
	}

	return chunks
}

// promoteTitleMatches moves the best few chunks that the query is the title of to the top.
func (r *searchRun) promoteTitleMatches() {
	if len(r.titled) == 0 {
		return
	}

	var matches []*candidate
	rival := 0.0
	for i := range r.found {
		if c := &r.found[i]; slices.Contains(r.titled, c.chunk) {
			matches = append(matches, c)
		} else {
			rival = max(rival, c.score)
		}
	}
	if len(matches) == 0 {
		return
	}

	slices.SortFunc(matches, r.compare)
	for _, c := range matches[:min(len(matches), maxPromotedTitles)] {
		c.overtake(rival)
	}

	// One hit stays first after reranking, and among the hits of other knowledge bases.
	first := slices.MinFunc(matches, r.compare)
	for i := range r.found {
		r.found[i].sole = &r.found[i] == first
	}
}
