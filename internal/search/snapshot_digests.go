package search

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/cespare/xxhash/v2"

	"granary.dev/granary/internal/pipeline"
)

// Most of a snapshot is vectors that the caller also stores elsewhere. A snapshot can have a 64-bit
// digest of each row in place of the high plane. Load then reads the caller's vectors, in any
// order, and puts each where its digest is. So the index needs no keys of the caller's store.

// VectorSource passes stored vectors to yield, in the form of [QuantizeRow], until that returns false. It may
// pass vectors that the index does not have.
type VectorSource func(yield func(row []byte) bool) error

// OmitVectors makes s refer to its vectors by digest, so that [Load] needs [Options.Vectors]. Vectors of the
// rescoring model stay, because earlier releases have no other copy. The first two releases cannot read the result.
func (s *Snapshot) OmitVectors() {
	s.digests = s.view.analyzer != analyzerFirst // its version has no room for a flag
	s.measure()
}

// omits reports whether v is written as digests. A set whose codes are built at load needs its rows then.
func (e *encoder) omits(v *vectorSet) bool {
	return e.digests && v.space != pipeline.SpaceRescoring && (v.codes != nil || !v.needsCodes())
}

func digestOf(row []int8) uint64 { return xxhash.Sum64(asBytes(row)) }

func (e *encoder) rowDigests(v *vectorSet) {
	if e.dry || e.err != nil {
		e.n += 8 * int64(len(v.chunks))
		return
	}
	var buf []int8
	v.blocks(v.high, 0, len(v.chunks), &buf, func(rows []int8) {
		digests := e.scratch[:0]
		for ; len(rows) > 0; rows = rows[v.stride():] {
			digests = binary.LittleEndian.AppendUint64(digests, digestOf(rows[:v.stride()]))
		}
		e.raw(digests)
	})
}

// omittedPlanes are the planes that a load still has to fill.
type omittedPlanes struct {
	planes  []*plane
	first   map[uint64]int32 // by digest: the index in rows, plus one
	rows    []omittedRow
	scratch []int8
}

type omittedRow struct {
	plane, row int32
	next       int32 // like first, for another row with the same digest
}

// omittedPlane reads the digests of a plane, and returns the plane without its content.
func (d *decoder) omittedPlane(rows, stride int) *plane {
	digests := d.take(8 * rows)
	if d.err != nil {
		return nil
	}
	p, o := &plane{stride: stride}, &d.omitted
	if file := d.reserved.reservePlane(rows, stride); file != nil {
		p.file.Store(file)
	} else {
		p = newPlane(stride, make([]int8, rows*stride))
	}
	if o.first == nil {
		o.first = make(map[uint64]int32, rows)
	}
	for row := range rows {
		digest := binary.LittleEndian.Uint64(digests[8*row:])
		o.rows = append(o.rows, omittedRow{plane: int32(len(o.planes)), row: int32(row), next: o.first[digest]})
		o.first[digest] = int32(len(o.rows))
	}
	o.planes = append(o.planes, p)
	return p
}

// fill reads the omitted vectors. A document of which one is missing is removed from v, so that the caller
// adds it again if it still exists.
func (o *omittedPlanes) fill(v *View, source VectorSource) error {
	if len(o.planes) == 0 {
		return nil
	}
	if source == nil {
		return fmt.Errorf("%w: it omits its vectors", ErrVersion)
	}
	var failed error
	err := source(func(row []byte) bool {
		failed = o.place(row)
		return failed == nil && len(o.first) > 0
	})
	if err := errors.Join(err, failed); err != nil {
		return fmt.Errorf("search: read the vectors of a snapshot: %w", err)
	}
	missing := make(map[*plane][]int32)
	for _, at := range o.first {
		for ; at != 0; at = o.rows[at-1].next {
			r := o.rows[at-1]
			missing[o.planes[r.plane]] = append(missing[o.planes[r.plane]], r.row)
		}
	}
	for i := range v.segs {
		if err := v.segs[i].dropRows(missing); err != nil {
			return err
		}
	}
	return nil
}

// place writes a vector to all rows that wait for it.
func (o *omittedPlanes) place(row []byte) error {
	o.scratch = append(append(o.scratch[:0], asInt8(row)...), make([]int8, strideOf(len(row))-len(row))...)
	digest := digestOf(o.scratch)
	for at := o.first[digest]; at != 0; at = o.rows[at-1].next {
		r := o.rows[at-1]
		if p := o.planes[r.plane]; p.stride != len(o.scratch) {
			return fmt.Errorf("%w: a digest of a vector with other dimensions", ErrCorrupt)
		} else if err := p.put(int(r.row), o.scratch); err != nil {
			return err
		}
	}
	delete(o.first, digest)
	return nil
}

// QuantizeRow returns x as the index holds it: as int8, scaled so that its peak is 127. It must agree
// with [vectorSet.push], or loads miss the vector and reindex its document.
func QuantizeRow(x []float32) []byte {
	row := make([]byte, len(x))
	var largest uint32 // without their sign, floats are in the order of their bits
	for _, f := range x {
		largest = max(largest, math.Float32bits(f)&^(1<<31))
	}
	if scale := float64(math.Float32frombits(largest)) / 127; scale > 0 {
		for i, f := range x {
			units := float64(f) / scale
			row[i] = byte(int8(units + math.Copysign(0.5, units)))
		}
	}
	return row
}

// dropRows zeroes the missing rows of a segment that is being loaded, and marks their documents as dead.
func (v *segView) dropRows(missing map[*plane][]int32) error {
	for i := range v.seg.vectors {
		set := &v.seg.vectors[i]
		rows := missing[set.high]
		if len(rows) == 0 {
			continue
		}
		v.deadDocs = cloneBitmap(v.deadDocs, len(v.seg.docs))
		zeros := make([]int8, set.stride())
		for _, row := range rows {
			if doc := v.seg.docOf(set.chunks[row]); !v.deadDocs.has(doc) {
				v.deadDocs.set(doc)
				v.deadCount++
			}
			if err := set.high.put(int(row), zeros); err != nil {
				return err
			}
		}
		v.markDeadChunks()
	}
	return nil
}
