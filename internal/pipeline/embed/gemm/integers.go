package gemm

// integers multiplies in int16, twice as many values per instruction as in float32. The int8
// weights are exact. The other operand is quantized in stretches, each with its own scale of
// 1/32767 of its largest value.
type integers struct {
	// panel adds to c the product of a panel and rows rows of one stretch each, scaled per row. It
	// reads whole tiles of a, and prefetches next, the bytes of another panel.
	panel  func(rows, depth int, a []int16, lda int, b []int16, scales []float32, c []float32, ldc int, next []byte)
	unpack func(dst []int16, src []byte)                    // pairs of rows side by side, for panel
	round  func(dst []int16, src []float32) (scale float32) // src ≈ scale × dst
}

// The longest stretch: the sum of its products stays below 2³¹, and panel and tile stay in the
// first-level cache.
const maxStretch = 512

// Scratch is temporary memory for products. It serves one call at a time and grows as needed.
type Scratch struct {
	floats []float32
	blocks []block

	groups    []group
	regrouped []byte
	ones      []float32

	panel  []int16
	a      []int16
	scales []float32 // of each stretch of a
	rows   []float32 // of the stretch that each row has in a block
}

// Rows returns the row count that [Kernel.MultiplyAddRounded] needs for n rows: n, or n rounded up
// to whole tiles.
func (k Kernel) Rows(n int) int {
	if k.integers != nil || n == 1 {
		return n
	}
	return RoundUp(n, TileRows)
}

// MultiplyAddRounded is like [Kernel.MultiplyAddBytes], for a number of rows that [Kernel.Rows]
// gave and b.Rows a multiple of 16. Where that is faster it rounds the numbers of a to 16 bits.
func (k Kernel) MultiplyAddRounded(rows int, a []float32, lda int, b Bytes, c []float32, ldc int, s *Scratch) {
	if k.integers != nil && rows > 1 {
		k.multiplyAddIntegers(rows, a, lda, b, c, ldc, s)
		return
	}
	s.floats = grown(s.floats, ScratchSize)
	k.MultiplyAddBytes(rows, a, lda, b, c, ldc, s.floats)
}

// stretch is how many numbers share a scale, so that each row has whole stretches, and shares
// whole ones with rows that it overlaps.
func stretch(lda, width int) int {
	n := maxStretch
	for width%n != 0 || min(lda, width)%n != 0 {
		n -= TileCols
	}
	return n
}

func (k Kernel) multiplyAddIntegers(rows int, a []float32, lda int, b Bytes, c []float32, ldc int, s *Scratch) {
	depth := stretch(lda, b.Rows)
	// Rows may overlap. Overlapping parts are quantized once, and gaps between rows are skipped.
	step, width := min(lda, b.Rows)/depth, b.Rows/depth
	stretches := (RoundUp(rows, TileRows)-1)*step + width
	s.a, s.scales, s.rows = grown(s.a, stretches*depth), grown(s.scales, stretches), grown(s.rows, rows)
	s.panel = grown(s.panel, depth*TileCols)
	done := 0
	for r := range rows {
		for ; done < r*step+width; done++ {
			s.scales[done] = k.integers.round(s.a[done*depth:][:depth], a[r*lda+(done-r*step)*depth:][:depth])
		}
	}
	for d := range width {
		for r := range rows {
			s.rows[r] = b.Scale * s.scales[r*step+d]
		}
		for col := 0; col < b.Cols; col += TileCols {
			maybeYield(rows, col)
			k.integers.unpack(s.panel, b.Data[col*b.Rows+d*len(s.panel):])
			next := min(col+TileCols, b.Cols-TileCols)*b.Rows + d*len(s.panel)
			k.integers.panel(rows, depth, s.a[d*depth:], step*depth, s.panel, s.rows, c[col:], ldc, b.Data[next:])
		}
	}
}

func grown[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n)
	}
	return s[:n]
}
