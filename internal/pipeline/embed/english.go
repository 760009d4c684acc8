package embed

import (
	"context"
	"fmt"
	"sync"

	"granary.dev/granary/internal/pipeline/embed/uselite"
)

// english runs the legacy English-only model. Loading takes about 40 ms and 21 MB, and a forward
// pass another 3.5 MB.
type english struct {
	load    func() (*loadedEnglish, error)
	bulk    workspaces[uselite.Workspace]
	queries workspaces[uselite.Workspace] // separate, so that a query never waits for bulk work
}

type loadedEnglish struct {
	tokenizer *uselite.Tokenizer
	model     *uselite.Model
}

func newEnglish(parallel int) *english {
	return &english{
		load:    sync.OnceValues(loadEnglish),
		bulk:    newWorkspaces(parallel, func() *uselite.Workspace { return uselite.NewWorkspace(uselite.BatchTokens) }),
		queries: newWorkspaces(parallel, func() *uselite.Workspace { return uselite.NewWorkspace(uselite.MaxTokens) }),
	}
}

func loadEnglish() (*loadedEnglish, error) {
	weights, err := uselite.Builtin()
	if err != nil {
		return nil, fmt.Errorf("load built-in model: %w", err)
	}
	model, err := uselite.NewModel(weights)
	if err != nil {
		return nil, err
	}
	tokenizer, err := uselite.NewTokenizer(weights.Vocabulary)
	return &loadedEnglish{tokenizer, model}, err
}

func (e *english) id() string { return LegacyModel }

func (e *english) reads(in Input) bool { return englishSupports(in) }

func (e *english) passages(ctx context.Context, texts []string, vectors [][][]float32) error {
	run := englishBatch{of: e, vectors: vectors}
	for i, text := range texts {
		if text == "" {
			continue
		}
		loaded, err := e.load()
		if err != nil {
			return err
		}
		tokens := loaded.tokenizer.Encode(text)
		for _, w := range windows(len(tokens)) {
			if err := run.add(ctx, i, tokens[w.From:w.To]); err != nil {
				return err
			}
		}
	}
	return run.flush(ctx)
}

func (e *english) query(ctx context.Context, text string) ([]float32, error) {
	loaded, err := e.load()
	if err != nil {
		return nil, err
	}
	tokens := loaded.tokenizer.Encode(text)
	vectors, err := e.run(ctx, e.queries, [][]int{tokens[:min(len(tokens), uselite.MaxTokens)]})
	if err != nil {
		return nil, err
	}
	return vectors[0], nil
}

func (e *english) run(ctx context.Context, from workspaces[uselite.Workspace], batch [][]int) ([][]float32, error) {
	loaded, err := e.load()
	if err != nil {
		return nil, err
	}
	ws, err := from.acquire(ctx)
	if err != nil {
		return nil, err
	}
	defer from.release(ws)
	return loaded.model.Forward(ws, batch)
}

// englishBatch packs windows of many texts into batches for the model.
type englishBatch struct {
	of      *english
	vectors [][][]float32
	owners  []int // for each window in batch, its index in vectors
	batch   [][]int
	tokens  int
}

func (b *englishBatch) add(ctx context.Context, owner int, window []int) error {
	if b.tokens+len(window) > uselite.BatchTokens {
		if err := b.flush(ctx); err != nil {
			return err
		}
		if err := yield(ctx); err != nil {
			return err
		}
	}
	b.owners = append(b.owners, owner)
	b.batch = append(b.batch, window)
	b.tokens += len(window)
	return nil
}

func (b *englishBatch) flush(ctx context.Context) error {
	if len(b.batch) == 0 {
		return nil
	}
	vectors, err := b.of.run(ctx, b.of.bulk, b.batch)
	if err != nil {
		return err
	}
	for i, owner := range b.owners {
		b.vectors[owner] = append(b.vectors[owner], vectors[i])
	}
	b.owners, b.batch, b.tokens = b.owners[:0], b.batch[:0], 0
	return nil
}
