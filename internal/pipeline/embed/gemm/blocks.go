package gemm

import "math"

// A processor multiplies twice as many bytes as integers of 16 bits at a time, but only as
// long as their sums stay in 16 bits. So the left side of a product is rounded in blocks, each
// to the finest scale at which no sum can overflow: |Σ a·w| ≤ ‖a‖·‖w‖, and the longest ‖w‖
// that a block meets is known beforehand.
const (
	blockDepth = 32 // numbers of a row that share a scale
	blockCols  = 32 // columns of a panel
	blockBytes = blockDepth * blockCols

	// The instruction wants one side without sign, so weights are kept with an offset. It
	// saturates at the sum of two products, which mostPair, plus one for rounding, rules out.
	weightOffset = 128
	mostPair     = 127

	leastScale = 1e-18   // of a block of zeros; squares of much smaller numbers are zero
	upperHalf  = 1 << 16 // what a sum is worth in the upper half of 32 bits
	cachedRows = 96      // stay in the second-level cache while all panels pass
	cacheLine  = 64
)

// block is blockDepth rounded numbers. The assembly knows its layout.
type block struct {
	pairs [blockDepth / 2][4]int8 // each pair twice: spreading 32 bits over a register is a mere load
	start [2]int16                // −weightOffset·sum, twice: where sums begin, so that the offset cancels
	scale float32                 // of a sum in the upper half of 32 bits
	sum   int32
}

// blockKernel multiplies by bytes.
type blockKernel struct {
	// round fills dst from src. The scale of block i is at least grains[i] times its norm; it is
	// stored times unit.
	round func(dst []block, src, grains []float32, unit float32)
	tile  blockTile
}

// blockTile adds the product of 1 to TileRows rows, lda blocks apart, and a panel to c.
type blockTile func(rows int, a []block, lda int, panel []byte, c []float32, ldc int, next fetch)

// fetch is a tile's share in loading the next panel: from an offset to its own panel on, a step
// of so many bytes for each two lines that it reads. A question would wait for memory otherwise.
type fetch struct{ from, step int }

// Matrix is [Bytes] in the form that one kernel multiplies fastest.
type Matrix struct {
	Bytes
	lda    int
	panels []byte    // for every blockCols columns, all pairs of rows; see [lane]
	grains []float32 // for each block that a row does not share with the one before
}

// Exact returns the kernel without products of bytes: what they are compared with.
func (k Kernel) Exact() Kernel {
	k.blocks = nil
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

// lane is the place of a panel's column among sums of 16 bits. The first half of the columns
// is in the lower halves of 32 bits, so that widening needs no shuffle.
func lane(col int) int { return col%TileCols*2 + col/TileCols }

// packColumn copies the weights of one block and column, and returns the finest scale for
// numbers of norm 1 at which their sum fits. Nobody else writes either side, and the race detector
// would take a second to watch a model go by.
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

// ApplyRows returns how many rows [Kernel.Apply] takes for n: as many, or whole tiles.
func (k Kernel) ApplyRows(n int) int {
	if k.blocks != nil {
		return n
	}
	return k.Rows(n)
}

// Apply adds a·m to c, for a number of rows that [Kernel.ApplyRows] gave and a matrix that this kernel
// prepared. Where that is faster it rounds the numbers of a to bytes, which changes a product by
// about a fiftieth. What a row gives does not depend on the others.
func (k Kernel) Apply(rows int, a []float32, m *Matrix, c []float32, ldc int, s *Scratch) {
	if k.blocks == nil {
		k.MultiplyAddRounded(rows, a, m.lda, m.Bytes, c, ldc, s)
		return
	}
	for first, parts := 0, (rows+cachedRows-1)/cachedRows; parts > 0; parts-- {
		n := (rows - first) / parts
		makeWay(rows, 0)
		k.blocks.roundRows(n, a[first*m.lda:], m, s)
		for col := 0; col < m.Cols; col += blockCols {
			k.blocks.column(n, s.blocks, len(m.grains), m.panels[col*m.Rows:][:blockCols*m.Rows], c[first*ldc+col:], ldc)
		}
		first += n
	}
}

// roundRows fills s.blocks. What rows share is rounded once, and what is between them is left out.
func (k *blockKernel) roundRows(rows int, a []float32, m *Matrix, s *Scratch) {
	step := len(m.grains)
	s.blocks = grown(s.blocks, (rows-1)*step+m.Rows/blockDepth)
	for r := 0; r*step < len(s.blocks); r++ {
		k.round(s.blocks[r*step:min((r+1)*step, len(s.blocks))], a[r*m.lda:], m.grains, m.Scale/upperHalf)
	}
}

// column applies a panel to rows, in tiles of about the same size.
func (k *blockKernel) column(rows int, a []block, lda int, panel []byte, c []float32, ldc int) {
	tiles := (rows + TileRows - 1) / TileRows
	next := fetch{from: len(panel), step: min(cacheLine, 2*cacheLine/tiles+1)}
	for r := 0; tiles > 0; tiles-- {
		n := (rows - r) / tiles
		k.tile(n, a[r*lda:], lda, panel, c[r*ldc:], ldc, next)
		next.from += len(panel) / (2 * cacheLine) * next.step
		r += n
	}
}
