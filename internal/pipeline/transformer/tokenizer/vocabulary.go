package tokenizer

import (
	"math/bits"

	"github.com/cespare/xxhash/v2"

	"granary.dev/granary/internal/pipeline/transformer/section"
)

// vocabulary maps pieces of text to token ids. It is a hash table without pointers, so it can be
// used in a mapped file.
type vocabulary struct {
	text    []byte   // all pieces, in the order of their ids
	offsets []uint32 // piece i is text[offsets[i]:offsets[i+1]]
	slots   []int32  // id + 1, or 0 if empty; linear probing, at most half full
	longest int      // bytes of the longest piece
}

// newVocabulary gives each piece its index as id. Of equal pieces, the last one wins.
func newVocabulary(pieces []string) *vocabulary {
	v := &vocabulary{offsets: make([]uint32, 1, len(pieces)+1), slots: make([]int32, 2<<bits.Len(uint(len(pieces))))}
	for id, piece := range pieces {
		v.text = append(v.text, piece...)
		v.offsets = append(v.offsets, uint32(len(v.text)))
		v.longest = max(v.longest, len(piece))
		if piece != "" {
			v.slots[v.slot(piece)] = int32(id + 1)
		}
	}
	return v
}

func (v *vocabulary) size() int { return len(v.offsets) - 1 }

// slot returns the slot that holds a piece, or the empty one where it belongs.
func (v *vocabulary) slot(piece string) int {
	mask := len(v.slots) - 1
	for at := int(xxhash.Sum64String(piece)) & mask; ; at = (at + 1) & mask {
		if next := v.slots[at]; next == 0 || string(v.text[v.offsets[next-1]:v.offsets[next]]) == piece {
			return at
		}
	}
}

func (v *vocabulary) find(piece string) (id int32, ok bool) {
	id = v.slots[v.slot(piece)] - 1
	return id, id >= 0
}

func (v *vocabulary) write(w *section.Writer) {
	section.Write(w, v.text)
	section.Write(w, v.offsets)
	section.Write(w, v.slots)
	section.Write(w, []int32{int32(v.longest)})
}

func readVocabulary(r *section.Reader) *vocabulary {
	v := &vocabulary{
		text:    section.Read[byte](r, section.AnyLength),
		offsets: section.Read[uint32](r, section.AnyLength),
		slots:   section.Read[int32](r, section.AnyLength),
	}
	if longest := section.Read[int32](r, 1); r.Err == nil {
		v.longest = int(longest[0])
	}
	return v
}
