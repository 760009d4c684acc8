package usemulti

import (
	"encoding/binary"
	"math"

	"granary.dev/granary/internal/pipeline/embed/packed"
)

// table is the embedding of each token.
type table interface {
	tokens() int
	row(dst []float32, token int32) // dst has wordWidth numbers
}

// A row of the packed table is one float16 scale per block, followed by the blocks. Byte i holds
// value i in its low nibble and value 32 + i in its high nibble. A nibble is a sign and one of
// eight magnitudes.
const (
	blockSize  = 64
	rowBlocks  = wordWidth / blockSize
	scalesSize = 2 * rowBlocks
	rowSize    = scalesSize + wordWidth/2
)

type packedTable struct {
	numbers [16]float32 // unscaled value of each nibble
	rows    []byte
}

func (r *reader) table() *packedTable {
	t := &packedTable{}
	for i, m := range r.Floats(len(t.numbers) / 2) {
		t.numbers[i], t.numbers[i+8] = m, -m
	}
	t.rows = r.Section(packed.AnySize)
	return t
}

func (t *packedTable) tokens() int { return len(t.rows) / rowSize }

func (t *packedTable) row(dst []float32, token int32) {
	row := t.rows[int(token)*rowSize:][:rowSize]
	for b := range rowBlocks {
		scale := float16(binary.LittleEndian.Uint16(row[2*b:]))
		packed := row[scalesSize+b*blockSize/2:][:blockSize/2]
		low, high := dst[b*blockSize:][:blockSize/2], dst[b*blockSize+blockSize/2:][:blockSize/2]
		for i, v := range packed {
			low[i], high[i] = scale*t.numbers[v&15], scale*t.numbers[v>>4]
		}
	}
}

// float16 converts a number above zero. Subnormal ones do not occur among scales.
func float16(bits uint16) float32 {
	const bias16, bias32 = 15, 127
	return math.Float32frombits((uint32(bits)<<13 + (bias32-bias16)<<23))
}
