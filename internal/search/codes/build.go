package codes

import (
	"math"

	"granary.dev/granary/internal/search/simd"
)

// Rows is a non-empty sequence of int8 vectors: vector i is Scales[i] times row i.
type Rows struct {
	Width  int // values in a row: a multiple of [simd.Lanes], 8,192 at most
	Scales []float32
	// Read returns the rows [from, to). They need to stay valid only until the next call.
	Read func(from, to int) []int8
}

const readRows = 256 // rows per Read

// each visits all rows in order. It returns false if stop interrupted it.
func (r Rows) each(stop func() bool, visit func(i int, row []int8)) bool {
	for from := 0; from < len(r.Scales); from += readRows {
		if stop() {
			return false
		}
		to := min(from+readRows, len(r.Scales))
		values := r.Read(from, to)
		for i := from; i < to; i++ {
			visit(i, values[(i-from)*r.Width:][:r.Width])
		}
	}
	return true
}

// clustersFor returns the number of clusters for a set. It balances two costs: a search reads all
// centres, and whole blocks at both ends of each visited cluster, but smaller clusters let it skip
// more rows.
func clustersFor(rows int) int {
	return max(1, min(rows/128, int(2*math.Sqrt(float64(rows)))))
}

// Build clusters and encodes rows. It reads a sample, then all rows twice, and retains none. The
// same rows give the same set on every CPU, because products are converted to float32 before they
// are added. It returns nil if stop interrupted it.
func Build(rows Rows, stop func() bool) *Set {
	form := shape{rows: len(rows.Scales), width: rows.Width, clusters: clustersFor(len(rows.Scales))}
	c := train(rows, form.clusters, stop)
	cluster := make([]int32, form.rows)
	assign := func(i int, row []int8) {
		nearest := c.nearest(row)
		c.add(nearest, row, rows.Scales[i])
		cluster[i] = int32(nearest)
	}
	if c == nil || !rows.each(stop, assign) {
		return nil
	}
	w := newWriter(form, c)
	if !rows.each(stop, func(i int, row []int8) {
		w.write(i, int(cluster[i]), rotate(w.rotation, row, rows.Scales[i]))
	}) {
		return nil
	}
	for i, squares := range w.squares {
		w.set.radii.putFloat(i, sqrt(squares/float32(max(1, w.written[i]))))
	}
	return w.set
}

// writer fills a set.
type writer struct {
	set      *Set
	rotation *rotation
	centres  []float32 // rotated
	written  []int     // rows, by cluster
	squares  []float32 // sum of squared distances from the centre, by cluster
}

// newWriter lays out the clusters. All rows must have been added to c.
func newWriter(form shape, c *centres) *writer {
	w := &writer{
		set:      form.newSet(),
		rotation: newRotation(form.width),
		centres:  make([]float32, 0, len(c.values)),
		written:  make([]int, form.clusters),
		squares:  make([]float32, form.clusters),
	}
	for i, count := range c.counts {
		w.set.starts.put(i+1, w.set.starts.at(i)+uint32(count))
	}
	c.recompute()
	copy(w.set.centres, c.values)
	for i, scale := range c.scales {
		w.set.scales.putFloat(i, scale)
		w.centres = append(w.centres, rotate(w.rotation, c.rows(i, i+1), scale)...)
	}
	return w
}

// write codes the rotated vector x. With its centre c, r = x − c and s the signs of r,
//
//	⟨x,q⟩ = ⟨c,q⟩ + ⟨r,c⟩ + ⟨r,q−c⟩ ≈ ⟨c,q⟩ + ⟨r,c⟩ + gain × ⟨s,q−c⟩,  gain = ⟨r,r⟩ / ⟨s,r⟩
//
// and the bias is all of this that does not depend on q. A bit is set where r is negative.
func (w *writer) write(row, cluster int, x []float32) {
	slot := int(w.set.starts.at(cluster)) + w.written[cluster]
	block, lane := w.set.blocks[slot/simd.BlockRows*simd.BlockBytes(len(x)):], slot%simd.BlockRows
	centre := w.centres[cluster*len(x):]
	var rr, rc, sr, sc float32
	for at := 0; at < len(x); at += 8 {
		var signs uint32
		values := (*[8]float32)(x[at:])
		for i, c := range (*[8]float32)(centre[at:]) {
			r := values[i] - c
			sign := math.Float32bits(r) & signBit
			signs = signs>>1 | sign
			rr, rc = rr+float32(r*r), rc+float32(r*c)
			sr, sc = sr+abs(r), sc+math.Float32frombits(math.Float32bits(c)^sign)
		}
		block[at/8*simd.BlockRows+lane] = byte(signs >> 24)
	}
	var gain float32
	if sr > 0 {
		gain = rr / sr
	}
	floats := words(block[len(x)/8*simd.BlockRows:])
	floats.putFloat(lane, rc-float32(gain*sc))
	floats.putFloat(simd.BlockRows+lane, gain)
	w.set.rows.put(slot, uint32(row))
	w.written[cluster]++
	w.squares[cluster] += rr
}
