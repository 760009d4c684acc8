package gemm

// With VNNI, a CPU sums int8 products in 32 bits, which cannot overflow. So the left operand uses all eight
// bits, and more values share a scale than in a [block]: each change of scale interrupts the products.
const (
	maxGroupDepth = 96 // values of a row that share a scale; 128 fails the TestKernelsAgree of MiniLM
	groupTileRows = 12 // with blockCols columns, their sums fill 24 of the 32 registers
)

// group holds up to maxGroupDepth quantized values. Only the assembly accesses its fields.
//
//nolint:unused // see above
type group struct {
	values [maxGroupDepth]int8
	scale  float32
	start  int32 // −weightOffset·sum: the initial accumulator that cancels the offset
}

// groupKernel multiplies in int8 with the panels of a [Matrix].
type groupKernel struct {
	// round quantizes src into groups of depth values, which are stride apart in dst. Their scales are stored times unit.
	round func(dst []group, stride int, src []float32, depth int, unit float32)
	// column computes a panel's columns of the output, from a row and column on. a has the first group of each
	// of the rows, then the second, and so on. scratch is as large as the panel.
	column func(rows int, a []group, depth int, panel, scratch []byte, out *output, row, col int)
}

// output says what becomes of a product p: c = p·scale + addend, with a factor for each column.
type output struct {
	c, addend, scale []float32
	ldc, ldAddend    int // ldAddend is 0 if all rows have the same addend
}

// groupDepth returns the largest size of a group that divides a row.
func groupDepth(row int) int {
	depth := maxGroupDepth
	for row%depth != 0 {
		depth -= blockDepth
	}
	return depth
}

func (k *groupKernel) apply(rows int, a []float32, m *Matrix, out output, s *Scratch) {
	depth := groupDepth(m.Rows)
	s.regrouped = grown(s.regrouped, blockCols*m.Rows)
	for first, parts := 0, (rows+cachedRows-1)/cachedRows; parts > 0; parts-- {
		n := (rows - first) / parts
		maybeYield(rows, 0)
		s.groups = grown(s.groups, n*m.Rows/depth)
		for r := range n {
			k.round(s.groups[r:], n, a[(first+r)*m.lda:][:m.Rows], depth, m.Scale)
		}
		for col := 0; col < m.Cols; col += blockCols {
			k.column(n, s.groups, depth, m.panels[col*m.Rows:][:blockCols*m.Rows], s.regrouped, &out, first, col)
		}
		first += n
	}
}
