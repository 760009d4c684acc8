// Package encoder is the forward pass of a transformer encoder, on the int8 kernels of package gemm.
// One [Network] type covers both layouts in use:
//
//	BERT, XLM-RoBERTa  learned positions, a norm after each sublayer
//	ModernBERT         rotary positions, a norm before each sublayer, a gated feed-forward layer,
//	                   and sliding-window attention in most layers
//
// A Network is immutable and safe for concurrent use. A [Workspace] serves one call at a time.
package encoder

import (
	"math"

	"granary.dev/granary/internal/pipeline/embed/gemm"
)

// Activation is an element-wise function.
type Activation int

// The activations.
const (
	GELU Activation = iota
	SiLU
	Tanh // only in a [Head]
)

// Dense computes x·W·Scale + Bias, where W is int8 and Scale has a factor for each column.
type Dense struct {
	gemm.Matrix
	Scale, Bias []float32
}

// Norm is a layer normalization. The zero value is the identity.
type Norm struct{ Scale, Bias []float32 }

// Layer is self-attention followed by a feed-forward layer.
type Layer struct {
	QKV, Out      Dense // queries, keys and values side by side; the queries include 1/√depth
	AttentionNorm Norm
	Window        int       // how far a token attends to each side; 0 for no limit
	Rotary        []float32 // from [RotaryTable]; nil with learned positions

	Expand, Contract Dense // if Expand is twice as wide as Contract reads, its second half is a gate
	FeedNorm         Norm
}

// Head turns the pooled vector of a cross-encoder into a logit. It is small, so it is not quantized.
type Head struct {
	Weights, Bias []float32 // a row of Width for each output
	Activation    Activation
	Norm          Norm
	Out, OutBias  []float32 // Width numbers, and one
}

// Network is a model's architecture and weights.
type Network struct {
	Kernel       gemm.Kernel
	Width, Heads int
	Epsilon      float64 // of all norms
	PreNorm      bool    // norms come before sublayers, and FinalNorm after the last
	Activation   Activation
	MeanPooling  bool // otherwise the first token represents the text

	Words      []byte    // a row of Width int8 values for each token
	WordScales []float32 // a factor for each row
	Positions  []float32 // a row for each position, plus the embedding of token type 0; may be nil
	TypeOffset []float32 // the embedding of token type 1 minus that of type 0; may be nil

	EmbeddingNorm, FinalNorm Norm
	Layers                   []Layer
	Head                     *Head // nil for an embedder
}

// RotaryTable returns, for each position, the cosines and then the sines of the depth/2 angles by
// which rotary position embedding turns a head.
func RotaryTable(positions, depth int, theta float64) []float32 {
	table := make([]float32, positions*depth)
	for i := range depth / 2 {
		frequency := math.Pow(theta, -2*float64(i)/float64(depth))
		for p := range positions {
			sin, cos := math.Sincos(float64(p) * frequency)
			table[p*depth+i], table[p*depth+depth/2+i] = float32(cos), float32(sin)
		}
	}
	return table
}
