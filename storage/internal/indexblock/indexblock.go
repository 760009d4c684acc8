// Package indexblock defines how every store keeps the blocks of a search index.
//
// A block is a row of the table indexes, under the same kind as the grain's shards. Whatever erases the shards, or
// leaves them out of a backup, therefore does the same to the blocks. A block's id is its name after [Mark]. The mark
// sorts after the names of shards, so both are ranges of the primary key.
package indexblock

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
)

const (
	// Mark is the first character of a block's id. It is the last printable character of ASCII.
	Mark = "~"
	// afterNames sorts after every character of a name.
	afterNames = "\x7f"

	// stepBytes is the size at which one commit of a deletion ends.
	stepBytes = 2 << 20
	// StepRows bounds one commit of a deletion if the blocks are small.
	StepRows = 512
)

// ID returns the id of a block's row.
func ID(name string) string { return Mark + name }

// IDs returns the ids of the blocks' rows.
func IDs(names []string) []string {
	ids := make([]string, len(names))
	for i, name := range names {
		ids[i] = ID(name)
	}
	return ids
}

// Name reverses [ID]. It returns false for the id of a shard's value.
func Name(id string) (name string, isBlock bool) { return strings.CutPrefix(id, Mark) }

// SortedNames returns the names of blocks in the order of the primary key. Blocks that are written in that order lie
// next to their neighbors on disk.
func SortedNames(blocks map[string][]byte) []string { return slices.Sorted(maps.Keys(blocks)) }

// Range is the ids from From up to, but not including, Below.
type Range struct{ From, Below string }

// WithPrefix returns the range of the blocks whose names start with prefix.
func WithPrefix(prefix string) Range { return Range{From: ID(prefix), Below: ID(prefix) + afterNames} }

// Row is the id of a block and its stored size.
type Row struct {
	ID   string
	Size int
}

// Cut splits the range into what one commit deletes and the rest. first lists the first [StepRows] rows of the range.
func (r Range) Cut(first []Row) (step, rest Range) {
	end, size := r.Below, 0
	for i, row := range first {
		if size >= stepBytes || i == StepRows-1 {
			end = row.ID
			break
		}
		size += row.Size
	}
	return Range{From: r.From, Below: end}, Range{From: end, Below: r.Below}
}

// IsEmpty reports whether no id is in the range.
func (r Range) IsEmpty() bool { return r.From >= r.Below }

// Check rejects a change that would store a value where lists or deletions miss it, or an empty block.
func Check(c storeapi.ShardChange) error {
	for _, name := range c.Replaced() {
		if name >= Mark {
			return fmt.Errorf("indexblock: the shard name %q is reserved for blocks", name)
		}
	}

	for name, data := range c.PutBlocks {
		if strings.ContainsFunc(name, func(r rune) bool { return r < ' ' || r > '~' }) {
			return fmt.Errorf("indexblock: the block name %q is not printable ASCII", name)
		}
		if len(data) == 0 {
			return fmt.Errorf("indexblock: block %q is empty", name)
		}
	}
	return nil
}

// Verify checks a block against its stored checksum. It skips an encrypted block, which decryption authenticates.
func Verify(c *codec.Codec, name string, data []byte, sum int64) error {
	if codec.Sealed(data) || len(data) > 0 && int64(c.Sum(data)) == sum {
		return nil
	}
	return fmt.Errorf("%w: index block %s: checksum mismatch", storeapi.ErrCorrupt, name)
}
