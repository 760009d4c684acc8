package minilm

import (
	"fmt"
	"math"

	"granary.dev/granary/internal/pipeline/embed/attention"
	"granary.dev/granary/internal/pipeline/embed/gemm"
)

// Workspace is the memory of one forward pass. It serves one call at a time and can be
// reused without limit.
type Workspace struct {
	tokens    int       // capacity
	residual  []float32 // rows × Dims
	attended  []float32 // rows × Dims
	wide      []float32 // rows × wideWidth: q, k and v, later the feed-forward
	scratch   gemm.Scratch
	attention attention.Space
}

// NewWorkspace allocates for batches of the given number of tokens, 9 KB for each.
func NewWorkspace(tokens int) *Workspace {
	// One more tile than the batch: attention reads whole tiles that begin at any row.
	rows := gemm.RoundUp(tokens, gemm.TileRows) + gemm.TileRows
	return &Workspace{
		tokens:    tokens,
		residual:  make([]float32, rows*Dims),
		attended:  make([]float32, rows*Dims),
		wide:      make([]float32, rows*wideWidth),
		attention: attention.NewSpace(min(tokens, MaxTokens), headWidth),
	}
}

// Embed returns a unit vector of [Dims] for each text, given as its tokens. All together
// have at most as many as the workspace was made for.
func (m *Model) Embed(ws *Workspace, texts [][]int32) ([][]float32, error) {
	total, err := m.check(ws, texts)
	if err != nil || total == 0 {
		return nil, err
	}
	rows := m.kernel.ApplyRows(total)
	m.lookUp(ws, texts)
	clear(ws.residual[total*Dims : rows*Dims])
	for i := range m.layers {
		m.layer(ws, &m.layers[i], texts, rows)
	}
	return m.mean(ws.residual, texts), nil
}

func (m *Model) check(ws *Workspace, texts [][]int32) (total int, err error) {
	for _, tokens := range texts {
		if len(tokens) == 0 || len(tokens) > MaxTokens {
			return 0, fmt.Errorf("minilm: text of %d tokens, want 1 to %d", len(tokens), MaxTokens)
		}
		for _, token := range tokens {
			if token < 0 || int(token) >= len(m.wordScales) {
				return 0, fmt.Errorf("minilm: no token %d", token)
			}
		}
		total += len(tokens)
	}
	if total > ws.tokens {
		return 0, fmt.Errorf("minilm: batch of %d tokens, at most %d", total, ws.tokens)
	}
	return total, nil
}

// lookUp initializes each row with its token and position embeddings.
func (m *Model) lookUp(ws *Workspace, texts [][]int32) {
	rest := ws.residual
	for _, tokens := range texts {
		for at, token := range tokens {
			word, scale := m.words[int(token)*Dims:][:Dims], m.wordScales[token]
			position, row := m.positions[at*Dims:][:Dims], rest[:Dims]
			for i, v := range word {
				row[i] = scale*float32(int8(v)) + position[i]
			}
			m.kernel.Normalise(row, m.embedded.scale, m.embedded.bias)
			rest = rest[Dims:]
		}
	}
}

func (m *Model) layer(ws *Workspace, l *layer, texts [][]int32, rows int) {
	m.apply(ws, l.qkv, rows, ws.residual, ws.wide)
	first := 0
	for _, tokens := range texts {
		ws.attention.Attend(m.kernel, ws.wide, ws.attended, first, len(tokens), Dims, heads)
		first += len(tokens)
	}
	clear(ws.attended[first*Dims : rows*Dims])
	m.apply(ws, l.out, rows, ws.attended, ws.wide)
	m.addAndNorm(ws.residual, ws.wide, rows, l.attended)

	m.apply(ws, l.expand, rows, ws.residual, ws.wide)
	m.kernel.Gelu(ws.wide[:rows*wideWidth])
	m.apply(ws, l.contract, rows, ws.wide, ws.attended)
	m.addAndNorm(ws.residual, ws.attended, rows, l.fed)
}

// apply runs the dense layer d on from (rows of d.Rows) and writes to (rows of d.Cols).
func (m *Model) apply(ws *Workspace, d dense, rows int, from, to []float32) {
	to = to[:rows*d.Cols]
	clear(to)
	m.kernel.Apply(rows, from, &d.Matrix, to, d.Cols, &ws.scratch)
	for ; len(to) > 0; to = to[d.Cols:] {
		m.kernel.ScaleAdd(to[:d.Cols], d.scale, d.bias)
	}
}

// addAndNorm adds a sublayer's output to the residual and normalizes each row.
func (m *Model) addAndNorm(to, from []float32, rows int, n layerNorm) {
	for r := range rows {
		row := to[r*Dims:][:Dims]
		m.kernel.Add(row, from[r*Dims:])
		m.kernel.Normalise(row, n.scale, n.bias)
	}
}

// mean returns the mean of each text's rows, scaled to unit length.
func (m *Model) mean(rows []float32, texts [][]int32) [][]float32 {
	values := make([]float32, len(texts)*Dims)
	out := make([][]float32, len(texts))
	for i, tokens := range texts {
		sum := values[i*Dims : (i+1)*Dims : (i+1)*Dims]
		for range tokens {
			m.kernel.Add(sum, rows)
			rows = rows[Dims:]
		}
		squares := 0.0
		for _, v := range sum {
			squares += float64(v) * float64(v)
		}
		inverse := float32(1 / math.Sqrt(max(squares, 1e-12)))
		for j := range sum {
			sum[j] *= inverse
		}
		out[i] = sum
	}
	return out
}
