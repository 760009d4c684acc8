package encoder

import (
	"context"
	"errors"
	"math"
	"runtime"

	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/pipeline/embed/attention"
	"granary.dev/granary/internal/pipeline/embed/gemm"
)

const (
	// blockRows is how many tokens pass through the dense layers together. It bounds the memory of
	// the feed-forward layer, and keeps its input in the cache.
	blockRows = 96
	// A text with more tokens than a query yields the CPU before each product, so that other
	// goroutines do not wait for preemption.
	yieldAbove = 132
)

// Input is one tokenized text. Its ids and its length must be within the network's tables.
type Input struct {
	Tokens        []int32
	SecondSegment int // index of the first token of type 1; 0 if there is none
	Unpooled      int // leading tokens that mean pooling leaves out
}

// Workspace is the memory of a forward pass. It grows as needed, and the zero value is ready.
type Workspace struct {
	hidden, attended []float32 // tokens × Width
	qkv              []float32 // tokens × 3·Width
	narrow           []float32 // blockRows × Width
	wide             []float32 // blockRows × the columns of Expand
	scratch          gemm.Scratch
	attention        attention.Space
	tokens           int // capacity
}

func (ws *Workspace) reserve(n *Network, tokens int) {
	if tokens <= ws.tokens {
		return
	}
	ws.tokens = gemm.RoundUp(tokens, 64)
	// Kernels may read and write whole tiles, which begin at any row.
	rows, block := ws.tokens+gemm.TileRows, min(ws.tokens, blockRows)+gemm.TileRows
	ws.hidden = make([]float32, rows*n.Width)
	ws.attended = make([]float32, rows*n.Width)
	ws.qkv = make([]float32, 3*rows*n.Width)
	ws.narrow, ws.wide = make([]float32, block*n.Width), make([]float32, block*n.Layers[0].Expand.Cols)
	ws.attention = attention.NewSpace(ws.tokens, n.Width/n.Heads)
}

// pass is one forward pass.
type pass struct {
	*Network
	*Workspace
	length int
}

// Forward returns an embedder's unit vector, or a cross-encoder's logit as a single number. It
// checks ctx before each layer. A workspace must always be used with the same network.
func (n *Network) Forward(ctx context.Context, ws *Workspace, in Input) ([]float32, error) {
	if len(in.Tokens) == 0 {
		return nil, errors.New("the text has no tokens")
	}
	ws.reserve(n, len(in.Tokens))
	p := pass{n, ws, len(in.Tokens)}
	p.lookUp(in)
	outputs := p.length
	for i := range n.Layers {
		if err := fair.Checkpoint(ctx); err != nil {
			return nil, err
		}
		if i == len(n.Layers)-1 && !n.MeanPooling {
			outputs = 1 // nothing reads the other rows
		}
		p.attend(&n.Layers[i], outputs)
		eachBlock(outputs, func(first, rows int) {
			_ = fair.Checkpoint(ctx) // the next layer returns the error
			p.feedForward(&n.Layers[i], first, rows)
		})
	}
	p.normalize(ws.hidden, outputs, n.FinalNorm)
	pooled := p.pool(min(in.Unpooled, outputs-1), outputs)
	if n.Head != nil {
		return []float32{p.classify(pooled)}, nil
	}
	return toUnitLength(pooled), nil
}

// eachBlock divides rows into blocks of about the same size, and of whole tiles where possible.
func eachBlock(total int, do func(first, rows int)) {
	for first, blocks := 0, (total+blockRows-1)/blockRows; blocks > 0; blocks-- {
		rows := min(total-first, gemm.RoundUp((total-first+blocks-1)/blocks, gemm.TileRows))
		do(first, rows)
		first += rows
	}
}

// lookUp initializes each row with the embeddings of its token, position and type.
func (p pass) lookUp(in Input) {
	for at, token := range in.Tokens {
		row, scale := p.hidden[at*p.Width:][:p.Width], p.WordScales[token]
		for i, v := range p.Words[int(token)*p.Width:][:p.Width] {
			row[i] = scale * float32(int8(v))
		}
		if p.Positions != nil {
			p.Kernel.Add(row, p.Positions[at*p.Width:])
		}
		if p.TypeOffset != nil && in.SecondSegment > 0 && at >= in.SecondSegment {
			p.Kernel.Add(row, p.TypeOffset)
		}
	}
	p.normalize(p.hidden, p.length, p.EmbeddingNorm)
}

// attend computes self-attention for the first outputs rows.
func (p pass) attend(l *Layer, outputs int) {
	eachBlock(p.length, func(first, rows int) {
		qkv := p.qkv[first*3*p.Width:]
		p.apply(&l.QKV, rows, p.sublayerInput(first, rows, l.AttentionNorm), qkv, func(r int, row []float32) {
			if depth := p.Width / p.Heads; l.Rotary != nil {
				p.Kernel.Rotate(row[:2*p.Width], l.Rotary[(first+r)*depth:][:depth])
			}
		})
	})
	shape := attention.Shape{Tokens: p.length, Queries: outputs, Width: p.Width, Heads: p.Heads, Window: l.Window}
	p.attention.AttendRounded(p.Kernel, p.qkv, p.attended, shape)
}

// feedForward does the rest of a layer for a block of rows.
func (p pass) feedForward(l *Layer, first, rows int) {
	p.addSublayer(&l.Out, first, rows, p.attended[first*p.Width:], l.AttentionNorm)
	inner := l.Contract.Rows
	p.apply(&l.Expand, rows, p.sublayerInput(first, rows, l.FeedNorm), p.wide, func(_ int, row []float32) {
		p.activate(p.Activation, row[:inner])
		if len(row) > inner {
			p.Kernel.Multiply(row[:inner], row[inner:])
		}
	})
	p.addSublayer(&l.Contract, first, rows, p.wide, l.FeedNorm)
}

// sublayerInput returns rows of the hidden state, normalized if norms come before sublayers.
func (p pass) sublayerInput(first, rows int, norm Norm) []float32 {
	if !p.PreNorm {
		return p.hidden[first*p.Width:]
	}
	copy(p.narrow, p.hidden[first*p.Width:][:rows*p.Width])
	p.normalize(p.narrow, rows, norm)
	return p.narrow
}

// addSublayer adds the output of d to rows of the hidden state, and normalizes them if norms come
// after sublayers.
func (p pass) addSublayer(d *Dense, first, rows int, from []float32, norm Norm) {
	p.apply(d, rows, from, p.narrow, func(r int, row []float32) {
		hidden := p.hidden[(first+r)*p.Width:][:p.Width]
		p.Kernel.Add(hidden, row)
		if !p.PreNorm {
			p.normalize(hidden, 1, norm)
		}
	})
}

// apply computes a dense layer, and calls finish for each row.
func (p pass) apply(d *Dense, rows int, from, to []float32, finish func(r int, row []float32)) {
	if p.length > yieldAbove {
		runtime.Gosched()
	}
	p.Kernel.ApplyAffine(rows, from, &d.Matrix, d.Scale, d.Bias, to, &p.scratch)
	for r := range rows {
		finish(r, to[r*d.Cols:][:d.Cols])
	}
}

func (p pass) normalize(values []float32, rows int, norm Norm) {
	for r := 0; r < rows && norm.Scale != nil; r++ {
		p.Kernel.LayerNorm(values[r*p.Width:][:p.Width], norm.Scale, norm.Bias, p.Epsilon)
	}
}

func (p pass) activate(a Activation, values []float32) {
	switch a {
	case GELU:
		p.Kernel.Gelu(values)
	case SiLU:
		p.Kernel.Silu(values)
	case Tanh:
		for i, v := range values {
			values[i] = float32(math.Tanh(float64(v)))
		}
	}
}

// pool returns the mean of the rows [from, to).
func (p pass) pool(from, to int) []float32 {
	mean := make([]float32, p.Width)
	for r := from; r < to; r++ {
		p.Kernel.Add(mean, p.hidden[r*p.Width:])
	}
	return scaled(mean, 1/float32(to-from))
}

func (p pass) classify(pooled []float32) float32 {
	h := p.Head
	inner := p.narrow[:p.Width]
	for i := range inner {
		inner[i] = float32(dot(pooled, h.Weights[i*p.Width:])) + h.Bias[i]
	}
	p.activate(h.Activation, inner)
	p.normalize(inner, 1, h.Norm)
	return float32(dot(inner, h.Out)) + h.OutBias[0]
}

func toUnitLength(v []float32) []float32 { return scaled(v, float32(1/math.Sqrt(dot(v, v)))) }

func scaled(v []float32, factor float32) []float32 {
	for i := range v {
		v[i] *= factor
	}
	return v
}

func dot(a, b []float32) (sum float64) {
	for i, v := range a {
		sum += float64(v) * float64(b[i])
	}
	return sum
}
