package transformer

import (
	"fmt"
	"math"

	"granary.dev/granary/internal/pipeline/embed/gemm"
	"granary.dev/granary/internal/pipeline/transformer/encoder"
)

// weights provides a network's parts by their published names. The compiler reads them from
// model.safetensors and writes them out; the loader reads them back in the same order.
type weights interface {
	// floats returns a tensor as it is.
	floats(name string, shape ...int) []float32
	// bias returns the bias of a module, or zeros if it has none.
	bias(module string, n int) []float32
	// words returns the quantized token embeddings.
	words(name string, tokens, width int) (values []byte, scales []float32)
	// dense returns linear modules side by side, as one matrix.
	dense(shape denseShape, modules ...string) encoder.Dense
}

// denseShape describes a matrix.
type denseShape struct {
	inputs, outputs int
	stride          int     // distance between the rows of its input
	queries         int     // leading outputs that are multiplied by queryFactor
	queryFactor     float32 // 1/√depth of a head
}

// builder assembles a network.
type builder struct {
	weights
	config
}

func (s spec) network(w weights, k gemm.Kernel) *encoder.Network {
	b := builder{w, s.Config}
	n := &encoder.Network{Kernel: k, Width: b.Width, Heads: b.Heads, MeanPooling: s.MeanPooling}
	if b.ModelType == modernBERT {
		b.buildModernBERT(n, s.MaxTokens)
	} else {
		b.buildBERT(n, s.MaxTokens)
	}
	if s.Kind == CrossEncoder {
		n.Head = b.head()
	}
	return n
}

// buildBERT builds BERT or XLM-RoBERTa, which differ only in their first position.
func (b builder) buildBERT(n *encoder.Network, maxTokens int) {
	n.Epsilon = b.Epsilon
	n.Activation, _ = activationOf(b.Activation)
	n.Words, n.WordScales = b.words("embeddings.word_embeddings.weight", b.Vocabulary, b.Width)
	positions := b.floats("embeddings.position_embeddings.weight", b.Positions, b.Width)
	types := b.floats("embeddings.token_type_embeddings.weight", b.Types, b.Width)
	if positions != nil && types != nil {
		n.Positions = append(n.Positions, positions[b.firstPosition()*b.Width:][:maxTokens*b.Width]...)
		for i := range n.Positions {
			n.Positions[i] += types[i%b.Width]
		}
		for i := 0; i < b.Width && b.Types > 1; i++ {
			n.TypeOffset = append(n.TypeOffset, types[b.Width+i]-types[i])
		}
	}
	n.EmbeddingNorm = b.norm("embeddings.LayerNorm")
	for i := range b.Layers {
		at := fmt.Sprintf("encoder.layer.%d.", i)
		n.Layers = append(n.Layers, encoder.Layer{
			QKV:           b.qkv(at+"attention.self.query", at+"attention.self.key", at+"attention.self.value"),
			Out:           b.linear(at+"attention.output.dense", b.Width, b.Width),
			AttentionNorm: b.norm(at + "attention.output.LayerNorm"),
			Expand:        b.linear(at+"intermediate.dense", b.Width, b.Inner),
			Contract:      b.linear(at+"output.dense", b.Inner, b.Width),
			FeedNorm:      b.norm(at + "output.LayerNorm"),
		})
	}
}

func (b builder) buildModernBERT(n *encoder.Network, maxTokens int) {
	n.Epsilon, n.PreNorm = b.ModernEpsilon, true
	n.Activation, _ = activationOf(b.ModernActivation)
	n.Words, n.WordScales = b.words("embeddings.tok_embeddings.weight", b.Vocabulary, b.Width)
	n.EmbeddingNorm, n.FinalNorm = b.norm("embeddings.norm"), b.norm("final_norm")
	tables := make(map[float64][]float32)
	for i := range b.Layers {
		at := fmt.Sprintf("layers.%d.", i)
		window, theta := b.attentionOf(i)
		if tables[theta] == nil {
			tables[theta] = encoder.RotaryTable(maxTokens, b.Width/b.Heads, theta)
		}
		l := encoder.Layer{
			Window:   window,
			Rotary:   tables[theta],
			QKV:      b.qkv(at + "attn.Wqkv"),
			Out:      b.linear(at+"attn.Wo", b.Width, b.Width),
			FeedNorm: b.norm(at + "mlp_norm"),
			Expand:   b.linear(at+"mlp.Wi", b.Width, 2*b.Inner),
			Contract: b.dense(denseShape{inputs: b.Inner, outputs: b.Width, stride: 2 * b.Inner}, at+"mlp.Wo"),
		}
		if i > 0 { // the embeddings have just been normalized
			l.AttentionNorm = b.norm(at + "attn_norm")
		}
		n.Layers = append(n.Layers, l)
	}
}

func (b builder) head() *encoder.Head {
	h, inner, out := &encoder.Head{Activation: encoder.Tanh}, "pooler.dense", "classifier"
	switch b.ModelType {
	case xlmRoberta:
		inner, out = "classifier.dense", "classifier.out_proj"
	case modernBERT:
		inner, h.Norm = "head.dense", b.norm("head.norm")
		h.Activation, _ = activationOf(b.HeadActivation)
	}
	h.Weights, h.Bias = b.floats(inner+".weight", b.Width, b.Width), b.bias(inner, b.Width)
	h.Out, h.OutBias = b.floats(out+".weight", 1, b.Width), b.bias(out, 1)
	return h
}

func (b builder) norm(module string) encoder.Norm {
	return encoder.Norm{Scale: b.floats(module+".weight", b.Width), Bias: b.bias(module, b.Width)}
}

func (b builder) linear(module string, inputs, outputs int) encoder.Dense {
	return b.dense(denseShape{inputs: inputs, outputs: outputs, stride: inputs}, module)
}

func (b builder) qkv(modules ...string) encoder.Dense {
	factor := float32(1 / math.Sqrt(float64(b.Width/b.Heads)))
	return b.dense(
		denseShape{inputs: b.Width, outputs: 3 * b.Width, stride: b.Width, queries: b.Width, queryFactor: factor},
		modules...)
}
