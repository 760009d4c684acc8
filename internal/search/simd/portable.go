package simd

import (
	"encoding/binary"
	"math"
)

// The float32 conversions in this file keep the compiler from using fused multiply-add.

func dotGo(q []int16, rows []int8, out []int32) {
	stride := len(q)
	for i := range out {
		row := rows[i*stride : (i+1)*stride]
		var a, b, c, d int32
		for j := 0; j+4 <= stride && j+4 <= len(row); j += 4 {
			a += int32(q[j]) * int32(row[j])
			b += int32(q[j+1]) * int32(row[j+1])
			c += int32(q[j+2]) * int32(row[j+2])
			d += int32(q[j+3]) * int32(row[j+3])
		}
		out[i] = a + b + c + d
	}
}

func butterflyGo(dst, src, factors []float32) {
	half := len(src) / 2
	for i := range half {
		a, b := float32(src[i]*factors[i]), float32(src[half+i]*factors[half+i])
		dst[2*i], dst[2*i+1] = a+b, a-b
	}
}

func estimateGo(block, tables []byte, t *Terms, out *[BlockRows]float32) (above uint32) {
	var sums [BlockRows]uint16
	for at := 0; at < len(tables); at += BlockRows {
		pair := (*[32]byte)(tables[at:])
		for i, bits := range (*[BlockRows]byte)(block[at:]) {
			sums[i] += uint16(pair[bits&15] + pair[16+bits>>4])
		}
	}
	floats := block[len(tables):]
	for i, sum := range sums {
		bias := math.Float32frombits(binary.LittleEndian.Uint32(floats[4*i:]))
		gain := math.Float32frombits(binary.LittleEndian.Uint32(floats[4*(BlockRows+i):]))
		out[i] = bias + float32(gain*(float32(float32(sum)*t.Unit)-t.Offset))
		if out[i] > t.Floor {
			above |= 1 << i
		}
	}
	return above
}
