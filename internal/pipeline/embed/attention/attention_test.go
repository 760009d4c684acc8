package attention_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"granary.dev/granary/internal/pipeline/embed/attention"
	"granary.dev/granary/internal/pipeline/embed/gemm"
)

// attendPlainly is the reference implementation for one query and head.
func attendPlainly(qkv []float32, s attention.Shape, query, head int) []float64 {
	depth := s.Width / s.Heads
	at := func(token, part, i int) float64 { return float64(qkv[(3*token+part)*s.Width+head*depth+i]) }
	out, total := make([]float64, depth), 0.0
	for key := range s.Tokens {
		if s.Window > 0 && max(key-query, query-key) > s.Window {
			continue
		}
		score := 0.0
		for i := range depth {
			score += at(query, 0, i) * at(key, 1, i)
		}
		total += math.Exp(score)
		for i := range out {
			out[i] += math.Exp(score) * at(key, 2, i)
		}
	}
	for i := range out {
		out[i] /= total
	}
	return out
}

func TestAttentionEqualsPlainSums_P12(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, depth := range []int{16, 32, 64} {
		space := attention.NewSpace(100, depth) // reused, so that it holds stale data from other texts
		for _, tokens := range []int{100, 1, 2, 15, 16, 17, 33, 65} {
			for _, window := range []int{0, 1, 7, 20} {
				s := attention.Shape{
					Tokens:  tokens,
					Queries: []int{1, tokens, tokens}[r.IntN(3)],
					Width:   2 * depth,
					Heads:   2,
					Window:  window,
				}
				qkv, rows := []float32(nil), gemm.RoundUp(tokens, gemm.TileCols)+gemm.TileRows
				// Equal numbers give the largest products. The rows after the text must not matter.
				number := []func() float64{r.NormFloat64, r.NormFloat64, func() float64 { return -1.5 }, func() float64 { return 0 }}[r.IntN(4)]
				for i := range 3 * rows * s.Width {
					if qkv = append(qkv, float32(number())); i >= 3*tokens*s.Width {
						qkv[i] = 1e6
					}
				}
				for name, attend := range map[string]func(gemm.Kernel, []float32, []float32, attention.Shape){"exact": space.Attend, "rounded": space.AttendRounded} {
					got := make([]float32, rows*s.Width)
					attend(gemm.Best(), qkv, got, s)
					for at := range s.Queries * s.Heads {
						for i, want := range attendPlainly(qkv, s, at/s.Heads, at%s.Heads) {
							if v := got[at*depth+i]; !(math.Abs(float64(v)-want) < 0.01) {
								t.Fatalf("%s, %+v: number %d of query %d, head %d is %v, want %v",
									name, s, i, at/s.Heads, at%s.Heads, v, want)
							}
						}
					}
				}
			}
		}
	}
}
