package gemm

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// withoutVNNI returns the kernel that a CPU without VNNI would use.
func withoutVNNI(k Kernel) Kernel {
	k.groups = nil
	return k
}

// checkApplied compares with plain sums. tolerance is a share of what a product's terms would add
// up to if they all had the same sign and the row had the direction of the column.
func checkApplied(t *testing.T, k Kernel, rows int, a []float32, lda int, b Bytes, tolerance float64) {
	t.Helper()
	const before = 1e-3
	m, ldc := k.Prepare(b, lda), b.Cols+5
	c := slices.Repeat([]float32{before}, (rows+1)*ldc)
	k.Apply(rows, a, &m, c, ldc, &Scratch{})
	for i, got := range c {
		row, col := i/ldc, i%ldc
		var want, left, right float64
		for d := 0; d < b.Rows && row < rows && col < b.Cols; d++ {
			x, w := float64(a[row*lda+d]), float64(b.Scale)*float64(int8(*b.at(d, col)))
			want, left, right = want+x*w, left+x*x, right+w*w
		}
		if !(math.Abs(float64(got-before)-want) <= tolerance*math.Sqrt(left*right)) {
			t.Fatalf("%s, %d rows of %d every %d: row %d, column %d is %v, want %v",
				k.Name(), rows, b.Rows, lda, row, col, got, want)
		}
	}
}

// Covers adjacent, overlapping and strided rows, with large values, small values and zeros.
func TestProductsOfBlocks_P3(t *testing.T) {
	random := rand.New(rand.NewPCG(11, 12))
	for _, shape := range []struct{ lda, depth int }{{32, 32}, {96, 96}, {64, 192}, {64, 96}, {160, 64}, {128, 128}} {
		b := Bytes{Rows: shape.depth, Cols: 2 * blockCols, Scale: 0.01}
		for _, v := range fill(random, b.Rows*b.Cols) {
			b.Data = append(b.Data, byte(int8(25*v)))
		}
		for _, k := range []Kernel{Generic(), Best(), withoutVNNI(Best()), Best().Exact()} {
			for _, n := range []int{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 14, cachedRows + 1} {
				rows := k.ApplyRows(n)
				a := fill(random, (rows-1)*shape.lda+shape.depth)
				for i := range a {
					a[i] *= []float32{1, 3, 1, 1, 0, 1e6, 1}[i/blockDepth%7]
				}
				checkApplied(t, k, rows, a, shape.lda, b, 0.015)
			}
		}
	}
}

func TestApplyAffineScalesEachColumnAndReplacesTheOutput_P12(t *testing.T) {
	const rows, depth, cols = groupTileRows + 1, 2 * maxGroupDepth, 2 * blockCols
	random := rand.New(rand.NewPCG(13, 14))
	b := Bytes{Rows: depth, Cols: cols, Scale: 0.5}
	for _, v := range fill(random, depth*cols) {
		b.Data = append(b.Data, byte(int8(25*v)))
	}
	for _, k := range []Kernel{Generic(), Generic().Exact(), Best()} {
		padded, m := k.ApplyRows(rows), k.Prepare(b, depth)
		a, scale, bias := fill(random, padded*depth), fill(random, cols), fill(random, cols)
		product, got := make([]float32, padded*cols), fill(random, padded*cols)
		k.Apply(padded, a, &m, product, cols, &Scratch{})
		k.ApplyAffine(rows, a, &m, scale, bias, got, &Scratch{})
		for i, p := range product[:rows*cols] {
			if want := p*scale[i%cols] + bias[i%cols]; !(math.Abs(float64(got[i]-want)) < 1e-3) {
				t.Fatalf("%s: number %d is %v, want %v", k.Name(), i, got[i], want)
			}
		}
	}
}

// A sum is largest where the row is the column, and a pair where it is all that a block has.
func TestSumsOfBlocksDoNotOverflow_P3(t *testing.T) {
	for _, k := range []Kernel{Generic(), Best(), withoutVNNI(Best())} {
		for _, weight := range []int8{-128, 127, 60, 9} {
			for filled := 1; filled <= blockDepth; filled++ {
				b := Bytes{Rows: blockDepth, Cols: blockCols, Scale: 1, Data: make([]byte, blockBytes)}
				a := make([]float32, TileRows*blockDepth)
				for d := range filled {
					a[d], a[blockDepth+d] = 1, -1
					for col := range blockCols {
						*b.at(d, col) = byte(weight)
					}
				}
				checkApplied(t, k, TileRows, a, blockDepth, b, 0.08)
			}
		}
	}
}

// BenchmarkApply runs the first half of a feed-forward layer for a query, with and without int8 inputs.
func BenchmarkApply(b *testing.B) {
	const rows, depth, cols = 18, 384, 1536
	a, c := fill(rand.New(rand.NewPCG(5, 6)), rows*depth), make([]float32, rows*cols)
	weights := Bytes{Rows: depth, Cols: cols, Scale: 1, Data: slices.Repeat([]byte{3, 200}, depth*cols/2)}
	for name, k := range map[string]Kernel{"go": Generic(), "go-exact": Generic().Exact(), "best": Best(), "best-exact": Best().Exact()} {
		b.Run(name, func(b *testing.B) {
			m, s := k.Prepare(weights, depth), &Scratch{}
			for b.Loop() {
				k.Apply(rows, a, &m, c, cols, s)
			}
			b.ReportMetric(float64(b.N)*rows*depth*cols/1e9/b.Elapsed().Seconds(), "Gmac/s")
		})
	}
}
