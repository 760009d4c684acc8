package search

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"granary.dev/granary/internal/search/blocks"
)

// A large index is searched in place. Only the root of each shard is in memory: its documents, the lengths of their
// chunks, and a directory of its blocks. Terms, posting lists, codes and vectors are read when a search asks for them.
//
// Such a shard is a [Segment] like any other, so there is one search path. Its dictionary and its planes have a reader
// in place of their arrays. That reader belongs to one request, which gets copies of those segments from
// [View.ReadWith]. What a search derives from posting lists is cached in the copy, so a failed read spoils nothing for
// other requests.

// ErrBlockRead wraps the error of a [BlockReader].
var ErrBlockRead = errors.New("search: the stored index cannot be read")

// shardFiles is the part of a segment that stays in the store.
type shardFiles struct {
	ShardInfo
	set *blocks.Set

	terms     storedTerms
	compounds wholeFile
	outlines  wholeFile

	compoundIndex atomic.Pointer[compoundIndex] // nil until a search has read it

	// isLost means that the store has no usable copy of some of its live documents; see [Index.ReopenShards].
	isLost atomic.Bool
}

// directoryBytes returns the memory that locates the blocks. f may be nil.
func (f *shardFiles) directoryBytes() int64 {
	const bytesPerTermBlock, bytesPerBlock = 32, 12

	if f == nil {
		return 0
	}
	return int64(bytesPerTermBlock*len(f.terms.firsts) + bytesPerBlock*f.set.Blocks())
}

// BlockReader reads the blocks that one request needs. It is not safe for concurrent use.
//
// After a read has failed, all results of its views are meaningless. Not every method of a view reports that, so the
// request must check [BlockReader.Err] before it uses any.
type BlockReader struct {
	blocks *blocks.Reader
	copies map[*Segment]*Segment
	shards []*termReader // of the copies, in the order of their views

	missed map[termRange]bool // what some shard had to read; see [termReader.expect]
}

// NewBlockReader returns a reader for the request of ctx. It costs next to nothing if no index is read in place.
func NewBlockReader(ctx context.Context) *BlockReader {
	return &BlockReader{blocks: blocks.NewReader(ctx)}
}

// NewBulkReader returns a reader for work that reads whole shards. It reads far ahead, and bypasses the cache.
func NewBulkReader(ctx context.Context) *BlockReader {
	return &BlockReader{blocks: blocks.NewBulkReader(ctx)}
}

// Err returns nil, or an error that wraps [ErrBlockRead] and its cause. r may be nil.
func (r *BlockReader) Err() error {
	if r == nil || r.blocks.Err() == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrBlockRead, r.blocks.Err())
}

// NeedsReopen reports whether err means that a shard has been replaced or is damaged. Call [Index.ReopenShards] then,
// and start again with a new view and reader.
func NeedsReopen(err error) bool {
	return errors.Is(err, blocks.ErrMissing) || errors.Is(err, blocks.ErrDamaged)
}

// ReadsInPlace reports whether a part of the view is not in memory.
func (v *View) ReadsInPlace() bool { return v.readsInPlace }

// ReadWith returns the view for one request. Nothing else may read the terms or vectors of a view that
// [View.ReadsInPlace]. It must come after [View.Restrict] and [View.WithoutDeleted].
func (v *View) ReadWith(r *BlockReader) *View {
	if !v.readsInPlace || v.reader != nil {
		return v
	}

	out := *v
	out.segs, out.reader, out.liveOnly = r.attach(v.segs), r, new(liveView)
	return &out
}

// attach returns segments that read their blocks with r.
func (r *BlockReader) attach(segs []segView) []segView {
	segs = slices.Clone(segs)
	for i := range segs {
		s := segs[i].seg
		if s.files == nil {
			continue
		}

		if r.copies[s] == nil {
			put(&r.copies, s, r.copyOf(s))
		}
		segs[i].seg = r.copies[s]
	}
	return segs
}

func (r *BlockReader) copyOf(s *Segment) *Segment {
	terms := &termReader{storedTerms: &s.files.terms, files: s.files, request: r, position: len(r.shards)}
	r.shards = append(r.shards, terms)

	out := *s
	out.terms = termDict{reader: terms, cache: new(termCache)}
	out.vectors = slices.Clone(s.vectors)
	for i := range out.vectors {
		out.vectors[i].readWith(r.blocks)
	}
	return &out
}

// LostShards returns the names of the shards that make [View.Err] fail.
func (v *View) LostShards() (names []string) {
	for i := range v.segs {
		if f := v.segs[i].seg.files; f != nil && f.isLost.Load() {
			names = append(names, f.Name)
		}
	}
	return names
}

// cachedBytes returns the memory of the view's blocks in the node's cache.
func (v *View) cachedBytes() (n int64) {
	for i := range v.segs {
		if f := v.segs[i].seg.files; f != nil {
			n += f.set.CachedBytes()
		}
	}
	return n
}

// closeShardsExcept frees the cached blocks of the segments that another view, which may be nil, does not have.
func (v *View) closeShardsExcept(next *View) {
	if !v.readsInPlace {
		return
	}

	// Most changes keep the segments in their order, and append one.
	isKept := func(a, b segView) bool { return a.seg == b.seg }
	if next != nil && slices.EqualFunc(v.segs, next.segs[:min(len(v.segs), len(next.segs))], isKept) {
		return
	}

	kept := make(map[*shardFiles]bool)
	for i := 0; next != nil && i < len(next.segs); i++ {
		kept[next.segs[i].seg.files] = true
	}

	for i := range v.segs {
		if f := v.segs[i].seg.files; f != nil && !kept[f] {
			f.set.Close()
		}
	}
}

// wholeFileBlockBytes is the size of the blocks of a [wholeFile].
const wholeFileBlockBytes = 64 << 10

// wholeFile locates a file that is always read whole. It has the two sections of a [headWriter].
type wholeFile struct {
	file  *blocks.File // nil: the shard needs none
	bytes int
}

func writeWholeFile(w *blocks.Writer, h *headWriter) wholeFile {
	data := appendSections(nil, h.numbers, h.texts)
	return wholeFile{file: w.Write(slices.Collect(slices.Chunk(data, wholeFileBlockBytes))), bytes: len(data)}
}

// want adds the file to the next batch, and reports whether any of it has yet to be read.
func (f wholeFile) want(r *blocks.Reader) bool { return r.WantRange(f.file, 0, f.file.Len()) }

// read returns the content of the file, or nil if the read has failed.
func (f wholeFile) read(r *blocks.Reader) *headReader {
	f.want(r)

	data := make([]byte, 0, f.bytes)
	for n := range f.file.Len() {
		data = append(data, r.Get(f.file, n)...)
	}
	if r.Err() != nil {
		return nil
	}

	numbers, rest := cutSection(data)
	texts, _ := cutSection(rest)
	return newHeadReader(numbers, texts)
}
