package embed

import (
	"context"
	"strings"
	"sync"

	"granary.dev/granary/internal/pipeline/embed/usemulti"
)

const (
	// batchRows is the number of tokens per forward pass: enough to amortize reading the weights,
	// and few enough to keep other work from waiting long. Such a workspace takes 4.2 MB.
	batchRows = 512
	// A query is truncated to queryTokens. In most languages, queryBytes holds more tokens than that.
	queryTokens = 128
	queryBytes  = 4096
)

// multilingual runs [BuiltinModel]. Nearly all of its weights are read in place from the binary.
type multilingual struct {
	load    func() (*loadedMultilingual, error)
	bulk    workspaces[usemulti.Workspace]
	queries workspaces[usemulti.Workspace] // separate, so that a query never waits for bulk work
}

type loadedMultilingual struct {
	tokenizer *usemulti.Tokenizer
	model     *usemulti.Model
}

func newMultilingual(parallel int) *multilingual {
	return &multilingual{
		load: sync.OnceValues(func() (*loadedMultilingual, error) {
			tokenizer, model, err := usemulti.Open()
			return &loadedMultilingual{tokenizer, model}, err
		}),
		bulk:    newWorkspaces(parallel, func() *usemulti.Workspace { return usemulti.NewWorkspace(batchRows) }),
		queries: newWorkspaces(parallel, func() *usemulti.Workspace { return usemulti.NewWorkspace(queryTokens) }),
	}
}

func (m *multilingual) id() string { return BuiltinModel }

func (m *multilingual) reads(in Input) bool { return multilingualSupports(in) }

func (m *multilingual) passages(ctx context.Context, texts []string, vectors [][][]float32) error {
	run := multilingualBatch{of: m, vectors: vectors}
	for i, text := range texts {
		if text == "" {
			continue
		}
		loaded, err := m.load()
		if err != nil {
			return err
		}
		tokens := loaded.tokenizer.Encode(text)
		for _, w := range windows(len(tokens)) {
			if err := run.add(ctx, i, tokens, usemulti.Window(w)); err != nil {
				return err
			}
		}
	}
	return run.flush(ctx)
}

func (m *multilingual) query(ctx context.Context, text string) ([]float32, error) {
	loaded, err := m.load()
	if err != nil {
		return nil, err
	}
	if len(text) > queryBytes {
		text = strings.ToValidUTF8(text[:queryBytes], "")
	}
	tokens := loaded.tokenizer.Encode(text)
	if len(tokens) > queryTokens {
		tokens = append(tokens[:queryTokens-1], usemulti.EndToken)
	}
	vectors, err := m.run(ctx, m.queries, []usemulti.Text{{Tokens: tokens, Windows: []usemulti.Window{{To: len(tokens)}}}})
	if err != nil {
		return nil, err
	}
	return vectors[0], nil
}

func (m *multilingual) run(ctx context.Context, from workspaces[usemulti.Workspace], batch []usemulti.Text) ([][]float32, error) {
	loaded, err := m.load()
	if err != nil {
		return nil, err
	}
	ws, err := from.acquire(ctx)
	if err != nil {
		return nil, err
	}
	defer from.release(ws)
	return loaded.model.Embed(ws, batch)
}

// multilingualBatch packs windows of many texts into batches for the model. Windows of one
// text that overlap stay together, because what they share is computed once.
type multilingualBatch struct {
	of      *multilingual
	vectors [][][]float32
	owners  []int // for each text in batch, its index in vectors
	batch   []usemulti.Text
	rows    int
}

func (b *multilingualBatch) add(ctx context.Context, owner int, tokens []int32, w usemulti.Window) error {
	if b.join(owner, w) {
		return nil
	}
	text := usemulti.Text{Tokens: tokens, Windows: []usemulti.Window{w}}
	if b.rows+text.Rows() > batchRows {
		if err := b.flush(ctx); err != nil {
			return err
		}
		if err := yield(ctx); err != nil {
			return err
		}
	}
	b.owners = append(b.owners, owner)
	b.batch = append(b.batch, text)
	b.rows += text.Rows()
	return nil
}

// join appends a window to the batch's last text if it belongs to that text, overlaps its last
// window, and fits.
func (b *multilingualBatch) join(owner int, w usemulti.Window) bool {
	last := len(b.batch) - 1
	if last < 0 || b.owners[last] != owner {
		return false
	}
	text := b.batch[last]
	before := text.Rows()
	if w.From >= text.Windows[len(text.Windows)-1].To {
		return false
	}
	text.Windows = append(text.Windows, w)
	if b.rows+text.Rows()-before > batchRows {
		return false
	}
	b.rows += text.Rows() - before
	b.batch[last] = text
	return true
}

func (b *multilingualBatch) flush(ctx context.Context) error {
	if len(b.batch) == 0 {
		return nil
	}
	vectors, err := b.of.run(ctx, b.of.bulk, b.batch)
	if err != nil {
		return err
	}
	for i, text := range b.batch {
		n := len(text.Windows)
		b.vectors[b.owners[i]] = append(b.vectors[b.owners[i]], vectors[:n]...)
		vectors = vectors[n:]
	}
	b.owners, b.batch, b.rows = b.owners[:0], b.batch[:0], 0
	return nil
}
