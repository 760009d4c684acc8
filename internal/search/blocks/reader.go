package blocks

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// The errors of a [Reader], besides those of its [Source]. After both, the block's set [Set.IsBroken].
var (
	ErrMissing = errors.New("a block is not in the store")
	ErrDamaged = errors.New("a block is damaged")
)

const (
	// maxQueryBlocks is the most blocks in one call of the store. A few megabytes hold a connection only briefly.
	maxQueryBlocks = 512
	// fullBatch is the number of wanted blocks from which a caller should not want more for later use.
	fullBatch = 2 * maxQueryBlocks
	// maxHeldBytes bounds the memory that a reader holds besides the cache and its current batch.
	maxHeldBytes = 16 << 20
)

// Reader reads blocks for one request, on one goroutine. It holds on to those that it has got, so the request works
// however small the cache is.
//
// A read costs a round trip. So a caller first names the blocks that it will need with [Reader.Want], and the first
// [Reader.Get] of one that is not cached reads them all.
type Reader struct {
	ctx    context.Context
	isBulk bool

	held      map[*slot][]byte // nil for a block in wanted
	heldBytes int
	wanted    []blockRef
	err       error
}

// blockRef is block n of a file.
type blockRef struct {
	file *File
	n    int
}

func (b blockRef) slot() *slot { return &b.file.slots[b.n] }

// NewReader returns a reader whose reads belong to the request of ctx.
func NewReader(ctx context.Context) *Reader { return &Reader{ctx: ctx} }

// NewBulkReader returns a reader for work that reads whole files once. It adds nothing to the cache.
func NewBulkReader(ctx context.Context) *Reader {
	r := NewReader(ctx)
	r.isBulk = true
	return r
}

// IsBulk reports whether the reader comes from [NewBulkReader].
func (r *Reader) IsBulk() bool { return r.isBulk }

// Err returns the error of the read that has failed, if any.
func (r *Reader) Err() error { return r.err }

// IsFull reports whether so many blocks are wanted that more should wait for the next batch.
func (r *Reader) IsFull() bool { return len(r.wanted) >= fullBatch }

// Want adds a block to the next batch, unless it is in memory. It reports whether the block has yet to be read.
func (r *Reader) Want(f *File, n int) (isPending bool) {
	ref := blockRef{f, n}
	if data, isKnown := r.held[ref.slot()]; isKnown || r.err != nil {
		return isKnown && data == nil
	}

	if r.held == nil { // most requests read no block
		r.held = make(map[*slot][]byte)
	}

	data := f.set.origin.Cache.get(ref.slot())
	r.held[ref.slot()] = data
	if data == nil {
		r.wanted = append(r.wanted, ref)
	}
	return data == nil
}

// WantRange wants the blocks [from, to), as far as the file has them. It reports whether any has yet to be read.
func (r *Reader) WantRange(f *File, from, to int) (isPending bool) {
	for n := from; n < min(to, f.Len()); n++ {
		isPending = r.Want(f, n) || isPending
	}
	return isPending
}

// Get returns a block, which must not be modified. It returns nil once a read has failed.
func (r *Reader) Get(f *File, n int) []byte {
	if r.Want(f, n) {
		r.ReadWanted()
	}

	if r.err != nil {
		return nil
	}
	return r.held[&f.slots[n]]
}

// ReadWanted reads the next batch now.
func (r *Reader) ReadWanted() {
	if len(r.wanted) == 0 {
		return
	}

	// A request that reads this much is scanning, and is done with most of what it has.
	if r.heldBytes > maxHeldBytes {
		clear(r.held)
		r.heldBytes = 0
	}

	wanted := r.wanted
	r.wanted = nil
	for refs := range slices.Chunk(wanted, maxQueryBlocks) {
		if r.err = r.read(refs); r.err != nil {
			clear(r.held)
			return
		}
	}
}

// read reads blocks with one call of the store. They may be of several sets, which all have the same source.
func (r *Reader) read(refs []blockRef) error {
	origin := &refs[0].file.set.origin
	names := make([]string, len(refs))
	for i, ref := range refs {
		names[i] = blockName(ref.file.set.origin.Prefix, ref.file.id, ref.n)
	}

	blocks, err := origin.Source.ReadBlocks(r.ctx, names)
	if errors.Is(err, ErrDamaged) {
		return r.findDamaged(refs, err)
	}
	if err != nil {
		return err
	}

	for i, ref := range refs {
		if blocks[i] == nil {
			ref.file.set.isBroken.Store(true)
			err = fmt.Errorf("%w: %s", ErrMissing, names[i])
		}
		r.held[ref.slot()] = blocks[i]
		r.heldBytes += len(blocks[i])
	}

	if err == nil && !r.isBulk {
		origin.Cache.add(refs, blocks)
	}
	return err
}

// findDamaged bisects a batch that has failed with err, so that only the set of the damaged block counts as broken.
func (r *Reader) findDamaged(refs []blockRef, err error) error {
	if len(refs) == 1 {
		refs[0].file.set.isBroken.Store(true)
		return err
	}

	if err := r.read(refs[:len(refs)/2]); err != nil {
		return err
	}
	return r.read(refs[len(refs)/2:])
}
