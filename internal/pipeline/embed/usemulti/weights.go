package usemulti

import (
	_ "embed" // weights.bin
	"encoding/binary"
	"errors"
	"math"

	"granary.dev/granary/internal/pipeline/embed/gemm"
	"granary.dev/granary/internal/pipeline/embed/packed"
)

const magic = "GRUSEM01"

// ErrWeights means that the weight file is damaged or of another version.
var ErrWeights = errors.New("usemulti: the weight file is damaged")

// The weights are in the binary's data segment, which the operating system pages in on demand.
//
//go:embed weights.bin
var weights []byte

// reader reads the parts of the model.
type reader struct{ packed.Reader }

func (r *reader) tokenizer() *Tokenizer {
	t := &Tokenizer{}
	t.rules.found = r.Section(packed.AnySize)
	t.rules.replacements = r.Section(packed.AnySize)
	t.pieces = r.Section(packed.AnySize)
	t.scores = r.Section(packed.AnySize)
	return t
}

func (r *reader) matrix(rows, cols int) gemm.Bytes {
	m := gemm.Bytes{Rows: rows, Cols: cols}
	if section := r.Section(4 + rows*cols); section != nil {
		m.Scale, m.Data = math.Float32frombits(binary.LittleEndian.Uint32(section)), section[4:]
	}
	return m
}

func (r *reader) dense(rows, cols int) dense {
	return dense{Matrix: gemm.Matrix{Bytes: r.matrix(rows, cols)}, bias: r.Floats(cols)}
}

func (r *reader) norm(width int) norm {
	return norm{scale: r.Floats(width), bias: r.Floats(width)}
}
