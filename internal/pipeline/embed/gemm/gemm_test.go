package gemm

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// tiles returns the tile function and tile height of each kernel that this machine can run.
func tiles() map[string]struct {
	rows int
	tile tile
} {
	best := Best()
	out := map[string]struct {
		rows int
		tile tile
	}{"go": {TileRows, genericTile}, best.name + " single": {TileRows, best.tile}}
	if best.double != nil {
		out[best.name+" double"] = struct {
			rows int
			tile tile
		}{2 * TileRows, best.double}
	}
	return out
}

func fill(random *rand.Rand, n int) []float32 {
	out := make([]float32, n)
	for i := range out {
		out[i] = float32(random.NormFloat64())
	}
	return out
}

func TestTilesAgree(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for name, k := range tiles() {
		for _, depth := range []int{1, 2, 3, 4, 5, 7, 8, 63, 64, 128, 511, 512} {
			lda, ldc := depth+random.IntN(9), TileCols+random.IntN(9)
			a, b, c := fill(random, k.rows*lda), fill(random, depth*TileCols), fill(random, k.rows*ldc)
			got := slices.Clone(c)
			k.tile(depth, a, lda, b, got, ldc)
			for i := range got {
				row, col := i/ldc, i%ldc
				if col >= TileCols {
					if got[i] != c[i] {
						t.Fatalf("%s, depth %d: wrote outside the tile", name, depth)
					}
					continue
				}
				want := float64(c[i])
				for d := range depth {
					want += float64(a[row*lda+d]) * float64(b[d*TileCols+col])
				}
				if math.Abs(float64(got[i])-want) > 1e-4*math.Sqrt(float64(depth)) {
					t.Fatalf("%s, depth %d, element %d: %v, want %v", name, depth, i, got[i], want)
				}
			}
		}
	}
}

func TestTilesCheckTheirBounds(t *testing.T) {
	for name, k := range tiles() {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s accepted a slice that is too short", name)
				}
			}()
			k.tile(
				8,
				make([]float32, (k.rows-1)*8+7),
				8,
				make([]float32, 8*TileCols),
				make([]float32, k.rows*TileCols),
				TileCols,
			)
		}()
	}
}

// Both forms of a matrix give the same product, at every number of rows and across
// the blocks of depth.
func TestBytesMultiplyLikePanels(t *testing.T) {
	const depth, cols, scale = 600, 48, 0.03
	random := rand.New(rand.NewPCG(3, 4))
	bytes := Bytes{Rows: depth, Cols: cols, Scale: scale, Data: make([]byte, depth*cols)}
	panels := Panels{Rows: depth, Cols: cols, Data: make([]float32, depth*cols)}
	for i := range bytes.Data {
		v := int8(random.IntN(256) - 128)
		bytes.Data[i], panels.Data[i] = byte(v), scale*float32(v)
	}
	for _, k := range []Kernel{Generic(), Best()} {
		for _, rows := range []int{1, 6, 12, 18, 198} {
			a := fill(random, rows*depth)
			got, want := make([]float32, rows*cols), make([]float32, rows*cols)
			k.MultiplyAddBytes(rows, a, depth, bytes, got, cols, make([]float32, ScratchSize))
			for r := range want {
				for d := range depth {
					want[r] += a[r/cols*depth+d] * panels.Data[r%cols/TileCols*TileCols*depth+d*TileCols+r%TileCols]
				}
			}
			for i := range got {
				if math.Abs(float64(got[i]-want[i])) > 1e-2 {
					t.Fatalf("%s, %d rows, element %d: %v, want %v", k.Name(), rows, i, got[i], want[i])
				}
			}
		}
	}
}

// Covers strided, adjacent and overlapping rows that mix large and small values.
func TestProductsOfRoundedRows(t *testing.T) {
	const cols, scale = 32, 0.01
	random := rand.New(rand.NewPCG(9, 10))
	for i, shape := range []struct{ lda, depth int }{{256, 256}, {256, 1280}, {512, 512}, {1280, 512}, {384, 1536}, {320, 320}, {1280, 1280}} {
		b := Bytes{Rows: shape.depth, Cols: cols, Scale: scale, Data: make([]byte, shape.depth*cols)}
		for i := range b.Data {
			b.Data[i] = byte(random.IntN(256))
		}
		var s Scratch // reused
		for rows := 1 + i%2; rows <= 20; rows += 2 {
			padded := Best().Rows(rows)
			a := fill(random, (padded-1)*shape.lda+shape.depth)
			for i := range a {
				switch i / 256 % 3 {
				case 1:
					a[i] *= 1e6
				case 2:
					a[i] = 0
				}
			}
			start := fill(random, (padded+1)*cols)
			got := slices.Clone(start)
			Best().MultiplyAddRounded(padded, a, shape.lda, b, got, cols, &s)
			if !slices.Equal(got[padded*cols:], start[padded*cols:]) {
				t.Fatalf("%+v, %d rows: wrote behind them", shape, rows)
			}
			for i := range got[:rows*cols] {
				row, col := i/cols, i%cols
				want, size := float64(start[i]), 0.0
				for d := range shape.depth {
					x := float64(
						a[row*shape.lda+d],
					) * scale * float64(
						int8(b.Data[col/TileCols*TileCols*shape.depth+d*TileCols+col%TileCols]),
					)
					want, size = want+x, size+x*x
				}
				if math.Abs(float64(got[i])-want) > 3e-4*math.Sqrt(size)+1e-5 {
					t.Fatalf("%+v, %d rows, element %d: %v, want %v", shape, rows, i, got[i], want)
				}
			}
		}
	}
}

// The longest run of maximal values does not overflow the integer accumulators.
func TestLargestSum(t *testing.T) {
	const rows, depth = 2, 512
	b := Bytes{Rows: depth, Cols: TileCols, Scale: 1, Data: slices.Repeat([]byte{0x80}, depth*TileCols)}
	for _, v := range []float32{1, -1} {
		c := make([]float32, Best().Rows(rows)*TileCols)
		Best().MultiplyAddRounded(
			Best().Rows(rows),
			slices.Repeat([]float32{v}, Best().Rows(rows)*depth),
			depth,
			b,
			c,
			TileCols,
			&Scratch{},
		)
		if want := -128 * depth * v; math.Abs(float64(c[0]-want)) > 1 {
			t.Errorf("%v, want %v", c[0], want)
		}
	}
}

func TestActivations(t *testing.T) {
	for x := float32(0); x > -79; x -= 0.0137 {
		want := math.Exp(float64(x))
		if got := float64(expNegative(x)); math.Abs(got-want) > 3e-7*want {
			t.Fatalf("exp(%v) = %v, want %v", x, got, want)
		}
	}
	for _, k := range []Kernel{Generic(), Best()} {
		values := make([]float32, 3200)
		for i := range values {
			values[i] = float32(i-1600) / 128
		}
		got := slices.Clone(values)
		k.Gelu(got)
		for i, x := range values {
			want := float64(x) * 0.5 * math.Erfc(-float64(x)/math.Sqrt2)
			if math.Abs(float64(got[i])-want) > 1e-5 {
				t.Fatalf("%s: gelu(%v) = %v, want %v", k.Name(), x, got[i], want)
			}
		}
		for _, n := range []int{1, 7, 16, 30} {
			row := append(slices.Clone(values[1500:1500+n]), slices.Repeat([]float32{1e3}, RoundUp(n, TileCols)-n)...)
			row[n/2] = -1e4
			want, total := make([]float64, len(row)), 0.0
			for i, x := range row[:n] {
				want[i] = math.Exp(float64(x))
				if n == 1 {
					want[i] = 1
				}
				total += want[i]
			}
			k.Softmax(row, n)
			for i, v := range row {
				if math.Abs(float64(v)-want[i]/total) > 1e-6 {
					t.Fatalf("%s: share %d of %d is %v, want %v", k.Name(), i, n, v, want[i]/total)
				}
			}
		}
	}
}

func TestRowsAgree(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 8))
	for _, n := range []int{16, 256, 1280} {
		a, b, c := fill(random, n), fill(random, n), fill(random, n)
		results := map[string][]float32{}
		for _, k := range []Kernel{Generic(), Best()} {
			row, sum := slices.Clone(a), slices.Clone(b)
			k.Normalise(row, b, c)
			mean, factor := k.Moments(a)
			k.AddNormal(sum, a, mean, factor)
			k.RectifyAdd(sum, c)
			results[k.Name()] = slices.Concat(row, sum, []float32{mean, factor})
		}
		for i, want := range results[Generic().Name()] {
			if got := results[Best().Name()][i]; math.Abs(float64(got-want)) > 1e-4 {
				t.Fatalf("%d numbers, element %d: %v, want %v", n, i, got, want)
			}
		}
		k := Generic()
		k.Normalise(a, slices.Repeat([]float32{1}, n), make([]float32, n))
		if mean, factor := k.Moments(a); math.Abs(float64(mean)) > 1e-5 || math.Abs(float64(factor)-1) > 1e-4 {
			t.Errorf("%d numbers: mean %v, deviation 1/%v after normalisation", n, mean, factor)
		}
	}
}

func BenchmarkMultiplyAdd(b *testing.B) {
	const rows, depth, cols = 192, 512, 256
	random := rand.New(rand.NewPCG(5, 6))
	a, c := fill(random, rows*depth), make([]float32, rows*cols)
	panels := Panels{Rows: depth, Cols: cols, Data: fill(random, depth*cols)}
	for _, k := range []Kernel{Generic(), Best()} {
		b.Run(k.Name(), func(b *testing.B) {
			for b.Loop() {
				k.MultiplyAdd(rows, a, depth, panels, c, cols)
			}
			b.ReportMetric(float64(b.N)*rows*depth*cols/1e9/b.Elapsed().Seconds(), "Gmac/s")
		})
	}
}
