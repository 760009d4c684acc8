package embed

import "context"

// neural is the engine of a built-in model. T is the type of its tokens, X that of a text in a
// batch, and W that of its workspace.
type neural[T, X, W any] struct {
	load    func() (network[T, X, W], error)
	bulk    workspaces[W]
	queries workspaces[W] // separate, so that a query never waits for bulk work
	maxRows int           // of a batch

	// newText returns a text with one window, and the rows that it takes in a batch.
	newText func(tokens []T, w window) (text X, rows int)
	// addWindow returns text with a further window, and the rows that this adds. It reports false if the
	// window shares no work with the others. It may be nil.
	addWindow func(text X, w window) (_ X, rows int, ok bool)
}

// network is a loaded model with its tokenizer.
type network[T, X, W any] struct {
	encode      func(text string) []T
	encodeQuery func(text string) []T                       // truncates a long query
	forward     func(ws *W, batch []X) ([][]float32, error) // returns a vector for each window
}

func (n *neural[T, X, W]) passages(ctx context.Context, texts []string, vectors [][][]float32) error {
	run := windowBatch[T, X, W]{of: n, vectors: vectors}
	for i, text := range texts {
		if text == "" {
			continue
		}
		loaded, err := n.load()
		if err != nil {
			return err
		}
		tokens := loaded.encode(text)
		for _, w := range windows(len(tokens)) {
			if err := run.add(ctx, i, tokens, w); err != nil {
				return err
			}
		}
	}
	return run.flush(ctx)
}

func (n *neural[T, X, W]) query(ctx context.Context, text string) ([]float32, error) {
	loaded, err := n.load()
	if err != nil {
		return nil, err
	}
	tokens := loaded.encodeQuery(text)
	whole, _ := n.newText(tokens, window{To: len(tokens)})
	vectors, err := n.run(ctx, n.queries, []X{whole})
	if err != nil {
		return nil, err
	}
	return vectors[0], nil
}

func (n *neural[T, X, W]) run(ctx context.Context, from workspaces[W], batch []X) ([][]float32, error) {
	loaded, err := n.load()
	if err != nil {
		return nil, err
	}
	ws, err := from.acquire(ctx)
	if err != nil {
		return nil, err
	}
	defer from.release(ws)
	return loaded.forward(ws, batch)
}

// windowBatch packs windows of many texts into batches for the model.
type windowBatch[T, X, W any] struct {
	of      *neural[T, X, W]
	vectors [][][]float32
	owners  []int // for each window in batch, its index in vectors
	batch   []X
	rows    int
}

func (b *windowBatch[T, X, W]) add(ctx context.Context, owner int, tokens []T, w window) error {
	if b.join(owner, w) {
		return nil
	}
	text, rows := b.of.newText(tokens, w)
	if b.rows+rows > b.of.maxRows {
		if err := b.flush(ctx); err != nil {
			return err
		}
		if err := yield(ctx); err != nil {
			return err
		}
	}
	b.owners = append(b.owners, owner)
	b.batch = append(b.batch, text)
	b.rows += rows
	return nil
}

// join appends a window to the batch's last text if it belongs to that text, shares work with it, and fits.
func (b *windowBatch[T, X, W]) join(owner int, w window) bool {
	last := len(b.batch) - 1
	if b.of.addWindow == nil || last < 0 || b.owners[len(b.owners)-1] != owner {
		return false
	}
	text, rows, ok := b.of.addWindow(b.batch[last], w)
	if !ok || b.rows+rows > b.of.maxRows {
		return false
	}
	b.owners = append(b.owners, owner)
	b.batch[last] = text
	b.rows += rows
	return true
}

func (b *windowBatch[T, X, W]) flush(ctx context.Context) error {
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
	b.owners, b.batch, b.rows = b.owners[:0], b.batch[:0], 0
	return nil
}
