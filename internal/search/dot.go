package search

import "granary.dev/granary/internal/search/simd"

// dotRows computes the dot products of q with len(out) rows of len(q) values.
func dotRows(q []int16, rows []int8, out []int32) { simd.Dot(q, rows, out) }

// kernel returns the name of the dot product implementation.
func kernel() string { return simd.Name() }

// prefetch begins to load row i, if it is in memory.
func (v *vectorSet) prefetch(i int) {
	for _, p := range [...]*plane{v.high, v.low} {
		if rows := p.resident(); rows != nil {
			simd.Prefetch(rows[i*p.stride:][:p.stride])
		}
	}
}
