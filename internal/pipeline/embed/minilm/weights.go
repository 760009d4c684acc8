package minilm

import (
	_ "embed" // weights.bin
	"errors"

	"granary.dev/granary/internal/pipeline/embed/gemm"
	"granary.dev/granary/internal/pipeline/embed/packed"
)

const magic = "GRMINI01"

// ErrWeights means that the weight file is damaged or of another version.
var ErrWeights = errors.New("minilm: the weight file is damaged")

// The weights are in the binary's data segment, which the operating system pages in on demand.
//
//go:embed weights.bin
var weights []byte

// reader reads the parts of the model.
type reader struct{ packed.Reader }

func (r *reader) dense(rows, cols int) dense {
	d := dense{scale: r.Floats(cols)}
	d.Bytes = gemm.Bytes{Rows: rows, Cols: cols, Scale: 1, Data: r.Section(rows * cols)}
	d.bias = r.Floats(cols)
	return d
}

func (r *reader) norm() layerNorm { return layerNorm{scale: r.Floats(Dims), bias: r.Floats(Dims)} }
