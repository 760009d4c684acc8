package search

import (
	"cmp"
	"context"
	"slices"

	"granary.dev/granary/internal/search/blocks"
)

// An erasure replaces the root of a shard, its terms, and the pages and groups that have vectors of the documents. Each
// such group is trained again, because its centres would keep a trace of them. All other files stay.

// DropAll drops some documents from a shard, and reports whether it has any of them.
func (s *Shard) DropAll(ids []string) (found bool) {
	for _, id := range ids {
		if doc, ok := s.part.seg.find(id); ok {
			s.Drop(int(doc))
			found = true
		}
	}
	return found
}

// IsEmpty reports whether all documents have been dropped.
func (s *Shard) IsEmpty() bool { return s.part.deadCount == len(s.part.seg.docs) }

// remaining returns the documents that have not been dropped.
func (s *Shard) remaining() (docs []ShardDocument) {
	for doc, d := range s.Documents {
		if !s.part.deadDocs.has(uint32(doc)) {
			docs = append(docs, d)
		}
	}
	return docs
}

// hasDeadRows reports whether a page or a group has a vector of a dropped document.
func (s *Shard) hasDeadRows(set *vectorSet, f rowFile) bool {
	return slices.ContainsFunc(set.chunks[f.from:f.to], s.part.deadChunks.has)
}

// VectorBytesToRewrite returns about how much [Shard.WriteChanges] stores of vectors and codes.
func (s *Shard) VectorBytesToRewrite() (bytes int) {
	for i := range s.part.seg.vectors {
		set := &s.part.seg.vectors[i]
		for _, page := range set.stored.pages {
			if s.hasDeadRows(set, page) {
				bytes += page.file.Len() * vectorBlockBytes
			}
		}
		for _, group := range set.stored.groups {
			if s.hasDeadRows(set, group) {
				bytes += (group.to - group.from) * codeBytesPerRow(set.stride())
			}
		}
	}
	return bytes
}

// codeBytesPerRow is about what the code of a vector takes, with its share of the centres.
func codeBytesPerRow(stride int) int { return stride/7 + 12 }

// ReadRemaining reads a shard from [ReadShardRoot] into memory, without its dropped documents. The error is that of a
// [BlockReader].
func (s *Shard) ReadRemaining(ctx context.Context) (*Shard, error) {
	r := NewBulkReader(ctx)
	next := shardOf(r.attach([]segView{s.part}), s.remaining())
	next.ShardLabel = s.ShardLabel
	return next, r.Err()
}

// WriteChanges stores the files that a shard from [ReadShardRoot] needs without its dropped documents. It returns the new
// root, and the prefixes of the blocks that only the old one needs. Errors are those of w, ctx and a [BlockReader].
func (s *Shard) WriteChanges(ctx context.Context, w *blocks.Writer) (root []byte, obsolete []string, err error) {
	r := NewBulkReader(ctx)
	parts, files := r.attach([]segView{s.part}), s.part.seg.files

	m := newMerger(parts, new(reservation))
	next := m.shardWithoutVectors(s.remaining())
	next.ShardLabel = s.ShardLabel

	e := vectorEraser{shard: s, chunkAt: m.chunkAt[0], writer: w, stop: stopperOf(ctx)}
	var vectors []vectorSet
	for i := range parts[0].seg.vectors {
		if set := e.rewrite(&parts[0].seg.vectors[i]); len(set.chunks) > 0 {
			vectors = append(vectors, set)
		}
	}

	root = next.writeRest(w, vectors)

	obsolete = e.obsolete
	for _, f := range [...]*blocks.File{files.terms.file, files.compounds.file, files.outlines.file} {
		if f != nil {
			obsolete = append(obsolete, f.Prefix())
		}
	}
	return root, obsolete, cmp.Or(r.Err(), ctx.Err(), w.Flush())
}

// vectorEraser rewrites the files of a shard that have vectors of dropped documents.
type vectorEraser struct {
	shard   *Shard
	chunkAt []int32 // see [merger]
	writer  *blocks.Writer
	stop    func() bool

	obsolete []string
}

// rewrite returns a set without the dropped documents. It has a directory, and no planes.
func (e *vectorEraser) rewrite(set *vectorSet) vectorSet {
	out := vectorSet{space: set.space, dims: set.dims, stored: &storedVectors{stride: set.stride()}}
	for row, chunk := range set.chunks {
		if to := e.chunkAt[chunk]; to >= 0 {
			out.chunks, out.scales = append(out.chunks, uint32(to)), append(out.scales, set.scales[row])
		}
	}

	out.stored.pages = e.rewriteFiles(set, set.stored.pages, func(rest *vectorSet) *blocks.File {
		return out.stored.writePage(e.writer, rest, 0, len(rest.chunks))
	})
	out.stored.groups = e.rewriteFiles(set, set.stored.groups, func(rest *vectorSet) *blocks.File {
		return writeCodes(e.writer, rest, 0, len(rest.chunks), e.stop)
	})
	return out
}

// rewriteFiles calls write with the remaining rows of each file that has dropped ones, and returns the new files.
func (e *vectorEraser) rewriteFiles(
	set *vectorSet,
	files []rowFile,
	write func(rest *vectorSet) *blocks.File,
) (out []rowFile) {
	from := 0
	for _, f := range files {
		next := rowFile{from: from, to: from + f.to - f.from, file: f.file}

		if e.shard.hasDeadRows(set, f) {
			e.obsolete = append(e.obsolete, f.file.Prefix())
			rest := e.readLiveRows(set, f)
			if len(rest.chunks) == 0 {
				continue
			}
			next.to, next.file = from+len(rest.chunks), write(rest)
		}

		out, from = append(out, next), next.to
	}
	return out
}

// readLiveRows reads the rows of a file's range that are not dropped.
func (e *vectorEraser) readLiveRows(set *vectorSet, f rowFile) *vectorSet {
	rest := newVectorSet(set.space, set.dims, f.to-f.from)
	if set.low != nil {
		rest.low = newPlane(set.stride(), make([]int8, 0, (f.to-f.from)*set.stride()))
	}

	var buf []int8
	for row := f.from; row < f.to; row++ {
		if e.chunkAt[set.chunks[row]] < 0 {
			continue
		}

		high, low := rest.grow(set.chunks[row], set.scales[row])
		copy(high, set.high.rows(row, row+1, &buf))
		if low != nil {
			copy(low, set.low.rows(row, row+1, &buf))
		}
	}
	return &rest
}
