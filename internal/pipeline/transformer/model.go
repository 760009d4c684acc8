package transformer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"strings"
	"sync"

	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/pipeline/transformer/encoder"
	"granary.dev/granary/internal/pipeline/transformer/tokenizer"
)

// Errors of this package wrap one of these.
var (
	// ErrUnsupported means that the model is of a kind that Granary cannot run.
	ErrUnsupported = errors.New("the model is not supported")
	// ErrDamaged means that a file of the model is missing, truncated or corrupt.
	ErrDamaged = errors.New("the model is damaged")
	// ErrWrongKind means that an embedder was asked to score, or a cross-encoder to embed.
	ErrWrongKind = errors.New("the model is of the wrong kind")
	// ErrClosed is returned after [Model.Close].
	ErrClosed = errors.New("the model is closed")
)

// Kind is what a model computes.
type Kind string

// The kinds of model.
const (
	Embedder     Kind = "embedder"      // a vector for a text
	CrossEncoder Kind = "cross-encoder" // a relevance score for a query and a passage
)

// Token limits, including prefixes and special tokens. Longer texts are truncated.
const (
	MaxTokens      = 512 // of a passage, or of a query and a passage together
	MaxQueryTokens = 128
)

// Info describes a model.
type Info struct {
	Kind         Kind
	Architecture string // "bert", "xlm-roberta" or "modernbert"
	Dims         int    // length of a vector
	MaxTokens    int    // the model's own limit, at most [MaxTokens]
	QueryTokens  int    // the limit of a query; 0 for [MaxQueryTokens]

	// The prefixes that the model declares. The methods of [Model] add them.
	QueryPrefix, PassagePrefix string
	SkipPrefix                 bool // mean pooling leaves out the tokens of the prefix
	Lowercase                  bool // texts are converted to lower case first
}

// Model is a loaded model.
type Model struct {
	info      Info
	tokenizer *tokenizer.Tokenizer
	network   *encoder.Network

	// Separate pools, so that a query never waits for a passage.
	queries, passages pool

	mu     sync.RWMutex // read-locked while the mapped file is in use
	closed bool
	unmap  func() error
}

// New assembles a model from parts that are in memory. parallel is as in [Options].
func New(info Info, t *tokenizer.Tokenizer, n *encoder.Network, parallel int) *Model {
	if parallel < 1 {
		parallel = runtime.GOMAXPROCS(0)
	}
	return &Model{
		info:      info,
		tokenizer: t,
		network:   n,
		queries:   newPool(runtime.GOMAXPROCS(0)),
		passages:  newPool(parallel),
	}
}

// Info describes the model.
func (m *Model) Info() Info { return m.info }

// Close waits for running forward passes and unmaps the weights. It is idempotent.
func (m *Model) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil
	}
	m.closed = true
	if m.unmap == nil {
		return nil
	}
	return m.unmap()
}

// EmbedQuery returns the unit vector of a query, truncated to Info.QueryTokens.
func (m *Model) EmbedQuery(ctx context.Context, text string) ([]float32, error) {
	return m.embed(
		ctx,
		m.queries,
		m.info.QueryPrefix,
		text,
		min(cmp.Or(m.info.QueryTokens, MaxQueryTokens), m.info.MaxTokens),
	)
}

// EmbedPassages returns a unit vector for each text, truncated to Info.MaxTokens. It embeds one
// text after the other, so a larger batch is no faster. On error, the result is a valid prefix.
func (m *Model) EmbedPassages(ctx context.Context, texts []string) ([][]float32, error) {
	vectors := make([][]float32, 0, len(texts))
	for _, text := range texts {
		vector, err := m.embed(ctx, m.passages, m.info.PassagePrefix, text, m.info.MaxTokens)
		if err != nil {
			return vectors, err
		}
		vectors = append(vectors, vector)
	}
	return vectors, nil
}

// Score returns a cross-encoder's logit for the query and each passage. Higher is more relevant.
// If a pair exceeds Info.MaxTokens, the longer of its texts is truncated first.
func (m *Model) Score(ctx context.Context, query string, passages []string) ([]float32, error) {
	scores := make([]float32, len(passages))
	for i, passage := range passages {
		out, err := m.run(ctx, CrossEncoder, m.passages, func() encoder.Input {
			tokens, second := m.tokenizer.EncodePair(m.clean(query), m.clean(passage), m.info.MaxTokens)
			return encoder.Input{Tokens: tokens, SecondSegment: second}
		})
		if err != nil {
			return nil, err
		}
		scores[i] = out[0]
	}
	return scores, nil
}

// Tokens returns the token ids that the model reads of a passage.
func (m *Model) Tokens(text string) ([]int32, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.closed {
		return nil, ErrClosed
	}
	return m.tokenizer.Encode(m.clean(m.info.PassagePrefix+text), m.info.MaxTokens), nil
}

func (m *Model) embed(ctx context.Context, from pool, prefix, text string, limit int) ([]float32, error) {
	return m.run(ctx, Embedder, from, func() encoder.Input {
		in := encoder.Input{Tokens: m.tokenizer.Encode(m.clean(prefix+text), limit)}
		if m.info.SkipPrefix && prefix != "" {
			in.Unpooled = len(m.tokenizer.Encode(m.clean(prefix), limit)) - 1
		}
		return in
	})
}

// clean prepares a text as Sentence Transformers does.
func (m *Model) clean(text string) string {
	if m.info.Lowercase {
		text = strings.ToLower(text)
	}
	return strings.TrimSpace(text)
}

// run does one forward pass. tokenize runs under the lock, because the vocabulary is mapped too.
func (m *Model) run(ctx context.Context, kind Kind, from pool, tokenize func() encoder.Input) ([]float32, error) {
	if m.info.Kind != kind {
		return nil, fmt.Errorf("%w: expected %s, got %s", ErrWrongKind, kind, m.info.Kind)
	}
	ws, err := from.acquire(ctx)
	if err != nil {
		return nil, err
	}
	defer from.release(ws)
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.closed {
		return nil, ErrClosed
	}
	out, err := m.network.Forward(ctx, ws, tokenize())
	if err != nil {
		return nil, err
	}
	for _, v := range out {
		if math.IsNaN(float64(v)) || math.IsInf(float64(v), 0) {
			return nil, fmt.Errorf("%w: its output is not finite", ErrDamaged)
		}
	}
	return out, nil
}

// pool bounds the forward passes that run at a time, and reuses their memory.
type pool struct {
	slots chan struct{}
	spare *sync.Pool // so that an idle node gives the memory back
}

func newPool(size int) pool {
	return pool{make(chan struct{}, size), &sync.Pool{New: func() any { return new(encoder.Workspace) }}}
}

func (p pool) acquire(ctx context.Context) (*encoder.Workspace, error) {
	// The passes that have the workspaces may be waiting for this one's core.
	if task := fair.TaskOf(ctx); task != nil {
		task.Release()
	}

	select {
	case p.slots <- struct{}{}:
		return p.spare.Get().(*encoder.Workspace), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (p pool) release(ws *encoder.Workspace) {
	p.spare.Put(ws)
	<-p.slots
}
