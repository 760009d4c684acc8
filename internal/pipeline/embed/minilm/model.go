package minilm

import (
	"bytes"
	"fmt"

	"granary.dev/granary/internal/pipeline/embed/gemm"
	"granary.dev/granary/internal/pipeline/embed/packed"
)

const (
	// Dims is the length of an embedding.
	Dims = 384
	// MaxTokens of a text, with both markers; the model was trained with no more.
	MaxTokens = 256

	layerCount = 6
	heads      = 12
	headWidth  = Dims / heads
	wideWidth  = 4 * Dims // of the feed-forward layer
)

// dense is y = x·W·scale + bias, with a scale for each column.
type dense struct {
	gemm.Matrix
	scale, bias []float32
}

// layerNorm is a layer normalisation.
type layerNorm struct{ scale, bias []float32 }

type layer struct {
	qkv, out         dense // queries, keys and values side by side; the scaling is folded into the queries
	attended         layerNorm
	expand, contract dense
	fed              layerNorm
}

// Model is the network. It is immutable and safe for concurrent use. Token embeddings are read in
// place from the binary.
type Model struct {
	wordScales []float32
	words      []byte    // a row of Dims for each token
	positions  []float32 // MaxTokens × Dims
	embedded   layerNorm
	layers     [layerCount]layer
	kernel     gemm.Kernel
}

// Open returns the embedded tokenizer and model. It takes about 40 ms.
func Open() (*Tokenizer, *Model, error) { return open(weights, gemm.Best()) }

func open(file []byte, k gemm.Kernel) (*Tokenizer, *Model, error) {
	rest, ok := bytes.CutPrefix(file, []byte(magic))
	if !ok {
		return nil, nil, fmt.Errorf("%w: no such format", ErrWeights)
	}
	r := &reader{packed.Reader{Rest: rest, Damaged: ErrWeights}}
	t, m := newTokenizer(string(r.Section(packed.AnySize))), &Model{kernel: k}
	m.wordScales = r.Floats(len(t.pieces))
	m.words = r.Section(len(t.pieces) * Dims)
	m.positions = r.Floats(MaxTokens * Dims)
	m.embedded = r.norm()
	for i := range m.layers {
		m.layers[i] = layer{
			qkv: r.dense(Dims, 3*Dims), out: r.dense(Dims, Dims), attended: r.norm(),
			expand: r.dense(Dims, wideWidth), contract: r.dense(wideWidth, Dims), fed: r.norm(),
		}
	}
	if r.Err == nil && len(r.Rest) > 0 {
		r.Err = fmt.Errorf("%w: %d bytes too many", ErrWeights, len(r.Rest))
	}
	if r.Err != nil {
		return nil, nil, r.Err
	}
	for i := range m.layers {
		l := &m.layers[i]
		for _, d := range []*dense{&l.qkv, &l.out, &l.expand, &l.contract} {
			d.Matrix = k.Prepare(d.Bytes, d.Rows)
		}
	}
	return t, m, nil
}
