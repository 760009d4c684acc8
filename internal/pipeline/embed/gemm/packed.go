package gemm

// Packed is an int8 matrix in the order of the int8 kernels. The order is the same on every CPU,
// so it can be stored in a file and used from there.
type Packed struct {
	Rows, Cols int // multiples of 32
	Panels     []byte
	Grains     []float32
}

// PackColumns packs a matrix that is given as int8 values, one column after the other.
func PackColumns(columns []byte, rows, cols int) Packed {
	b := Bytes{Rows: rows, Cols: cols, Scale: 1, Data: make([]byte, rows*cols)}
	for col := range cols {
		for row, v := range columns[col*rows:][:rows] {
			*b.at(row, col) = v
		}
	}
	m := Generic().Prepare(b, rows)
	return Packed{Rows: rows, Cols: cols, Panels: m.panels, Grains: m.grains}
}

// Adopt readies p for [Kernel.Apply] to rows that begin lda ≥ p.Rows numbers apart. It uses p's
// memory, unless the kernel has no int8 products.
func (k Kernel) Adopt(p Packed, lda int) Matrix {
	m := Matrix{Bytes: Bytes{Rows: p.Rows, Cols: p.Cols, Scale: 1}, lda: lda}
	if k.blocks != nil {
		m.panels, m.grains = p.Panels, p.Grains
		return m
	}
	m.Data = make([]byte, len(p.Panels))
	for col := range p.Cols {
		from := p.Panels[col/blockCols*blockCols*p.Rows+2*lane(col%blockCols):]
		for row := range p.Rows {
			*m.at(row, col) = from[row/2*2*blockCols+row%2] - weightOffset
		}
	}
	return m
}

func (b Bytes) at(row, col int) *byte {
	return &b.Data[col/TileCols*TileCols*b.Rows+row*TileCols+col%TileCols]
}
