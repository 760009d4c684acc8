package filter

import (
	"encoding/binary"
	"slices"

	"granary.dev/granary/internal/domain/kb"
)

// Packed is a list of entries in one string, which takes a quarter of the memory of a slice. Shards store it as it is.
type Packed string

// AppendPacked appends an entry in the form of [Packed].
func AppendPacked[T string | []byte](b []byte, key, value T, typ kb.ValueType) []byte {
	b = append(binary.AppendUvarint(b, uint64(len(key))), key...)
	b = append(binary.AppendUvarint(b, uint64(len(value))), value...)
	return append(b, byte(typ))
}

// All visits the entries in order.
func (p Packed) All(yield func(Entry) bool) {
	for ; p != ""; p = p[1:] {
		var e Entry
		e.Key, p = p.cutText()
		e.Value, p = p.cutText()
		if e.Type = kb.ValueType(p[0]); !yield(e) {
			return
		}
	}
}

// Unpack returns the entries, in the room of buffer.
func (p Packed) Unpack(buffer []Entry) []Entry { return slices.AppendSeq(buffer[:0], p.All) }

func (p Packed) cutText() (text string, rest Packed) {
	for i, n := 0, 0; ; i++ {
		n |= int(p[i]&0x7f) << (7 * i)
		if p[i] < 0x80 {
			return string(p[i+1:][:n]), p[i+1+n:]
		}
	}
}
