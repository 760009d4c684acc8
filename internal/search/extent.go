package search

import "granary.dev/granary/internal/pipeline"

// Chunks returns the approximate number of chunks that a search covers.
func (v *View) Chunks() int { return v.chunks }

// RescoringVectorCount counts the vectors of the rescoring model.
func (v *View) RescoringVectorCount() (n int) {
	for i := range v.segs {
		for j := range v.segs[i].seg.vectors {
			if set := &v.segs[i].seg.vectors[j]; set.space == pipeline.SpaceRescoring {
				n += len(set.chunks)
			}
		}
	}
	return n
}
