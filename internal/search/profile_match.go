package search

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"sort"
	"strings"
	"unicode"

	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/profile"
)

// docRef is a document of a view.
type docRef struct {
	seg int
	doc uint32
}

func (d docRef) compare(o docRef) int { return cmp.Or(d.seg-o.seg, int(d.doc)-int(o.doc)) }

// profileWord is a query word with the documents that have it in their profiles.
type profileWord struct {
	profile.Counts
	term   *wordTerm
	labels []uint64
	common bool // too many documents have it, and docs is empty
	// unlabeled means that no document has it in its name, date or metadata. It is set only for a common word.
	unlabeled bool
	docs      []profileEntry // sorted
}

type profileEntry struct {
	docRef
	chunks int // that count as having the word
}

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

// profileWords looks up the query words in the profiles of the visible documents.
func (v *View) profileWords(terms []wordTerm) []profileWord {
	const maxYears = 4
	var years []string
	for i := range terms {
		if w := terms[i].Word; isYear(w) && len(years) < maxYears {
			years = append(years, w)
		}
	}
	words := make([]profileWord, len(terms))
	buffer, labels := make([]profileEntry, 0, profile.MaxDocuments+1), make([]uint64, 0, 4*len(terms))
	for i := range terms {
		t, w := &terms[i], &words[i]
		labels = t.appendLabels(labels[len(labels):], years)
		*w = profileWord{Counts: profile.Counts{Total: int64(t.df)}, term: t, labels: labels}
		var counted int
		buffer, counted = v.appendProfileEntries(buffer[:0], w)
		if w.common = counted < 0; w.common {
			continue
		}
		w.docs, buffer = slices.Clip(buffer), buffer[len(buffer):]
		for _, e := range w.docs {
			w.Inside += int64(e.chunks)
			length := int64(v.segs[e.seg].seg.chunksOf(e.doc))
			w.Span, w.Longest = w.Span+length, max(w.Longest, length)
		}
		w.Total = w.Inside + int64(max(0, t.df-counted))
	}
	return words
}

// appendProfileEntries lists the documents with a word in their profiles. counted is their part of the word's
// document frequency, or -1 if there are more than [profile.MaxDocuments] entries.
func (v *View) appendProfileEntries(to []profileEntry, w *profileWord) (_ []profileEntry, counted int) {
	last, sorted := docRef{seg: -1}, true
	add := func(seg int, doc uint32, chunks int) bool {
		last, sorted = docRef{seg, doc}, sorted && (last.seg < seg || last.seg == seg && last.doc < doc)
		to = append(to, profileEntry{docRef{seg, doc}, chunks})
		return len(to) <= profile.MaxDocuments
	}
	records := v.profilesRecords()
	for _, n := range w.term.named {
		if !records && v.segs[n.seg].seg.isRecord(n.doc) {
			continue
		}
		chunks := v.segs[n.seg].seg.chunksOf(n.doc)
		counted += chunks
		if !add(n.seg, n.doc, chunks) {
			return to, -1
		}
	}
	for i := range w.term.lists {
		l := &w.term.lists[i]
		openings := v.segs[l.seg].openingsIn(l)
		if len(openings) > profile.MaxDocuments {
			return to, -1
		}
		for _, o := range openings {
			dead := v.segs[l.seg].deadDocs.has(o.doc)
			if !dead ||
				!v.restricted { // the frequency includes replaced versions, which must not count as other documents
				counted += int(o.chunks)
			}
			if !dead && !add(l.seg, o.doc, int(o.chunks)) {
				return to, -1
			}
		}
	}
	for d := range v.labeled(w.labels) {
		if !add(d.seg, d.doc, v.segs[d.seg].seg.labeledChunks(d.doc, w.term.Word)) {
			return to, -1
		}
	}
	if sorted { // as for most words, which are only in openings
		return to, counted
	}
	slices.SortFunc(to, func(a, b profileEntry) int { return cmp.Or(a.compare(b.docRef), b.chunks-a.chunks) })
	return slices.CompactFunc(to, func(a, b profileEntry) bool { return a.docRef == b.docRef }), counted
}

// countCommonLabels completes the totals of common words. It takes a step for each labeled document, so it is left
// out unless the query has an identifier.
func (v *View) countCommonLabels(words []profileWord) {
	const maxCounted = 1 << 16 // chunks
	for i := range words {
		w, labeled := &words[i], 0
		if !w.common {
			continue
		}
		for d := range v.labeled(w.labels) {
			labeled += v.segs[d.seg].seg.chunksOf(d.doc)
			if labeled >= maxCounted {
				break
			}
		}
		w.Total = max(w.Total, int64(min(labeled, maxCounted)))
		w.unlabeled = labeled == 0 && len(w.term.named) == 0 && len(w.labels) == len(w.term.Forms)
	}
}

// chunksWith returns how many chunks of a document count as having the word, or 0 if its profile lacks it.
func (w *profileWord) chunksWith(v *View, d docRef) (n int) {
	if !w.common {
		if at, ok := slices.BinarySearchFunc(w.docs, d, profileEntry.compare); ok {
			return w.docs[at].chunks
		}
		return 0
	}
	s := v.segs[d.seg].seg
	if !w.unlabeled && s.hasLabel(d.doc, w.labels) {
		n = s.labeledChunks(d.doc, w.term.Word)
	}
	for i := range w.term.lists {
		if l := &w.term.lists[i]; l.seg == d.seg {
			n = max(n, s.countFromOpening(l, d.doc))
		}
	}
	return n
}

// collection returns the size of the view.
func (v *View) collection() (c profile.Collection) {
	for i := range v.segs {
		s := &v.segs[i]
		c.Documents += int64(len(s.seg.docs) - s.deadCount)
	}
	c.Chunks = int64(v.population())
	return c
}

// profileStatistics returns the view's part of [Corpus.Profiles], without Best.
func (v *View) profileStatistics(terms []wordTerm) profile.Statistics {
	out, words := profile.Statistics{Documents: v.collection().Documents}, v.profileWords(terms)
	v.countCommonLabels(words)
	for _, w := range words {
		put(&out.Words, w.term.Word, w.Counts)
	}
	return out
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

// Similar chunks of other documents may fill the candidate lists, so the best matched documents get their own.
const (
	maxSearchedDocuments = 4
	minSearchedMatch     = 0.5
	documentCandidates   = 32 // of one document, in each list
)

// addMatchedDocuments adds candidates of the best matched documents to both lists.
func (r *searchRun) addMatchedDocuments(
	ctx context.Context,
	words []scoredChunk,
	near []neighbor,
) (_ []scoredChunk, _ []neighbor, err error) {
	best := slices.DeleteFunc(slices.Clone(r.result.matches.documents), func(d matchedDocument) bool {
		return d.match < minSearchedMatch
	})
	slices.SortFunc(best, func(a, b matchedDocument) int {
		return cmp.Or(
			cmp.Compare(b.match, a.match),
			cmp.Compare(b.score, a.score),
			r.view.compareChunks(a.chunks.from, b.chunks.from),
		)
	})
	var left []bitmap
	limit := 0
	for _, d := range best[:min(len(best), maxSearchedDocuments)] {
		chunks := r.missingChunks(&d, words, near)
		if len(chunks) == 0 || len(chunks) <= documentCandidates && r.external == nil { // faster than a search
			for _, c := range chunks {
				words = append(words, scoredChunk{chunk: c, score: r.words.score(c)})
			}
			continue
		}
		for len(left) < len(r.view.segs) {
			left = append(left, newBitmap(r.view.segs[len(left)].seg.Chunks()))
		}
		for _, c := range chunks {
			left[d.seg].set(c - r.view.segs[d.seg].base)
		}
		limit += documentCandidates
	}
	if limit == 0 {
		return words, near, nil
	}
	return r.addCandidates(ctx, left, limit, words, near)
}

// missingChunks returns the allowed chunks of a document that are in neither list.
func (r *searchRun) missingChunks(d *matchedDocument, words []scoredChunk, near []neighbor) (out []uint32) {
	taken := newBitmap(int(d.chunks.to - d.chunks.from))
	take := func(c uint32) {
		if d.chunks.from <= c && c < d.chunks.to {
			taken.set(c - d.chunks.from)
		}
	}
	for _, w := range words {
		take(w.chunk)
	}
	for _, n := range near {
		take(n.chunk)
	}
	for c := d.chunks.from; c < d.chunks.to; c++ {
		if !taken.has(c-d.chunks.from) && r.isAllowed(d.seg, c-r.view.segs[d.seg].base) {
			out = append(out, c)
		}
	}
	return out
}

// discountIdentifiers lowers the weights of the words that lift their documents. Among the chunks of a company's
// report, its name says little.
func (m *documentMatches) discountIdentifiers(terms []wordTerm) {
	for _, id := range m.identifiers {
		terms[slices.IndexFunc(terms, func(t wordTerm) bool { return t.Word == id.word })].idf *= 1 - id.lift*id.Reach()/2
	}
}

// markMatchedDocuments gives each candidate the lift of its document, and the identifiers that it implies.
func (r *searchRun) markMatchedDocuments() {
	m := &r.result.matches
	for _, id := range m.identifiers {
		t := &wordTerm{idf: id.idf} // a long query drops the words that no text has
		if at := slices.IndexFunc(r.terms, func(t wordTerm) bool { return t.Word == id.word }); at >= 0 {
			t = &r.terms[at]
		}
		for i := range r.found {
			c := &r.found[i]
			if d := m.of(c.chunk); d.isIdentifiedBy(id.word) {
				c.lift = max(c.lift, d.lift)
				if !r.view.hasInText(t, c.chunk) {
					c.implied += t.idf * d.match * id.Implied(int(d.chunks.to-d.chunks.from))
				}
			}
			if c.lift < id.lift && (!id.IsLong() || !isYear(id.word)) && c.bm25 > 0 &&
				id.IsMention(r.view.documentLength(c.chunk)) &&
				r.view.hasInText(t, c.chunk) {
				c.lift = id.lift
			}
		}
	}
}

// documentLength returns the number of chunks in the document that has a chunk.
func (v *View) documentLength(chunk uint32) int {
	s := v.segmentOf(chunk)
	return s.seg.chunksOf(s.seg.docOf(chunk - s.base))
}

// liftMatchedDocuments raises the fused scores of their chunks.
//
// The constants of the boost suit scores that consist mostly of keywords. Cosines lie much closer together, so with
// a low keyword weight the full lift would act as a filter, while implied words would count for nothing.
func (r *searchRun) liftMatchedDocuments() {
	m, w := &r.result.matches, namedKeywordWeight
	if len(m.identifiers) == 0 {
		return
	}
	if r.result.Plan.Mode == ModeHybrid && r.query.Fusion == FusionConvex {
		w = min(w, r.result.Plan.KeywordWeight)
	}
	strength := math.Pow(w/namedKeywordWeight, 1.5)
	for i := range r.found {
		c := &r.found[i]
		if r.bound > 0 {
			c.score += (1 - c.score) * min(1, 2*m.focus*(namedKeywordWeight-w)*c.implied/r.bound)
		}
		c.score = profile.Lift(c.score, c.lift*strength)
	}
}
