package search

import (
	"slices"
	"sync/atomic"

	"granary.dev/granary/internal/search/simd"
	"granary.dev/granary/internal/search/spill"
)

// ErrUnreadable reports that spilled vectors or a stored shard are lost. The index must be loaded again.
var ErrUnreadable = spill.ErrUnreadable

// plane is a matrix of int8 rows. The rows are in memory or in a [spill.File], and may be spilled
// while they are being read. Unreadable rows read as zeros, and [View.Err] reports the error from
// then on.
type plane struct {
	stride int
	memory atomic.Pointer[[]int8] // nil once the rows are in file
	file   atomic.Pointer[spill.File]
	reader *planeReader // replaces both if the plane is read in place
}

// planeBlock is how many rows a sequential read or write handles at a time.
const planeBlock = 256

func newPlane(stride int, rows []int8) *plane {
	p := &plane{stride: stride}
	p.memory.Store(&rows)
	return p
}

// resident returns all rows if they are in memory. p may be nil.
func (p *plane) resident() []int8 {
	if p != nil {
		if rows := p.memory.Load(); rows != nil {
			return *rows
		}
	}
	return nil
}

// rows returns the rows [from, to), which must not be modified. They may be stored in *buf, which
// grows as needed.
func (p *plane) rows(from, to int, buf *[]int8) []int8 {
	if rows := p.memory.Load(); rows != nil {
		return (*rows)[from*p.stride : to*p.stride]
	}
	if buf == nil {
		buf = new([]int8)
	}
	out := (*buf)[:0]
	p.readAbsent(from, to, func(_ int, rows []int8) { out = append(out, rows...) })
	*buf = out
	return out
}

// dot computes the dot products of q with len(out) rows.
func (p *plane) dot(q []int16, from int, out []int32) {
	if rows := p.memory.Load(); rows != nil {
		simd.Dot(q, (*rows)[from*p.stride:(from+len(out))*p.stride], out)
		return
	}
	p.readAbsent(from, from+len(out), func(at int, rows []int8) {
		simd.Dot(q, rows, out[at-from:][:len(rows)/p.stride])
	})
}

// readAbsent calls take with the rows [from, to) of a plane that is not in memory, one block at a time.
func (p *plane) readAbsent(from, to int, take func(at int, rows []int8)) {
	if p.reader != nil {
		p.reader.read(from, to, take)
		return
	}
	p.file.Load().Read(from, to, take)
}

// prefetch begins to load a row, if it is in memory. p may be nil.
func (p *plane) prefetch(row int) {
	if rows := p.resident(); rows != nil {
		simd.Prefetch(rows[row*p.stride:][:p.stride])
	}
}

// err returns the error that made rows unreadable. p may be nil.
func (p *plane) err() error {
	if p != nil {
		if f := p.file.Load(); f != nil {
			return f.Err()
		}
	}
	return nil
}

// grow appends a row of zeros to a plane that is not shared yet, and returns it.
func (p *plane) grow() []int8 {
	rows := p.memory.Load()
	*rows = append(*rows, make([]int8, p.stride)...)
	return (*rows)[len(*rows)-p.stride:]
}

// put sets a row of a plane that is not shared yet. Each row must be set at most once.
func (p *plane) put(at int, row []int8) error {
	if rows := p.resident(); rows != nil {
		copy(rows[at*p.stride:], row)
		return nil
	}
	return p.file.Load().Write(at, row)
}

// shrink frees the spare capacity of a plane that is not shared yet. p may be nil.
func (p *plane) shrink() {
	if rows := p.resident(); rows != nil {
		*p.memory.Load() = shrinkToFit(rows)
	}
}

// shrinkToFit returns x without significant spare capacity. slices.Clip alone would hide that
// capacity but not free it.
func shrinkToFit[T any](x []T) []T {
	if cap(x)-len(x) > len(x)/16+8 {
		x = slices.Clone(x)
	}
	return slices.Clip(x)
}

// spillTo moves the rows to a file of s.
func (p *plane) spillTo(s *spill.Store) error {
	f, err := s.Create(p.stride)
	if err != nil {
		return err
	}
	if err := f.Append(p.resident()); err != nil {
		f.Discard()
		return err
	}
	p.file.Store(f) // first, so that a reader that finds no rows in memory finds the file
	p.memory.Store(nil)
	return nil
}

// planeWriter builds a plane of a known size, in memory or directly in a file.
type planeWriter struct {
	stride int
	rows   []int8      // not written to file yet
	file   *spill.File // nil: all stays in memory
	broken bool        // a write to file has failed
}

func (w *planeWriter) write(rows []int8) {
	if w.rows = append(w.rows, rows...); len(w.rows) >= planeBlock*w.stride {
		w.flush()
	}
}

// flush writes the buffered rows. If the write fails they stay in memory: exceeding the limit is
// better than losing the index.
func (w *planeWriter) flush() {
	if w.file == nil || w.broken {
		return
	}
	if w.broken = w.file.Append(w.rows) != nil; !w.broken {
		w.rows = w.rows[:0]
	}
}

func (w *planeWriter) finish() *plane {
	w.flush()
	if w.file == nil {
		return newPlane(w.stride, shrinkToFit(w.rows))
	}
	p := &plane{stride: w.stride}
	p.file.Store(w.file)
	if w.broken {
		all := make([]int8, 0, w.file.Len()*w.stride+len(w.rows))
		if all = p.rows(0, w.file.Len(), &all); p.err() == nil {
			w.file.Discard()
			return newPlane(w.stride, append(all, w.rows...))
		}
	}
	return p
}

// blocks calls take with the rows [from, to) of a plane of v, one block at a time. A nil plane
// reads as zeros.
func (v *vectorSet) blocks(p *plane, from, to int, buf *[]int8, take func([]int8)) {
	for ; from < to; from += planeBlock {
		n := min(planeBlock, to-from)
		if p != nil {
			take(p.rows(from, from+n, buf))
			continue
		}
		*buf = append((*buf)[:0], make([]int8, n*v.stride())...)
		take(*buf)
	}
}
