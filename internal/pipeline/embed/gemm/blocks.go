package gemm

import "math"

// A CPU multiplies twice as many int8 as int16 values per instruction, but only while their sums
// fit in 16 bits. So the left operand is quantized in blocks, each at the finest scale at which no
// sum can overflow: |Σ a·w| ≤ ‖a‖·‖w‖, and the largest ‖w‖ for each block is known in advance.
const (
	blockDepth = 32 // numbers of a row that share a scale
	blockCols  = 32 // columns of a panel
	blockBytes = blockDepth * blockCols

	// The instruction needs one unsigned operand, so weights are stored with an offset. It
	// saturates the sum of two products, which mostPair (plus one for rounding) prevents.
	weightOffset = 128
	mostPair     = 127

	leastScale = 1e-18   // scale of an all-zero block; squares of much smaller values underflow
	upperHalf  = 1 << 16 // weight of a sum in the upper half of 32 bits
	cachedRows = 96      // rows that stay in the L2 cache across all panels
	cacheLine  = 64
)

// block holds blockDepth quantized values. The assembly depends on its layout.
type block struct {
	pairs [blockDepth / 2][4]int8 // each pair twice, because a 32-bit broadcast is a plain load
	start [2]int16                // −weightOffset·sum, twice: the initial accumulator that cancels the offset
	scale float32                 // of a sum in the upper half of 32 bits
	sum   int32
}

// blockKernel multiplies in int8.
type blockKernel struct {
	// round fills dst from src. The scale of block i is at least grains[i] times its norm; it is
	// stored times unit.
	round func(dst []block, src, grains []float32, unit float32)
	tile  blockTile
}

// blockTile adds the product of 1 to TileRows rows, lda blocks apart, and a panel to c.
type blockTile func(rows int, a []block, lda int, panel []byte, c []float32, ldc int, next fetch)

// fetch is a tile's share of prefetching the next panel. It starts at offset from, relative to the
// tile's own panel, and advances step bytes for every two cache lines read. Without it, a query
// would stall on memory.
type fetch struct{ from, step int }

// Matrix is [Bytes] in the form that one kernel multiplies fastest.
type Matrix struct {
	Bytes
	lda    int
	panels []byte    // for every blockCols columns, all pairs of rows; see [lane]
	grains []float32 // for each block that a row does not share with the one before
}

// Exact returns the kernel without int8 products, as a reference for comparison.
func (k Kernel) Exact() Kernel {
	k.blocks, k.groups = nil, nil
	return k
}

// Prepare readies b for [Kernel.Apply] to rows that begin lda numbers apart, and may overlap.
// lda and both sizes of b are multiples of 32. It may take as much memory again as b does.
func (k Kernel) Prepare(b Bytes, lda int) Matrix {
	m := Matrix{Bytes: b, lda: lda}
	if k.blocks == nil {
		return m
	}
	m.panels, m.grains = make([]byte, len(b.Data)), make([]float32, min(lda, b.Rows)/blockDepth)
	for col := range b.Cols {
		from := b.Data[col/TileCols*TileCols*b.Rows+col%TileCols:]
		to := m.panels[col/blockCols*blockCols*b.Rows+2*lane(col%blockCols):]
		for d := range b.Rows / blockDepth {
			grain := &m.grains[d%len(m.grains)]
			*grain = max(*grain, packColumn(to[d*blockBytes:], from[d*blockDepth*TileCols:]))
		}
	}
	return m
}

// lane returns the position of a panel's column among the 16-bit sums. The first half of the
// columns occupies the lower halves of 32 bits, so widening needs no shuffle.
func lane(col int) int { return col%TileCols*2 + col/TileCols }

// packColumn copies the weights of one block and column, and returns the finest scale at which the
// sum fits for inputs of norm 1. Race detection is off because nothing else writes either slice,
// and it would add a second to loading a model.
//
//go:norace
func packColumn(to, from []byte) float32 {
	squares := 0
	for i := 0; i < blockDepth; i += 2 {
		v, w := int(int8(from[i*TileCols])), int(int8(from[(i+1)*TileCols]))
		to[i*blockCols], to[i*blockCols+1] = byte(v+weightOffset), byte(w+weightOffset)
		squares += v*v + w*w
	}
	const byRounding = 3 // the norm grows by √blockDepth / 2 at most
	norm := math.Sqrt(float64(squares))
	return float32(norm / (math.MaxInt16 - byRounding*norm))
}

// ApplyRows returns the row count that [Kernel.Apply] needs for n rows: n, or n rounded up to whole tiles.
func (k Kernel) ApplyRows(n int) int {
	if k.blocks != nil {
		return n
	}
	return k.Rows(n)
}

// Apply adds a·m to c. rows must come from [Kernel.ApplyRows], and m must be prepared by this
// kernel. Where that is faster, a is quantized to int8, which changes a product by about 2%. Each
// row's result is independent of the others.
func (k Kernel) Apply(rows int, a []float32, m *Matrix, c []float32, ldc int, s *Scratch) {
	if k.blocks == nil {
		k.MultiplyAddRounded(rows, a, m.lda, m.Bytes, c, ldc, s)
		return
	}
	if k.groups != nil {
		for len(s.ones) < m.Cols {
			s.ones = append(s.ones, 1)
		}
		k.groups.apply(rows, a, m, output{c: c, ldc: ldc, addend: c, ldAddend: ldc, scale: s.ones}, s)
		return
	}
	for first, parts := 0, (rows+cachedRows-1)/cachedRows; parts > 0; parts-- {
		n := (rows - first) / parts
		maybeYield(rows, 0)
		k.blocks.roundRows(n, a[first*m.lda:], m, s)
		for col := 0; col < m.Cols; col += blockCols {
			k.blocks.column(
				n,
				s.blocks,
				len(m.grains),
				m.panels[col*m.Rows:][:blockCols*m.Rows],
				c[first*ldc+col:],
				ldc,
			)
		}
		first += n
	}
}

// ApplyAffine sets c to a·m·scale + bias, with a factor and a bias for each column. c has m.Cols columns, and it
// and a must extend to [Kernel.ApplyRows] rows.
func (k Kernel) ApplyAffine(rows int, a []float32, m *Matrix, scale, bias, c []float32, s *Scratch) {
	if k.groups != nil {
		k.groups.apply(rows, a, m, output{c: c, ldc: m.Cols, addend: bias, scale: scale}, s)
		return
	}
	clear(c[:k.ApplyRows(rows)*m.Cols])
	k.Apply(k.ApplyRows(rows), a, m, c, m.Cols, s)
	for r := range rows {
		k.ScaleAdd(c[r*m.Cols:][:m.Cols], scale, bias)
	}
}

// roundRows quantizes rows into s.blocks. Overlapping parts are quantized once, and gaps between
// rows are skipped.
func (k *blockKernel) roundRows(rows int, a []float32, m *Matrix, s *Scratch) {
	step := len(m.grains)
	s.blocks = grown(s.blocks, (rows-1)*step+m.Rows/blockDepth)
	for r := 0; r*step < len(s.blocks); r++ {
		k.round(s.blocks[r*step:min((r+1)*step, len(s.blocks))], a[r*m.lda:], m.grains, m.Scale/upperHalf)
	}
}

// column applies a panel to rows.
func (k *blockKernel) column(rows int, a []block, lda int, panel []byte, c []float32, ldc int) {
	eachTile(rows, TileRows, len(panel), func(r, n int, next fetch) {
		k.tile(n, a[r*lda:], lda, panel, c[r*ldc:], ldc, next)
	})
}

// eachTile divides rows into tiles of about the same size, which share the prefetching of the next panel.
func eachTile(rows, tileRows, panelBytes int, do func(first, n int, next fetch)) {
	tiles := (rows + tileRows - 1) / tileRows
	next := fetch{from: panelBytes, step: min(cacheLine, 2*cacheLine/tiles+1)}
	for r := 0; tiles > 0; tiles-- {
		n := (rows - r) / tiles
		do(r, n, next)
		next.from += panelBytes / (2 * cacheLine) * next.step
		r += n
	}
}
