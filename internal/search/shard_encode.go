package search

import (
	"encoding/binary"
	"math"
	"slices"

	"granary.dev/granary/internal/search/analysis"
)

// The head of a shard is [shardHeadMark] and five sections, each after its length as a little-endian uint32:
//
//	numbers   varints for everything but the three sections that follow, in the order of [Shard.EncodeHead]
//	texts     the strings that the numbers give the lengths of
//	terms     [termDict.blob]
//	postings  [termDict.postings]
//	compounds a bit for each term, see [compoundIndex.among]
//
// A reader allocates each section once, and the segment keeps pointing into it. A page has, for each vector set with
// rows in it, a byte that says whether there is a low plane, and then the rows of each plane.
//
// The store compresses and authenticates its values, so there is no checksum.

const (
	// shardHeadMark is the first byte of a head. In format 4 it was 1, and such shards are rebuilt.
	shardHeadMark = 2
	// shardAnalyzer is the stored number of analyzerCurrent. Shards with another are rebuilt too.
	shardAnalyzer = 4
)

// headWriter collects the first two sections of a head.
type headWriter struct{ numbers, texts []byte }

func (w *headWriter) number(n uint64) { w.numbers = binary.AppendUvarint(w.numbers, n) }

func (w *headWriter) count(n int) { w.number(uint64(n)) }

// text writes a string. One that equals its likely value takes a byte.
func (w *headWriter) text(s, likely string) {
	if s == likely {
		w.count(0)
		return
	}
	w.count(len(s) + 1)
	w.texts = append(w.texts, s...)
}

// ascending writes a sorted list as its differences.
func (w *headWriter) ascending(list []uint32) {
	w.count(len(list))
	previous := uint32(0)
	for _, n := range list {
		w.number(uint64(n - previous))
		previous = n
	}
}

// EncodeHead returns the stored form of the head.
func (s *Shard) EncodeHead() []byte {
	seg := s.part.seg
	w := new(headWriter)

	w.label(s.ShardLabel)
	w.ascending(s.pageEnds)

	w.documents(seg, s.models, withOutlines)
	w.chunks(seg)
	w.ascending(seg.terms.offsets)
	w.ascending(seg.terms.starts)
	w.vectorSets(seg.vectors)

	compounds := seg.compoundingTerms()
	return appendSections([]byte{shardHeadMark}, w.numbers, w.texts, seg.terms.blob, seg.terms.postings, compounds)
}

// appendSections appends each section after its length.
func appendSections(out []byte, sections ...[]byte) []byte {
	size := 0
	for _, section := range sections {
		size += 4 + len(section)
	}

	out = slices.Grow(out, size)
	for _, section := range sections {
		out = binary.LittleEndian.AppendUint32(out, uint32(len(section)))
		out = append(out, section...)
	}
	return out
}

func (w *headWriter) label(l ShardLabel) {
	w.count(shardAnalyzer)
	w.text(l.Owner, "")
	w.text(l.Generation, "")
	w.number(uint64(l.Revision))
}

// A head has the outlines of its documents, and a root does not.
const withOutlines, withoutOutlines = true, false

// documents writes the documents, and their orders by id and by the words of their names.
func (w *headWriter) documents(s *Segment, models []string, hasOutlines bool) {
	w.count(len(s.docs))
	previous, model := &docMeta{docTraits: new(docTraits)}, ""
	for i := range s.docs {
		d, desc := &s.docs[i], s.descs[i].Load()
		w.text(d.id, "")
		w.text(d.attempt, "")
		w.text(models[i], model)
		w.text(desc.name, d.id)
		w.text(d.title, desc.name)
		w.text(d.mediaType, previous.mediaType)
		w.text(d.language, previous.language)
		if hasOutlines {
			w.text(d.outline, "")
		} else {
			w.text("", "")
		}
		w.text(string(desc.metadata), "")
		w.number(uint64(d.created ^ previous.created))
		w.number(uint64(desc.version))
		w.number(uint64(desc.date))
		previous, model = d, models[i]
	}

	for _, doc := range s.byID {
		w.number(uint64(doc))
	}

	keys, last := s.names.all(), uint64(0)
	w.count(len(keys))
	for _, key := range keys {
		w.number(key - last)
		last = key
	}
}

func (w *headWriter) chunks(s *Segment) {
	w.ascending(s.docStart)
	for chunk, length := range s.lengths {
		w.number(uint64(length))
		w.number(uint64(s.page(uint32(chunk))))
	}
	w.languages(s)
}

func (w *headWriter) languages(s *Segment) {
	w.count(len(s.languages))
	for _, language := range s.languages {
		w.text(language, "")
	}
}

// vectorSets writes everything of the vectors but their rows.
func (w *headWriter) vectorSets(sets []vectorSet) {
	w.count(len(sets))
	for i := range sets {
		w.number(uint64(sets[i].space))
		w.count(sets[i].dims)
		w.ascending(sets[i].chunks)
		for _, scale := range sets[i].scales {
			w.number(uint64(math.Float32bits(scale)))
		}
	}
}

// compoundingTerms returns the stored form of [compoundIndex.among]. It spares the first search after a load from
// reading the posting list of every spelling.
func (s *Segment) compoundingTerms() (stored []byte) {
	var c compoundIndex
	c.chunks, _ = s.compoundingChunks()
	if c.chunks == nil {
		return nil
	}

	terms := newBitmap(s.terms.len())
	for i := range s.terms.withPrefix(string(analysis.MarkSpelling)) {
		if c.occursIn(s.terms.list(i)) {
			terms.set(uint32(i))
		}
	}

	for _, word := range terms {
		stored = binary.LittleEndian.AppendUint64(stored, word)
	}
	return stored
}

// pageRows returns the rows that a page has of a set.
func (s *Shard) pageRows(set *vectorSet, page int) (from, to int) {
	first := uint32(0)
	if page > 0 {
		first = s.pageEnds[page-1]
	}
	return s.part.seg.rowsOf(set, first, s.pageEnds[page])
}

// EncodePage returns the stored form of a page.
func (s *Shard) EncodePage(page int) (out []byte) {
	sets := s.part.seg.vectors
	for i := range sets {
		from, to := s.pageRows(&sets[i], page)
		if from == to {
			continue
		}

		var low []int8
		if sets[i].low != nil {
			low = sets[i].low.rows(from, to, nil)
		}
		hasLow := slices.ContainsFunc(low, func(x int8) bool { return x != 0 })

		out = append(out, byte(flagIf(hasLow, 1)))
		out = append(out, asBytes(sets[i].high.rows(from, to, nil))...)
		if hasLow {
			out = append(out, asBytes(low)...)
		}
	}
	return out
}
