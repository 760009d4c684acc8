package gemm

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestAPackedMatrixMultipliesLikeItsColumns_P12(t *testing.T) {
	const rows, depth, cols, lda = TileRows, 64, 96, 128
	random := rand.New(rand.NewPCG(1, 2))
	a, columns := fill(random, rows*lda), make([]byte, depth*cols)
	for i := range columns {
		columns[i] = byte(random.IntN(256))
	}
	packed := PackColumns(columns, depth, cols)
	for _, k := range []Kernel{Generic(), Generic().Exact(), Best(), Best().Exact()} {
		m, c := k.Adopt(packed, lda), make([]float32, rows*cols)
		k.Apply(rows, a, &m, c, cols, &Scratch{})
		for i, got := range c {
			var want, left, right float64
			for d := range depth {
				x, w := float64(a[i/cols*lda+d]), float64(int8(columns[i%cols*depth+d]))
				want, left, right = want+x*w, left+x*x, right+w*w
			}
			if !(math.Abs(float64(got)-want) <= 0.02*math.Sqrt(left*right)) {
				t.Fatalf("%s: number %d is %v, want %v", k.Name(), i, got, want)
			}
		}
	}
}

func TestTransformerRowOperations_P12(t *testing.T) {
	const depth, n = 48, 2*TileCols + 3
	random := rand.New(rand.NewPCG(3, 4))
	row, other := fill(random, n*depth), fill(random, n*depth)
	copy(row, []float32{0, 100, -100, 1e6, -1e6, 20, -20})
	for _, k := range []Kernel{Generic(), Best()} {
		check := func(name string, do func(got []float32), want func(i int) float64) {
			got := slices.Clone(row)
			do(got)
			for i, v := range got {
				if !(math.Abs(float64(v)-want(i)) <= 1e-5*max(1, math.Abs(want(i)))) {
					t.Fatalf("%s, %s: number %d is %v, want %v", k.Name(), name, i, v, want(i))
				}
			}
		}
		check("SiLU", k.Silu, func(i int) float64 { return float64(row[i]) / (1 + math.Exp(-float64(row[i]))) })
		check("multiply", func(got []float32) { k.Multiply(got, other) }, func(i int) float64 {
			return float64(row[i] * other[i])
		})
		check("rotate", func(got []float32) { k.Rotate(got, other[:depth]) }, func(i int) float64 {
			at := i % depth
			if at < depth/2 {
				return float64(row[i]*other[at] - row[i+depth/2]*other[at+depth/2])
			}
			return float64(row[i]*other[at-depth/2] + row[i-depth/2]*other[at])
		})
		panels := slices.Repeat([]float32{1}, RoundUp(n, TileCols)*depth)
		k.PackTransposed(panels, row, n, depth, depth)
		if want := Pack(
			transposed(row, n, depth),
			depth,
			n,
			func(int) float32 { return 1 },
		); !slices.Equal(
			panels,
			want.Data,
		) {
			t.Errorf("%s: wrong panels", k.Name())
		}
	}
}

func transposed(values []float32, rows, cols int) []float32 {
	out := make([]float32, len(values))
	for i, v := range values {
		out[i%cols*rows+i/cols] = v
	}
	return out
}
