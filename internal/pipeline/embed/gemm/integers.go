package gemm

// integers multiplies by integers of 16 bits, twice as many at a time as of 32-bit floats.
// The weights have 8 bits, so they stay as they are. Of the other side, stretches of
// numbers are rounded, each with a scale of its own: to 1/32767 of the largest.
type integers struct {
	// panel adds the product of so many rows of a stretch each, times a scale for each of
	// them, and a panel to c. It reads whole tiles of a. Meanwhile the processor fetches next,
	// the bytes of another panel.
	panel  func(rows, depth int, a []int16, lda int, b []int16, scales []float32, c []float32, ldc int, next []byte)
	unpack func(dst []int16, src []byte)                    // pairs of rows side by side, for panel
	round  func(dst []int16, src []float32) (scale float32) // src ≈ scale × dst
}

// The longest stretch: the sum of its products stays below 2³¹, and panel and tile stay in the
// first-level cache.
const mostStretch = 512

// Scratch is memory that products use on their way. It serves one call at a
// time, and grows to what the largest product needs.
type Scratch struct {
	floats []float32
	blocks []block

	panel  []int16
	a      []int16
	scales []float32 // of each stretch of a
	rows   []float32 // of the stretch that each row has in a block
}

// Rows returns how many rows [Kernel.MultiplyAddRounded] takes for n: as many, or whole tiles.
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
	n := mostStretch
	for width%n != 0 || min(lda, width)%n != 0 {
		n -= TileCols
	}
	return n
}

func (k Kernel) multiplyAddIntegers(rows int, a []float32, lda int, b Bytes, c []float32, ldc int, s *Scratch) {
	depth := stretch(lda, b.Rows)
	// Rows may overlap. What they share is rounded once, and what is between them is left out.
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
			makeWay(rows, col)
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
