package usemulti

import (
	"bytes"
	"fmt"

	"granary.dev/granary/internal/pipeline/embed/gemm"
	"granary.dev/granary/internal/pipeline/embed/packed"
)

// Dims is the length of an embedding.
const Dims = 512

const (
	wordWidth   = 512  // of a token's embedding
	branchWidth = 256  // of each n-gram branch
	tokenWidth  = 1280 // token features: its embedding and the three branches
	hiddenWidth = 320  // inside the last layers
	branchCount = 3
	reach       = 4 // tokens on either side that a token's vector depends on
	gap         = 2 // zero rows between texts, which pad the convolutions
)

// dense is y = x·W + bias.
type dense struct {
	gemm.Matrix
	bias []float32
}

// norm is a layer normalisation.
type norm struct{ scale, bias []float32 }

// branch is a two-layer convolution over n tokens, left of which precede the current one.
type branch struct {
	n, left int
	project dense
	norm    norm
	layers  [2]dense
}

// Model is the network. It is immutable and safe for concurrent use. Token embeddings are read in
// place from the binary.
type Model struct {
	words    table
	branches [branchCount]branch
	norm     norm
	combine  dense
	head     head
	kernel   gemm.Kernel
}

// head turns the sum over a text into its embedding.
type head struct{ d0, d1, p1, d2, d3, p3 gemm.Bytes }

// Open returns the embedded tokenizer and model. It takes about 5 ms.
func Open() (*Tokenizer, *Model, error) { return open(weights, gemm.Best()) }

func open(file []byte, k gemm.Kernel) (*Tokenizer, *Model, error) {
	rest, ok := bytes.CutPrefix(file, []byte(magic))
	if !ok {
		return nil, nil, fmt.Errorf("%w: no such format", ErrWeights)
	}
	r := &reader{packed.Reader{Rest: rest, Damaged: ErrWeights}}
	t, m := r.tokenizer(), &Model{kernel: k}
	m.words = r.table()
	for i, shape := range [branchCount]branch{{n: 2, left: 0}, {n: 3, left: 1}, {n: 5, left: 2}} {
		b := &m.branches[i]
		*b = shape
		b.project, b.norm = r.dense(wordWidth, branchWidth), r.norm(branchWidth)
		for l := range b.layers {
			b.layers[l] = r.dense(b.n*branchWidth, branchWidth)
		}
	}
	m.norm = r.norm(tokenWidth)
	m.combine = r.dense(tokenWidth, Dims)
	m.head = head{
		d0: r.matrix(Dims, hiddenWidth),
		d1: r.matrix(hiddenWidth, hiddenWidth),
		p1: r.matrix(Dims, hiddenWidth),
		d2: r.matrix(hiddenWidth, Dims),
		d3: r.matrix(Dims, Dims),
		p3: r.matrix(hiddenWidth, Dims),
	}
	switch {
	case r.Err != nil:
		return nil, nil, r.Err
	case len(r.Rest) > 0:
		return nil, nil, fmt.Errorf("%w: %d bytes too many", ErrWeights, len(r.Rest))
	case m.words.tokens() != len(t.scores)/4:
		return nil, nil, fmt.Errorf("%w: %d embeddings of %d tokens", ErrWeights, m.words.tokens(), len(t.scores)/4)
	}
	m.prepare()
	return t, m, nil
}

// prepare packs the per-token products for int8. Per-window products keep higher precision: they
// are few, and no averaging over tokens would cancel their rounding errors.
func (m *Model) prepare() {
	for i := range m.branches {
		b := &m.branches[i]
		b.project.Matrix = m.kernel.Prepare(b.project.Bytes, tokenWidth)
		for l := range b.layers {
			b.layers[l].Matrix = m.kernel.Prepare(b.layers[l].Bytes, branchWidth)
		}
	}
}
