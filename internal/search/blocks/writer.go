package blocks

import "math/rand/v2"

// writeBatchBytes is about how much a writer stores at a time. More would keep the writes of other tenants waiting.
const writeBatchBytes = 1 << 20

// Writer stores new files of a set. After an error it stores nothing more.
type Writer struct {
	prefix string
	put    func(blocks map[string][]byte) error

	pending      map[string][]byte
	pendingBytes int
	err          error
}

// NewWriter returns a writer for the set with a prefix. It calls put with batches of blocks, by name.
func NewWriter(prefix string, put func(blocks map[string][]byte) error) *Writer {
	return &Writer{prefix: prefix, put: put, pending: make(map[string][]byte)}
}

// Write adds a file, none of whose blocks may be empty. The result describes it, and cannot be read.
func (w *Writer) Write(blocks [][]byte) *File {
	f := &File{id: rand.Uint64(), slots: make([]slot, len(blocks))}

	for n, block := range blocks {
		w.pending[blockName(w.prefix, f.id, n)] = block
		if w.pendingBytes += len(block); w.pendingBytes >= writeBatchBytes {
			_ = w.Flush() // the last call reports it
		}
	}
	return f
}

// Flush stores the remaining blocks, and returns the first error of the writer.
func (w *Writer) Flush() error {
	if w.err == nil && len(w.pending) > 0 {
		w.err = w.put(w.pending)
	}

	w.pending, w.pendingBytes = make(map[string][]byte), 0
	return w.err
}
