package search

import (
	"maps"
	"slices"
	"sort"
	"strings"
	"unicode"

	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/profile"
)

// matchedDocument is a document that the query names.
type matchedDocument struct {
	docRef
	identifiers []string
	score       float64
	chunks      chunkRange // numbered within the view
	match       float64    // see [profile.Collection.Match]
	lift        float64    // see [profile.Lift]
	focus       float64    // the match times [profile.Counts.Focus]
}

// isIdentifiedBy reports whether a query word names the document, which may be nil.
func (d *matchedDocument) isIdentifiedBy(word string) bool {
	return d != nil && slices.Contains(d.identifiers, word)
}

// documentMatches are the documents that a query names.
type documentMatches struct {
	documents   []matchedDocument // in the order of their chunks
	identifiers []identifier
	best        map[string]float64 // see [profile.Statistics]
	lift, focus float64            // the highest in all indexes of a search; lift counts only long documents
}

// identifier is a query word that names documents.
type identifier struct {
	profile.Counts
	word string
	lift float64 // of its best document
	idf  float64
}

// of returns the matched document that has a chunk, or nil.
func (m *documentMatches) of(chunk uint32) *matchedDocument {
	at := sort.Search(len(m.documents), func(i int) bool { return chunk < m.documents[i].chunks.to })
	if at == len(m.documents) || chunk < m.documents[at].chunks.from {
		return nil
	}
	return &m.documents[at]
}

// matchDocuments finds the allowed documents that the query names. A single word asks for itself.
func (r *searchRun) matchDocuments(terms []wordTerm) (m documentMatches) {
	if w := r.query.KeywordWeight; isOneWord(terms) || r.query.Mode == ModeHybrid && w != nil && *w == 0 {
		return m
	}
	if r.query.NoDocumentBoost || r.query.Corpus == nil && !r.view.hasProfiles() {
		return m
	}
	words, all := r.view.profileWords(terms), r.view.collection()
	if c := r.query.Corpus; c != nil {
		all, m.best = profile.Collection{Documents: c.Profiles.Documents, Chunks: c.Chunks}, maps.Clone(c.Profiles.Best)
		for i := range words {
			words[i].Counts = c.Profiles.Words[terms[i].Word]
		}
	}
	if m.documents = r.identifiedDocuments(words, all); len(m.documents) > 0 {
		r.view.countCommonLabels(words)
	}
	for i := range m.documents {
		d := &m.documents[i]
		for j := range words {
			if n := words[j].chunksWith(r.view, d.docRef); n > 0 {
				d.score += all.Weight(words[j].Counts, n, int(d.chunks.to-d.chunks.from))
			}
		}
		for _, word := range d.identifiers {
			put(&m.best, word, max(m.best[word], d.score))
		}
	}
	m.rate(words, all)
	return m
}

// isOneWord reports whether a query has at most one word, apart from corrections.
func isOneWord(terms []wordTerm) bool {
	return len(terms) < 2 ||
		len(terms) == 2 &&
			(terms[1].Derived == analysis.DerivedCorrection || terms[1].Derived == analysis.DerivedVariant)
}

// rate turns the scores into matches, and drops the documents without one.
func (m *documentMatches) rate(words []profileWord, all profile.Collection) {
	top := 0.0
	for _, score := range m.best {
		top = max(top, score)
	}
	for _, w := range words {
		rival := m.best[w.term.Word]
		match := all.Match(rival, rival, top)
		if match == 0 {
			continue
		}
		if m.focus = max(m.focus, match*w.Focus()); w.IsLong() {
			m.lift = max(m.lift, match*w.Reach())
		}
		m.identifiers = append(
			m.identifiers,
			identifier{w.Counts, w.term.Word, match * w.Reach(), idf(int(min(w.Total, all.Chunks)), int(all.Chunks))},
		)
		for i := range m.documents {
			if d := &m.documents[i]; d.isIdentifiedBy(w.term.Word) {
				match := all.Match(d.score, rival, top)
				d.match, d.lift, d.focus = max(
					d.match,
					match,
				), max(
					d.lift,
					match*w.Reach(),
				), max(
					d.focus,
					match*w.Focus(),
				)
			}
		}
	}
	m.documents = slices.DeleteFunc(m.documents, func(d matchedDocument) bool { return d.match == 0 })
}

// identifiedDocuments returns the allowed documents with an identifier in their profiles, in the view's order.
func (r *searchRun) identifiedDocuments(words []profileWord, all profile.Collection) (out []matchedDocument) {
	type mention struct {
		docRef
		word string
	}
	var mentions []mention
	hasName := false // of long documents; a year then only chooses among them
	for _, w := range words {
		if !all.IsIdentifier(w.Counts) ||
			w.IsWeak() && isWrittenAsCommonWord(r.query.Corrections.ForHighlights(r.query.Text), w.term.Word) {
			continue
		}
		hasName, mentions = hasName || w.IsLong() && !isYear(w.term.Word), slices.Grow(mentions, len(w.docs))
		for _, e := range w.docs {
			if _, ok := r.firstAllowedOf(namedDoc{seg: e.seg, doc: e.doc}); ok {
				mentions = append(mentions, mention{e.docRef, w.term.Word})
			}
		}
	}
	slices.SortStableFunc(mentions, func(a, b mention) int { return a.compare(b.docRef) })
	identifiers := make([]string, len(mentions))
	out = make([]matchedDocument, 0, len(mentions))
	for i, d := range mentions {
		if identifiers[i] = d.word; i == 0 || d.docRef != mentions[i-1].docRef {
			s := &r.view.segs[d.seg]
			out = append(out, matchedDocument{
				docRef: d.docRef,
				chunks: chunkRange{s.base + s.seg.docStart[d.doc], s.base + s.seg.docStart[d.doc+1]},
			})
		}
		last := &out[len(out)-1]
		last.identifiers = identifiers[i-len(last.identifiers) : i+1]
	}
	return slices.DeleteFunc(out, func(d matchedDocument) bool {
		return hasName && !slices.ContainsFunc(d.identifiers, func(w string) bool { return !isYear(w) })
	})
}

// isWrittenAsCommonWord reports whether a query has a word in lower case, although it capitalizes others.
func isWrittenAsCommonWord(query, word string) bool {
	lower, capitals := false, false
	for i, w := range strings.FieldsFunc(query, func(r rune) bool { return !unicode.IsLetter(r) }) {
		lower = lower || w == word && strings.ContainsFunc(w, unicode.IsLower)
		capitals = capitals || i > 0 && len(w) > 1 && strings.ContainsFunc(w, unicode.IsUpper)
	}
	return lower && capitals
}
