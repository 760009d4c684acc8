package blocks

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"strconv"
	"sync/atomic"
)

// Source is the store.
type Source interface {
	// ReadBlocks returns blocks in the order of their names, and nil for each that does not exist. The error wraps
	// [ErrDamaged] if one cannot be decrypted.
	ReadBlocks(ctx context.Context, names []string) ([][]byte, error)
}

// Origin says where the blocks of a set come from.
type Origin struct {
	Source Source
	Prefix string // of their names
	Cache  *Cache // nil: nothing is cached
	Tenant string // whose share of the cache they take
}

// Set is the files of one shard. Once all are added, it is safe for concurrent use.
type Set struct {
	origin Origin
	files  []*File

	isBroken    atomic.Bool
	cachedBytes atomic.Int64
	isClosed    bool // guarded by the cache's lock
}

// NewSet returns a set without files.
func NewSet(o Origin) *Set { return &Set{origin: o} }

// AddFile adds a file that a [Writer] has stored.
func (s *Set) AddFile(id uint64, blocks int) *File {
	f := &File{id: id, set: s, slots: make([]slot, blocks)}
	s.files = append(s.files, f)
	return f
}

// Blocks counts the blocks of all files.
func (s *Set) Blocks() (n int) {
	for _, f := range s.files {
		n += f.Len()
	}
	return n
}

// IsBroken reports whether a reader has found a block missing or damaged.
func (s *Set) IsBroken() bool { return s.isBroken.Load() }

// CachedBytes returns the memory that the set takes in the cache.
func (s *Set) CachedBytes() int64 { return s.cachedBytes.Load() }

// Close removes the set's blocks from the cache. Readers may still use the set, but nothing more is cached.
func (s *Set) Close() { s.origin.Cache.close(s) }

// File is a sequence of blocks.
type File struct {
	id    uint64
	set   *Set   // nil for a file that a [Writer] has returned
	slots []slot // one for each block
}

// slot points to a block while it is in the cache.
type slot = atomic.Pointer[entry]

// ID returns the number under which the file is stored.
func (f *File) ID() uint64 { return f.id }

// Len returns the number of blocks.
func (f *File) Len() int { return len(f.slots) }

// Prefix returns what the names of the file's blocks start with, and those of no other file.
func (f *File) Prefix() string { return string(appendFilePrefix(nil, f.set.origin.Prefix, f.id)) }

func appendFilePrefix(to []byte, setPrefix string, id uint64) []byte {
	var number [8]byte
	binary.BigEndian.PutUint64(number[:], id)
	return append(hex.AppendEncode(append(to, setPrefix...), number[:]), '.')
}

// blockName returns the name of block n of a file. The numbers have one length, so that a store keeps a file in order.
func blockName(setPrefix string, id uint64, n int) string {
	const lowestOfFourDigits = 0x1000

	name := appendFilePrefix(make([]byte, 0, 64), setPrefix, id)
	return string(strconv.AppendInt(name, lowestOfFourDigits+int64(n), 16))
}
