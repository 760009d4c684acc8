// Package minilm holds the weights of all-MiniLM-L6-v2, a BERT model for English with 6 layers and
// 384 dimensions. Package transformer runs it.
//
// weights.bin (see NOTICE; tools/weights makes it) is part of the binary. Its token embeddings are
// used in place, and its matrices take 11 MB of heap in the order of the kernel.
package minilm

import (
	"bytes"
	_ "embed" // weights.bin
	"errors"
	"fmt"
	"strings"

	"granary.dev/granary/internal/pipeline/embed/gemm"
	"granary.dev/granary/internal/pipeline/embed/packed"
	"granary.dev/granary/internal/pipeline/transformer"
	"granary.dev/granary/internal/pipeline/transformer/encoder"
	"granary.dev/granary/internal/pipeline/transformer/tokenizer"
)

const (
	magic = "GRMINI01"

	width, inner  = 384, 1536
	layers, heads = 6, 12
	maxTokens     = 256 // the model was trained with no more
	queryTokens   = 64
)

// ErrWeights means that the weight file is damaged or of another version.
var ErrWeights = errors.New("minilm: the weight file is damaged")

//go:embed weights.bin
var weights []byte

// Open returns the model, which embeds one passage at a time and needs no Close. It takes about 40 ms.
func Open() (*transformer.Model, error) { return open(weights, gemm.Best()) }

func open(file []byte, k gemm.Kernel) (*transformer.Model, error) {
	rest, ok := bytes.CutPrefix(file, []byte(magic))
	if !ok {
		return nil, fmt.Errorf("%w: unknown format", ErrWeights)
	}
	r := &reader{packed.Reader{Rest: rest, Damaged: ErrWeights}, k}
	pieces := strings.Split(strings.TrimSuffix(string(r.Section(packed.AnySize)), "\n"), "\n")
	n := &encoder.Network{
		Kernel:      k,
		Width:       width,
		Heads:       heads,
		Epsilon:     1e-12,
		Activation:  encoder.GELU,
		MeanPooling: true,
	}
	n.WordScales, n.Words = r.Floats(len(pieces)), r.Section(len(pieces)*width)
	n.Positions, n.EmbeddingNorm = r.Floats(maxTokens*width), r.norm()
	for range layers {
		n.Layers = append(n.Layers, encoder.Layer{
			QKV:           r.dense(width, 3*width),
			Out:           r.dense(width, width),
			AttentionNorm: r.norm(),
			Expand:        r.dense(width, inner),
			Contract:      r.dense(inner, width),
			FeedNorm:      r.norm(),
		})
	}
	if r.Err == nil && len(r.Rest) > 0 {
		r.Err = fmt.Errorf("%w: %d bytes too many", ErrWeights, len(r.Rest))
	}
	if r.Err != nil {
		return nil, r.Err
	}
	info := transformer.Info{
		Kind:         transformer.Embedder,
		Architecture: "bert",
		Dims:         width,
		MaxTokens:    maxTokens,
		QueryTokens:  queryTokens,
	}
	return transformer.New(info, tokenizer.NewUncasedWordPiece(pieces), n, 1), nil
}

// reader reads the parts of the model in order.
type reader struct {
	packed.Reader
	kernel gemm.Kernel
}

func (r *reader) dense(rows, cols int) encoder.Dense {
	scale, values := r.Floats(cols), r.Section(rows*cols)
	d := encoder.Dense{Scale: scale, Bias: r.Floats(cols)}
	if r.Err == nil {
		d.Matrix = r.kernel.Prepare(gemm.Bytes{Rows: rows, Cols: cols, Scale: 1, Data: values}, rows)
	}
	return d
}

func (r *reader) norm() encoder.Norm {
	return encoder.Norm{Scale: r.Floats(width), Bias: r.Floats(width)}
}
