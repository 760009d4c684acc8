package simd

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

var widths = []int{32, 64, 96, 384, 512, 800, 4096}

func filled[T any](n int, draw func() T) []T {
	out := make([]T, n+1)
	for i := range out {
		out[i] = draw()
	}
	return out[1:] // not aligned
}

func TestP4_DotProductsAgreeWithPlainGo(t *testing.T) {
	t.Logf("kernel: %s", Name())
	random := rand.New(rand.NewPCG(1, 1))
	for _, width := range widths {
		for _, n := range []int{0, 1, 3, 37} {
			units := min(math.MaxInt32/(127*width), math.MaxInt16)
			q := filled(width, func() int16 { return int16(random.IntN(2*units+1) - units) })
			rows := filled(n*width, func() int8 { return int8(random.IntN(255) - 127) })
			got, want := make([]int32, n+1), make([]int32, n+1)
			Prefetch(rows)
			Dot(q, rows, got[:n])
			dotGo(q, rows, want[:n])
			if !slices.Equal(got, want) {
				t.Fatalf("%d rows of %d: got %v, want %v", n, width, got, want)
			}
		}
	}
}

func TestP4_ButterfliesAgreeWithPlainGo(t *testing.T) {
	random := rand.New(rand.NewPCG(2, 2))
	for _, width := range widths {
		src, factors := filled(width, random.Float32), filled(width, random.Float32)
		got, want := make([]float32, width+1), make([]float32, width+1)
		Butterfly(got, src, factors)
		butterflyGo(want, src, factors)
		if !slices.Equal(got, want) {
			t.Fatalf("width %d: got %v, want %v", width, got, want)
		}
	}
}

func TestP4_EstimatesAgreeWithPlainGo(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 3))
	for _, width := range widths {
		for _, least := range []int{0, 30} { // 30: sums are close to their limit
			tables := filled(4*width, func() byte { return byte(least + random.IntN(32-least)) })
			block := filled(4*width, func() byte { return byte(random.Uint32()) })
			for range 2 * BlockRows {
				block = binary.LittleEndian.AppendUint32(block, math.Float32bits(random.Float32()-0.5))
			}
			terms := Terms{Unit: 0.013, Offset: 1.7}
			var got, want [BlockRows]float32
			for row := range BlockRows {
				a, b := Estimate(block, tables, &terms, &got), estimateGo(block, tables, &terms, &want)
				if a != b || got != want {
					t.Fatalf("width %d: got %b %v, want %b %v", width, a, got, b, want)
				}
				terms.Floor = want[row]
			}
		}
	}
}
