package gemm

import "runtime"

// The size of a tile. 12 of the 16 AVX registers hold it, which is the largest that leaves
// room for operands.
const (
	TileRows = 6
	TileCols = 16
)

const (
	// A block of 512 × 16 float32 weights is 32 KiB and stays in the first-level
	// cache while it is applied to rowBlock rows; these (384 KiB at most) stay in
	// the second level.
	depthBlock = 512
	rowBlock   = 192

	// A batch with more rows than a query yields the CPU every yieldCols columns, a few hundred
	// microseconds of work. Preemption alone would make other goroutines wait 10 ms each time. A
	// query never yields.
	maxQueryRows = 132
	yieldCols    = 128
	smallMatrix  = 1 << 14 // e.g. one attention head: finishes faster than a yield takes
)

// tile adds a tile to c: c[r][j] += Σ_i a[r][i]·b[i][j] for i < depth. a and c are
// row-major with strides lda and ldc, b is packed [depth][TileCols].
type tile func(depth int, a []float32, lda int, b []float32, c []float32, ldc int)

// row adds the product of one row to c: c[j] += scale · Σ_i a[i]·b[i][j], where b is
// packed [len(a)][TileCols] and len(a) a multiple of rowStep.
type row func(a []float32, b []byte, scale float32, c []float32)

const rowStep = 4

// Kernel multiplies with one instruction set.
type Kernel struct {
	name   string
	tile   tile                                           // of TileRows rows
	double tile                                           // of twice as many; nil for none
	unpack func(dst []float32, src []byte, scale float32) // dst = scale × int8
	row    row
	rows   rowKernel
	// integers is set on CPUs where int16 products are faster, and nil otherwise.
	integers *integers
	blocks   *blockKernel // likewise, for int8 products
	groups   *groupKernel // replaces blocks on CPUs with VNNI
}

// Name returns the kernel's instruction set.
func (k Kernel) Name() string { return k.name }

// HasVNNI reports whether the kernel uses AVX-512 with its BW, DQ and VNNI extensions.
func (k Kernel) HasVNNI() bool { return k.groups != nil }

// Panels is a matrix packed for the kernel. Missing columns of the last panel are zero.
type Panels struct {
	Rows, Cols int // Cols is a multiple of TileCols
	Data       []float32
}

// Pack packs w (rows × cols, row-major), each column times its scale.
func Pack(w []float32, rows, cols int, scale func(col int) float32) Panels {
	p := Panels{Rows: rows, Cols: RoundUp(cols, TileCols)}
	p.Data = make([]float32, p.Rows*p.Cols)
	for c := range cols {
		factor := scale(c)
		dst := p.Data[(c/TileCols)*rows*TileCols+c%TileCols:]
		for r := range rows {
			dst[r*TileCols] = factor * w[r*cols+c]
		}
	}
	return p
}

// PackTransposed packs n rows of src, stride numbers apart, as the columns of a depth × n matrix.
// depth is a multiple of 4.
func (k Kernel) PackTransposed(dst, src []float32, n, depth, stride int) {
	for first := 0; first < n; first += TileCols {
		panel := dst[first*depth:][:TileCols*depth]
		if first+TileCols <= n && k.rows.transpose != nil {
			k.rows.transpose(panel, src[first*stride:], stride)
			continue
		}
		clear(panel)
		for r := range min(TileCols, n-first) {
			for i, v := range src[(first+r)*stride:][:depth] {
				panel[i*TileCols+r] = v
			}
		}
	}
}

// MultiplyAdd adds a·b to c. rows is a multiple of TileRows; a has b.Rows
// columns and stride lda, c has b.Cols columns and stride ldc.
func (k Kernel) MultiplyAdd(rows int, a []float32, lda int, b Panels, c []float32, ldc int) {
	for d := 0; d < b.Rows; d += depthBlock {
		depth := min(depthBlock, b.Rows-d)
		for r := 0; r < rows; r += rowBlock {
			block := min(rowBlock, rows-r)
			for col := 0; col < b.Cols; col += TileCols {
				if b.Rows*b.Cols > smallMatrix {
					maybeYield(rows, col)
				}
				k.column(block, depth, a[r*lda+d:], lda, b.Data[col*b.Rows+d*TileCols:], c[r*ldc+col:], ldc)
			}
		}
	}
}

// column applies one block of a panel to rows.
func (k Kernel) column(rows, depth int, a []float32, lda int, b []float32, c []float32, ldc int) {
	r := 0
	for ; k.double != nil && r+2*TileRows <= rows; r += 2 * TileRows {
		k.double(depth, a[r*lda:], lda, b, c[r*ldc:], ldc)
	}
	for ; r < rows; r += TileRows {
		k.tile(depth, a[r*lda:], lda, b, c[r*ldc:], ldc)
	}
}

func maybeYield(rows, col int) {
	if rows > maxQueryRows && col%yieldCols == 0 {
		runtime.Gosched()
	}
}

// checkTile panics unless the slices hold a whole tile. It guards the assembly, which has no bounds checks.
func checkTile(rows, depth int, a []float32, lda int, b []float32, c []float32, ldc int) {
	_ = a[(rows-1)*lda+depth-1]
	_ = b[depth*TileCols-1]
	_ = c[(rows-1)*ldc+TileCols-1]
}

// RoundUp returns the next multiple.
func RoundUp(n, to int) int { return (n + to - 1) / to * to }
