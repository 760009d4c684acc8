package search

import (
	"bytes"
	"fmt"
	"iter"
	"math/bits"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/profile"
)

// The profiles of documents are not stored. Names have their own index, the title and the opening text are in
// the postings of a document's first chunks, and the words of dates and metadata (labels) are indexed in memory.

const (
	maxOpeningChunks = 3
	maxDatedChunks   = 150     // see [Segment.labeledChunks]
	maxLabelBytes    = 128     // a longer metadata value is prose
	maxLabels        = 32      // of one document
	labelBlock       = 1 << 14 // documents whose labels are indexed again if one of them changes

	// A record is a document of one chunk. It gains little from a profile, and has none in a view of more documents than this.
	maxProfiledRecords = 10_000
)

// profileIndex holds what a segment needs to find documents by their profiles.
type profileIndex struct {
	once     sync.Once
	openings bitmap // chunks; nil if no document has an opening
	// The labels by block of documents, as sorted keys of a [nameIndex].
	labels       []derived[[]uint64] // nil if all documents are records
	recordLabels []derived[[]uint64]
	bytes        atomic.Int64
}

func (v *View) profilesRecords() bool { return v.collection().Documents <= maxProfiledRecords }

// hasProfiles reports whether any document may have a profile.
func (v *View) hasProfiles() bool {
	return v.profilesRecords() || slices.ContainsFunc(v.segs, func(s segView) bool {
		return s.seg.profiles().labels != nil
	})
}

func (s *Segment) isRecord(doc uint32) bool { return s.chunksOf(doc) <= 1 }

// labelBlocks returns the labels of the records, or those of the other documents.
func (s *Segment) labelBlocks(records bool) []derived[[]uint64] {
	if records {
		return s.profiles().recordLabels
	}
	return s.profiles().labels
}

func (s *Segment) profiles() *profileIndex {
	p := &s.browse.profiles
	p.once.Do(func() {
		p.recordLabels = make([]derived[[]uint64], (len(s.docs)+labelBlock-1)/labelBlock)
		for doc := range s.docs {
			if p.labels == nil && !s.isRecord(uint32(doc)) {
				p.labels = make([]derived[[]uint64], len(p.recordLabels))
			}
			if from, to := s.openingOf(uint32(doc)); from < to {
				if p.openings == nil {
					p.openings = newBitmap(s.Chunks())
				}
				p.openings.setRange(from, to)
			}
		}
		p.bytes.Add(8 * int64(len(p.openings)))
	})
	return p
}

// openingOf returns the first chunks of a document, at most a third of them.
func (s *Segment) openingOf(doc uint32) (from, to uint32) {
	return s.docStart[doc], s.docStart[doc] + uint32(min(maxOpeningChunks, s.chunksOf(doc)/3))
}

func (s *Segment) chunksOf(doc uint32) int { return int(s.docStart[doc+1] - s.docStart[doc]) }

// opening is a document whose opening has a term, and the number of all its chunks with that term.
type opening struct{ doc, chunks uint32 }

// openingsIn returns the documents whose openings are in a posting list; some may be dead. It stops after one more
// than [profile.MaxDocuments].
func (s *segView) openingsIn(l *wordList) []opening {
	if s.seg.profiles().openings == nil {
		return nil
	}
	found := s.seg.cachedOpenings(l)
	if len(found) > profile.MaxDocuments &&
		slices.ContainsFunc(found, func(o opening) bool { return s.deadDocs.has(o.doc) }) {
		return s.seg.readOpenings(l, s.deadChunks) // hidden documents must not count towards the limit (INV17)
	}
	return found
}

func (s *Segment) cachedOpenings(l *wordList) []opening {
	if l.index == nil {
		return s.readOpenings(l, nil)
	}
	l.index.openingsOnce.Do(func() { l.index.openings = s.readOpenings(l, nil) })
	return l.index.openings
}

// readOpenings leaves out the documents of some chunks, which may be nil.
func (s *Segment) readOpenings(l *wordList, except bitmap) (found []opening) {
	openings, buffer := s.profiles().openings, newSparseBitmap(minCachedPostings)
	members := l.memberSet(&buffer)

	end := uint32(0) // of the last document that was found
	for i, at := range members.at {
		word := members.words[i] & openings[at]
		if except != nil {
			word &^= except[at]
		}

		for ; word != 0; word &= word - 1 {
			chunk := at<<6 + uint32(bits.TrailingZeros64(word))
			if chunk < end {
				continue
			}

			doc := s.docOf(chunk)
			end = s.docStart[doc+1]
			found = append(found, opening{doc, uint32(members.countRange(i, chunk, end))})
			if len(found) > profile.MaxDocuments {
				return found
			}
		}
	}
	return found
}

// countFromOpening returns how many chunks of a document are in a posting list, or 0 if its opening is not.
func (s *Segment) countFromOpening(l *wordList, doc uint32) (n int) {
	from, end := s.openingOf(doc)
	if from == end {
		return 0
	}
	if l.dense != nil {
		if !slices.ContainsFunc(l.dense[from:end], func(f uint8) bool { return f > 0 }) {
			return 0
		}
		all := l.dense[from:s.docStart[doc+1]]
		return len(all) - bytes.Count(all, []byte{0})
	}
	for p := l.seek(from); p.next() && p.chunk < int64(end); {
		if p.chunk >= int64(from) {
			n, end = n+1, s.docStart[doc+1]
		}
	}
	return n
}

// labeled yields the live documents that have one of the labels, which are keys without a document.
func (v *View) labeled(labels []uint64) iter.Seq[docRef] {
	return func(yield func(docRef) bool) {
		if !v.usesLabels() {
			return
		}

		records := v.profilesRecords()
		for seg := range v.segs {
			if !v.yieldLabeled(seg, false, labels, yield) || records && !v.yieldLabeled(seg, true, labels, yield) {
				return
			}
		}
	}
}

func (v *View) yieldLabeled(seg int, records bool, labels []uint64, yield func(docRef) bool) bool {
	s := &v.segs[seg]
	for block := range s.seg.labelBlocks(records) {
		keys := s.seg.labelsOf(block, records)
		for _, label := range labels {
			for i, _ := slices.BinarySearch(keys, label); i < len(keys) && keys[i]>>docBits == label>>docBits; i++ {
				if doc := uint32(keys[i] - label); !s.deadDocs.has(doc) && !yield(docRef{seg, doc}) {
					return false
				}
			}
		}
	}
	return true
}

// hasLabel reports whether a document has one of the labels in its date, metadata or name.
func (s *Segment) hasLabel(doc uint32, labels []uint64) bool {
	keys := s.labelsOf(int(doc/labelBlock), s.isRecord(doc))
	s.names.mu.RLock()
	defer s.names.mu.RUnlock()
	return slices.ContainsFunc(labels, func(label uint64) bool {
		_, labeled := slices.BinarySearch(keys, label|uint64(doc))
		_, named := slices.BinarySearch(s.names.keys, label|uint64(doc))
		return labeled || named
	})
}

func (s *Segment) labelsOf(block int, records bool) []uint64 {
	labels := &s.labelBlocks(records)[block]
	return labels.get(func() ([]uint64, int64) {
		keys := s.buildLabels(block*labelBlock, min(len(s.docs), (block+1)*labelBlock), records)
		size := 8 * int64(len(keys))
		s.profiles().bytes.Add(size - labels.bytes.Load())
		return keys, size
	})
}

// indexLabels spares the first search of a large segment the wait.
func (s *Segment) indexLabels() {
	for block := range len(s.labelBlocks(false)) - 1 {
		s.labelsOf(block, false)
	}
}

// buildLabels returns the sorted keys of the records in [from, to), or those of the other documents.
func (s *Segment) buildLabels(from, to int, records bool) (keys []uint64) {
	analyzed := make(map[[2]string][]uint64) // by language and value
	for doc := from; doc < to; doc++ {
		if s.isRecord(uint32(doc)) != records {
			continue
		}
		desc, language, first := s.descs[doc].Load(), s.docs[doc].language, len(keys)
		keys = appendDateLabels(keys, desc.date)
		for e := range desc.metadata.All {
			if s.docs[doc].mediaType == kb.RecordType { // its searched fields are in its text
				break
			}
			if len(e.Value) > maxLabelBytes || e.Type == kb.ValueBoolean || isSmallNumber(e.Value) {
				continue
			}
			if e.Type == kb.ValueTime {
				e.Value, _, _ = strings.Cut(e.Value, "-") // the year
			}
			labels, known := analyzed[[2]string{language, e.Value}]
			if !known {
				labels = appendNameKeys(nil, 0, e.Value, analysis.NewStemmer(language))
				analyzed[[2]string{language, e.Value}] = labels
			}
			keys = append(keys, labels...)
		}
		keys = keys[:min(len(keys), first+maxLabels)]
		for i := first; i < len(keys); i++ {
			keys[i] |= uint64(doc)
		}
	}
	return newNameIndex(keys).keys
}

// appendDateLabels appends 2025, 2025-03 and 2025-03-14.
func appendDateLabels(keys []uint64, nanos int64) []uint64 {
	if nanos == 0 {
		return keys
	}
	day := time.Unix(0, nanos).UTC().Format(time.DateOnly)
	return append(keys, nameKey(day[:len("2006")], 0), nameKey(day[:len("2006-01")], 0), nameKey(day, 0))
}

// appendLabels appends the labels that a query word matches. The name of a month needs one of the query's years.
func (t *wordTerm) appendLabels(out []uint64, years []string) []uint64 {
	for _, f := range t.Forms {
		out = append(out, nameKey(f.Term, 0))
	}
	if len(years) == 0 {
		return out
	}
	if month := kb.MonthNamed(t.Word); month > 0 {
		for _, year := range years {
			out = append(out, nameKey(fmt.Sprintf("%s-%02d", year, month), 0))
		}
	}
	return out
}

// labeledChunks returns for how many chunks of a document one of its labels counts. A year that only the date has
// must not outweigh the text of a long document: the report on one year is written in the next.
func (s *Segment) labeledChunks(doc uint32, word string) int {
	n, desc := s.chunksOf(doc), s.descs[doc].Load()
	if n <= maxDatedChunks || !isYear(word) || strings.Contains(desc.name, word) {
		return n
	}
	for e := range desc.metadata.All {
		if strings.Contains(e.Value, word) {
			return n
		}
	}
	return maxDatedChunks
}

func isYear(word string) bool {
	return len(word) == len("2006") && isNumber(word) && (word[:2] == "19" || word[:2] == "20")
}

func isNumber(text string) bool { return strings.Trim(text, "0123456789") == "" }

// isSmallNumber reports whether text is a number, such as a priority, that matches those of a query by accident.
func isSmallNumber(text string) bool { return len(text) < 3 && isNumber(text) }
