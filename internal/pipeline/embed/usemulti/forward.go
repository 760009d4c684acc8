package usemulti

import (
	"fmt"
	"math"

	"granary.dev/granary/internal/pipeline/embed/gemm"
)

// Window is a range of a text's tokens to embed: From ≤ i < To.
type Window struct{ From, To int }

// Text holds a text's tokens, including the special ones, and the windows to embed. Only the
// tokens that the windows need are processed, each once.
type Text struct {
	Tokens  []int32
	Windows []Window
}

// span returns the range that the windows cover.
func (t Text) span() Window {
	s := Window{From: len(t.Tokens)}
	for _, w := range t.Windows {
		s.From, s.To = min(s.From, w.From), max(s.To, w.To)
	}
	return s
}

// needed is the span with the neighbours that its tokens' vectors depend on.
func (t Text) needed() Window {
	s := t.span()
	return Window{From: max(0, s.From-reach), To: min(len(t.Tokens), s.To+reach)}
}

// Rows returns the number of [Workspace] rows that the text takes in a batch.
func (t Text) Rows() int {
	n := t.needed()
	return n.To - n.From + gap
}

// Workspace is the memory of one forward pass. It serves one call at a time and can be
// reused without limit.
type Workspace struct {
	rows    int
	tokens  []float32 // rows × tokenWidth
	in, out []float32 // rows × branchWidth, of one branch, behind a gap
	scratch gemm.Scratch
	windows [6][]float32 // per-window activations, rows × a layer's width
}

// NewWorkspace allocates for the given number of rows, 8 KB for each. One text alone has a
// row for each token.
func NewWorkspace(rows int) *Workspace {
	// Products are made of whole tiles, and the last tokens have neighbours too.
	padded := gemm.RoundUp(rows, gemm.TileRows) + 2*gap + gemm.TileRows
	return &Workspace{
		rows:   rows,
		tokens: make([]float32, padded*tokenWidth),
		in:     make([]float32, padded*branchWidth),
		out:    make([]float32, padded*branchWidth),
	}
}

// Embed returns a unit vector of [Dims] for each window of each text, in their order.
func (m *Model) Embed(ws *Workspace, texts []Text) ([][]float32, error) {
	rows, windows, err := m.check(ws, texts)
	if err != nil || windows == 0 {
		return nil, err
	}
	m.lookUp(ws, texts)
	for i := range m.branches {
		m.branch(ws, &m.branches[i], texts, rows, wordWidth+i*branchWidth)
	}
	return m.finish(ws, m.sum(ws, texts, windows), windows), nil
}

func (m *Model) check(ws *Workspace, texts []Text) (rows, windows int, err error) {
	for _, t := range texts {
		for _, w := range t.Windows {
			if w.From < 0 || w.To > len(t.Tokens) || w.From >= w.To {
				return 0, 0, fmt.Errorf("usemulti: window %d to %d of %d tokens", w.From, w.To, len(t.Tokens))
			}
		}
		for _, token := range t.Tokens {
			if token < 0 || int(token) >= m.words.tokens() {
				return 0, 0, fmt.Errorf("usemulti: no token %d", token)
			}
		}
		if len(t.Windows) > 0 {
			rows, windows = rows+t.Rows(), windows+len(t.Windows)
		}
	}
	rows -= gap
	if rows > ws.rows { // nothing comes after the last text
		return 0, 0, fmt.Errorf("usemulti: %d rows in a workspace of %d", rows, ws.rows)
	}
	return rows, windows, nil
}

// each calls f for each text that has windows, with its first row.
func each(texts []Text, f func(t Text, row int)) {
	row := 0
	for _, t := range texts {
		if len(t.Windows) > 0 {
			f(t, row)
			row += t.Rows()
		}
	}
}

// lookUp puts the tokens' embeddings into the first columns of ws.tokens.
func (m *Model) lookUp(ws *Workspace, texts []Text) {
	each(texts, func(t Text, row int) {
		n := t.needed()
		for _, token := range t.Tokens[n.From:n.To] {
			m.words.row(ws.tokens[row*tokenWidth:][:wordWidth], token)
			row++
		}
	})
}

// branch computes one n-gram branch into ws.tokens, from the given column on. What lies
// outside of a text counts as zeros.
func (m *Model) branch(ws *Workspace, b *branch, texts []Text, rows, column int) {
	rows = m.kernel.ApplyRows(rows)
	first := gap * branchWidth
	in, out := ws.in[first:], ws.out[first:]

	fill(in, branchWidth, rows, b.project.bias)
	m.kernel.Apply(rows, ws.tokens, &b.project.Matrix, in, branchWidth, &ws.scratch)
	for r := range rows {
		m.kernel.Normalise(in[r*branchWidth:][:branchWidth], b.norm.scale, b.norm.bias)
	}
	clearGaps(ws.in, texts)

	// The n rows that a token sees lie side by side, so they are one row of a matrix
	// whose rows overlap.
	neighbours := first - b.left*branchWidth
	fill(out, branchWidth, rows, b.layers[0].bias)
	m.kernel.Apply(rows, ws.in[neighbours:], &b.layers[0].Matrix, out, branchWidth, &ws.scratch)
	for r := range rows {
		m.kernel.RectifyAdd(out[r*branchWidth:][:branchWidth], in[r*branchWidth:])
	}
	clearGaps(ws.out, texts)

	result := ws.tokens[column:]
	fill(result, tokenWidth, rows, b.layers[1].bias)
	m.kernel.Apply(rows, ws.out[neighbours:], &b.layers[1].Matrix, result, tokenWidth, &ws.scratch)
	for r := range rows {
		m.kernel.RectifyAdd(result[r*tokenWidth:][:branchWidth], out[r*branchWidth:])
	}
}

// clearGaps clears the rows around each text.
func clearGaps(rows []float32, texts []Text) {
	clear(rows[:gap*branchWidth])
	each(texts, func(t Text, row int) {
		end := (row + t.Rows()) * branchWidth // the gap in front of the first text moves all by one gap
		clear(rows[end:][:gap*branchWidth])
	})
}

// sum adds up the normalised tokens of each window, times the combining matrix.
func (m *Model) sum(ws *Workspace, texts []Text, windows int) (result []float32) {
	rows := m.kernel.Rows(windows)
	sums := ws.layer(0, rows*tokenWidth)
	result = ws.layer(1, rows*Dims)
	window := 0
	each(texts, func(t Text, row int) {
		s := t.span()
		row += s.From - t.needed().From
		for i := s.From; i < s.To; i++ {
			token := ws.tokens[row*tokenWidth:][:tokenWidth]
			row++
			mean, factor := m.kernel.Moments(token)
			for w, at := range t.Windows {
				if at.From <= i && i < at.To {
					m.kernel.AddNormal(sums[(window+w)*tokenWidth:][:tokenWidth], token, mean, factor)
				}
			}
		}
		for _, at := range t.Windows {
			m.weigh(sums[window*tokenWidth:][:tokenWidth], result[window*Dims:][:Dims], at.To-at.From)
			window++
		}
	})
	m.kernel.MultiplyAddRounded(rows, sums, tokenWidth, m.combine.Bytes, result, Dims, &ws.scratch)
	return result
}

// weigh applies the normalisation's parameters and the bias to a sum over n tokens at
// once, and divides it by √n.
func (m *Model) weigh(sum, result []float32, n int) {
	inverse := float32(1 / math.Sqrt(float64(n)))
	for i := range sum {
		sum[i] = inverse * (sum[i]*m.norm.scale[i] + float32(n)*m.norm.bias[i])
	}
	for i := range result {
		result[i] = inverse * float32(n) * m.combine.bias[i]
	}
}

// finish runs the last layers over the windows' sums.
func (m *Model) finish(ws *Workspace, sums []float32, windows int) [][]float32 {
	rows := len(sums) / Dims
	add := func(to, from []float32, b gemm.Bytes) {
		m.kernel.MultiplyAddRounded(rows, from, b.Rows, b, to, b.Cols, &ws.scratch)
	}
	h := &m.head
	y0, y1 := ws.layer(2, rows*hiddenWidth), ws.layer(3, rows*hiddenWidth)
	y2, y3 := ws.layer(4, rows*Dims), ws.layer(5, rows*Dims)
	add(y0, sums, h.d0)
	gemm.Relu(y0)
	add(y1, y0, h.d1)
	add(y1, sums, h.p1)
	gemm.Relu(y1)
	add(y2, y1, h.d2)
	gemm.Relu(y2)
	add(y3, y2, h.d3)
	add(y3, y1, h.p3)

	values := make([]float32, windows*Dims)
	out := make([][]float32, windows)
	for i := range out {
		out[i] = values[i*Dims : (i+1)*Dims : (i+1)*Dims]
		gemm.UnitTanh(out[i], y3[i*Dims:])
	}
	return out
}

// layer returns buffer i with n zeroed values.
func (ws *Workspace) layer(i, n int) []float32 {
	if cap(ws.windows[i]) < n {
		ws.windows[i] = make([]float32, n)
	}
	ws.windows[i] = ws.windows[i][:n]
	clear(ws.windows[i])
	return ws.windows[i]
}
