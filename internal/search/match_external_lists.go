package search

import (
	"iter"
	"math/bits"
)

// An external store knows neither rules nor metadata, so a restriction reaches it as a list of ids. Each search
// derives that list from its own view, which is why a changed rule applies at once.

const (
	// maxShortList is the length up to which a list of ids adds little to the cost of a request.
	maxShortList = 1000
	// maxListedChunks bounds the chunks that are listed one by one, because a filter on pages can allow millions.
	// Beyond it, their documents are listed instead. The number of listed documents has no bound.
	maxListedChunks = 100_000
)

// restriction is a set of allowed chunks, with the sizes that decide how to describe it to an external store.
type restriction struct {
	view    *View
	allowed []bitmap

	chunks        int // allowed
	whole         int // documents whose chunks are all allowed
	partialChunks int // allowed chunks of the other documents
	filteredOut   int // live documents without an allowed chunk
	dead          int // documents that are deleted, replaced, or hidden from the reader
}

// restrictedDocument is a document of the view under a restriction.
type restrictedDocument struct {
	*docMeta
	segment  int
	from, to uint32 // its chunks within the segment
	allowed  int    // how many of them
	isDead   bool
}

func (d restrictedDocument) length() int { return int(d.to - d.from) }

func (v *View) newRestriction(allowed []bitmap) *restriction {
	r := &restriction{view: v, allowed: allowed}
	for d := range r.documents() {
		r.chunks += d.allowed
		switch {
		case d.isDead:
			r.dead++
		case d.allowed == 0:
			r.filteredOut++
		case d.allowed == d.length():
			r.whole++
		default:
			r.partialChunks += d.allowed
		}
	}
	return r
}

// documents yields the live and dead documents that have chunks.
func (r *restriction) documents() iter.Seq[restrictedDocument] {
	return func(yield func(restrictedDocument) bool) {
		for i := range r.view.segs {
			s := &r.view.segs[i]
			for doc := range s.seg.docs {
				d := restrictedDocument{
					docMeta: &s.seg.docs[doc],
					segment: i,
					from:    s.seg.docStart[doc],
					to:      s.seg.docStart[doc+1],
					isDead:  s.deadDocs.has(uint32(doc)),
				}
				if !d.isDead {
					d.allowed = countAllowed(r.allowed[i], d.from, d.to)
				}
				if d.length() > 0 && !yield(d) {
					return
				}
			}
		}
	}
}

// countAllowed counts the members in [from, to) of a filter, for which nil means all.
func countAllowed(filter bitmap, from, to uint32) (n int) {
	for from < to {
		width := min(64-from&63, to-from)
		word := filter.word(int(from>>6)) >> (from & 63)
		n += bits.OnesCount64(word << (64 - width))
		from += width
	}
	return n
}

// allowListLength returns the number of ids that describe the restriction exactly.
func (r *restriction) allowListLength() int { return r.whole + r.partialChunks }

// allowList returns a request that only the documents with allowed chunks can match.
func (r *restriction) allowList() ExternalRequest {
	ask := ExternalRequest{Attempts: make([]string, 0, r.whole)}
	for d := range r.documents() {
		switch {
		case d.allowed == 0:
		case d.allowed == d.length() || r.partialChunks > maxListedChunks:
			ask.Attempts = append(ask.Attempts, d.attempt)
			ask.Matches += d.length()
		default:
			for c := d.from; c < d.to; c++ {
				if r.allowed[d.segment].has(c) {
					ref := ChunkRef{DocumentID: d.id, Attempt: d.attempt, Ordinal: int(c - d.from)}
					ask.Chunks = append(ask.Chunks, ref)
				}
			}
			ask.Matches += d.allowed
		}
	}
	return ask
}

// denyList returns a request that all allowed chunks match. It excludes other documents only if they are few.
func (r *restriction) denyList() ExternalRequest {
	ask := ExternalRequest{Except: true, Matches: r.view.Chunks()}
	if r.filteredOut > maxShortList {
		return ask
	}

	listDead := r.filteredOut+r.dead <= maxShortList
	for d := range r.documents() {
		if d.allowed > 0 || d.isDead && !listDead {
			continue
		}

		ask.Matches -= d.length()
		if !d.isDead || !r.hasLiveCopy(d) {
			ask.Attempts = append(ask.Attempts, d.attempt)
		}
	}
	return ask
}

// hasLiveCopy reports whether the attempt of a dead document was indexed again, as it is once it has been embedded.
func (r *restriction) hasLiveCopy(d restrictedDocument) bool {
	_, attempt, ok := r.view.Live(d.id)
	return ok && attempt == d.attempt
}
