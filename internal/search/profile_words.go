package search

import (
	"cmp"
	"slices"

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

	// The word may be in a name, in an opening, or in a date or metadata.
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
			// The frequency includes replaced versions, which must not count as other documents.
			if !dead || !v.masked {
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
	if !w.unlabeled && v.usesLabels() && s.hasLabel(d.doc, w.labels) {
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
