package search

import "granary.dev/granary/internal/search/simd"

// prefetch begins to load row i, if it is in memory.
func (v *vectorSet) prefetch(i int) {
	for _, p := range [...]*plane{v.high, v.low} {
		if rows := p.resident(); rows != nil {
			simd.Prefetch(rows[i*p.stride:][:p.stride])
		}
	}
}
