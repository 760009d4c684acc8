package storeapi

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func dot(a, b []float32) (sum float64) {
	for i := range a {
		sum += float64(a[i]) * float64(b[i])
	}
	return sum
}

func TestRoundedVectorsKeepLengthAndDirection(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	v := make([]float32, 384)
	for range 100 {
		for i := range v {
			v[i] = float32(random.NormFloat64())
		}
		r := quantize(v)
		length, cosine := math.Sqrt(dot(r, r)/dot(v, v)), dot(r, v)/math.Sqrt(dot(r, r)*dot(v, v))
		if math.Abs(length-1) > 2e-5 || cosine < 0.9999 || slices.Equal(r, v) {
			t.Fatalf("length %v, cosine %v", length, cosine)
		}
	}
}

func TestVectorsThatWouldSufferAreNotRounded(t *testing.T) {
	with := func(x float64) []float32 { return append(slices.Repeat([]float32{0.01}, 383), float32(x)) }
	for name, v := range map[string][]float32{
		"short":           with(0.011)[350:],
		"one large value": with(0.9),
		"zero":            make([]float32, 384),
		"infinite":        with(math.Inf(1)),
		"no number":       with(math.NaN()),
	} {
		if slices.Compare(quantize(v), v) != 0 {
			t.Errorf("%s: changed", name)
		}
	}
}
