package search

import (
	"slices"
	"sync/atomic"
)

// plane is rows of int8, all of one length. They are in memory or in a [rowFile], and may
// move there while they are read. Rows that cannot be read come as zeros, and
// [View.Err] tells so from then on.
type plane struct {
	stride int
	memory atomic.Pointer[[]int8] // nil once the rows are in file
	file   atomic.Pointer[rowFile]
}

// planeBlock is how many rows are read or written at a time where all of them are.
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

// rows returns the rows [from, to), to be read only. They may lie in *buf, which grows as needed.
func (p *plane) rows(from, to int, buf *[]int8) []int8 {
	if rows := p.memory.Load(); rows != nil {
		return (*rows)[from*p.stride : to*p.stride]
	}
	if buf == nil {
		buf = new([]int8)
	}
	out := (*buf)[:0]
	p.file.Load().read(from, to, func(_ int, rows []int8) { out = append(out, rows...) })
	*buf = out
	return out
}

// dot computes the dot products of q with len(out) rows.
func (p *plane) dot(q []int16, from int, out []int32) {
	if rows := p.memory.Load(); rows != nil {
		dotRows(q, (*rows)[from*p.stride:(from+len(out))*p.stride], out)
		return
	}
	p.file.Load().read(from, from+len(out), func(at int, rows []int8) {
		dotRows(q, rows, out[at-from:][:len(rows)/p.stride])
	})
}

// err tells why rows could not be read. p may be nil.
func (p *plane) err() error {
	if p != nil {
		if f := p.file.Load(); f != nil {
			return f.err()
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

// tighten gives back what a plane that is not shared yet has grown too much. p may be nil.
func (p *plane) tighten() {
	if rows := p.resident(); rows != nil {
		*p.memory.Load() = tight(rows)
	}
}

// tight returns x without room worth speaking of behind it. slices.Clip only hides that room.
func tight[T any](x []T) []T {
	if cap(x)-len(x) > len(x)/16+8 {
		x = slices.Clone(x)
	}
	return slices.Clip(x)
}

// moveTo puts the rows into a file of s.
func (p *plane) moveTo(s *scratch) error {
	f, err := s.create(p.stride)
	if err != nil {
		return err
	}
	if err := f.append(p.resident()); err != nil {
		s.close(f.file)
		return err
	}
	p.file.Store(f) // first: who finds no rows in memory finds the file
	p.memory.Store(nil)
	return nil
}

// planeWriter makes a plane of a known size, in memory or straight in a file.
type planeWriter struct {
	stride int
	rows   []int8   // not in file
	file   *rowFile // nil: all stays in memory
	broken bool     // the file takes no more
}

func (w *planeWriter) write(rows []int8) {
	if w.rows = append(w.rows, rows...); len(w.rows) >= planeBlock*w.stride {
		w.flush()
	}
}

// flush falls back on memory when the disk takes no more: the cap is worth less than the index.
func (w *planeWriter) flush() {
	if w.file == nil || w.broken {
		return
	}
	if w.broken = w.file.append(w.rows) != nil; !w.broken {
		w.rows = w.rows[:0]
	}
}

func (w *planeWriter) finish() *plane {
	if w.flush(); w.file == nil {
		return newPlane(w.stride, tight(w.rows))
	}
	p := &plane{stride: w.stride}
	p.file.Store(w.file)
	if w.broken {
		all := make([]int8, 0, w.file.count*w.stride+len(w.rows))
		if all = p.rows(0, w.file.count, &all); p.err() == nil {
			w.file.of.close(w.file.file)
			return newPlane(w.stride, append(all, w.rows...))
		}
	}
	return p
}

// blocks calls take with the rows [from, to) of a plane of v, some at a time. A nil plane has zeros.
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
