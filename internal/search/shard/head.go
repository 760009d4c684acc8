package shard

import (
	"fmt"
	"slices"

	"github.com/klauspost/compress/zstd"
)

// Head is what the pages of a shard share.
type Head struct {
	Owner     string   // names the index that the shard belongs to
	Analyzer  uint32   // version of the rules that made the terms
	Languages []string // of the chunks

	// Term i is Terms[Offsets[i]:Offsets[i+1]], and Counts[i] chunks list it.
	Terms   []byte
	Offsets []uint32
	Counts  []uint32
}

// headVersion starts a stored head. The rest is compressed with zstd, and has the terms front-coded, in columns.
const headVersion = 1

// maxHeadBytes bounds a decompressed head, and its terms.
const maxHeadBytes = 1 << 30

// Term returns the text of a term.
func (h *Head) Term(i int) []byte { return h.Terms[h.Offsets[i]:h.Offsets[i+1]] }

// Encode returns the stored form, which omits the text of the terms that no chunk lists.
func (h *Head) Encode() ([]byte, error) {
	var counts, lengths, suffixes, previous []byte
	size := 0
	for i, count := range h.Counts {
		if counts = appendNumber(counts, count); count == 0 {
			continue
		}
		term, shared := h.Term(i), 0
		for shared < min(len(term), len(previous)) && term[shared] == previous[shared] {
			shared++
		}
		lengths = appendNumber(appendNumber(lengths, shared), len(term)-shared)
		suffixes = append(suffixes, term[shared:]...)
		previous, size = term, size+len(term)
	}
	plain := appendNumber(appendNumber(appendText(nil, h.Owner), h.Analyzer), len(h.Languages))
	for _, l := range h.Languages {
		plain = appendText(plain, l)
	}
	plain = appendNumber(appendNumber(plain, size), len(h.Counts))
	plain = appendText(appendText(appendText(plain, counts), lengths), suffixes)
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest),
		zstd.WithWindowSize(1<<17), zstd.WithAllLitEntropyCompression(true), zstd.WithEncoderCRC(false))
	if err != nil {
		return nil, err
	}
	return encoder.EncodeAll(plain, []byte{headVersion}), nil
}

// DecodeHead reads what [Head.Encode] returned.
func DecodeHead(data []byte) (*Head, error) {
	if len(data) == 0 || data[0] != headVersion {
		return nil, fmt.Errorf("%w: unknown version", ErrCorrupt)
	}
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxHeadBytes))
	if err != nil {
		return nil, err
	}
	defer decoder.Close()
	r := new(reader)
	if r.data, err = decoder.DecodeAll(data[1:], nil); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	h := &Head{Owner: r.text(), Analyzer: r.uint32()}
	for range r.count() {
		h.Languages = append(h.Languages, r.text())
	}
	if !h.readTerms(r) {
		return nil, ErrCorrupt
	}
	return h, nil
}

func (h *Head) readTerms(r *reader) (ok bool) {
	size, n := r.uint32(), r.count()
	counts := reader{
		data: r.bytes(r.count()),
	}
	lengths := reader{
		data: r.bytes(r.count()),
	}
	suffixes := reader{
		data: r.bytes(r.count()),
	}
	if r.failed || size > maxHeadBytes {
		return false
	}
	terms := make([]byte, 0, size)
	h.Offsets, h.Counts = make([]uint32, n+1), make([]uint32, n)
	var previous []byte
	for i := range n {
		if h.Counts[i] = counts.uint32(); h.Counts[i] > 0 {
			shared, suffix := uint64(lengths.uint32()), suffixes.bytes(int(lengths.uint32()%maxHeadBytes))
			if shared > uint64(len(previous)) || len(terms)+int(shared)+len(suffix) > cap(terms) {
				return false
			}
			terms = append(append(terms, previous[:shared]...), suffix...)
			previous = terms[h.Offsets[i]:]
		}
		h.Offsets[i+1] = uint32(len(terms))
	}
	h.Terms = terms
	return !counts.failed && !lengths.failed && !suffixes.failed
}

// Erase returns a page without some documents, and subtracts them from the head's counts. The head and the page must
// then be stored atomically. After an error the head is unusable.
func (h *Head) Erase(page []byte, ids []string) ([]byte, error) {
	var rest PageWriter
	fits := true
	err := ReadPage(page, func(d *Document) {
		if !slices.Contains(ids, d.ID) {
			rest.Add(d)
			return
		}
		for _, c := range d.Chunks {
			for _, p := range c.Postings {
				if fits = fits && int(p.Term) < len(h.Counts) && h.Counts[p.Term] > 0; fits {
					h.Counts[p.Term]--
				}
			}
		}
	})
	if err != nil || !fits {
		return nil, ErrCorrupt
	}
	return rest.Bytes(), nil
}
