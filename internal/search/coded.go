package search

import (
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search/codes"
)

const (
	minCodedVectors = 512 // smaller sets are merged soon, and are fast to scan
	minCodedDims    = 64  // the signs of fewer dimensions carry too little information
)

// buildCodes builds the 1-bit codes of a complete set, if they are worthwhile. A set without codes
// is scanned. A merge never reuses clusters: they would not fit the new topics, and their centres
// would retain a trace of erased documents.
func (v *vectorSet) buildCodes(stop func() bool) {
	if !v.needsCodes() {
		return
	}
	var buf []int8
	read := func(from, to int) []int8 { return v.high.rows(from, to, &buf) }
	v.codes = codes.Build(codes.Rows{Width: v.stride(), Scales: v.scales, Read: read}, stop)
}

// needsCodes is false for vectors of the rescoring model, which are only looked up for candidates.
func (v *vectorSet) needsCodes() bool {
	return len(v.chunks) >= minCodedVectors && v.dims >= minCodedDims && v.space != pipeline.SpaceRescoring
}

// codeBytes returns the size of the codes, or 0 if the set has none.
func (v *vectorSet) codeBytes() int64 { return int64(len(v.codes.Bytes())) }

func (e *encoder) codes(v *vectorSet) { e.blob(v.codes.Bytes()) }

func (d *decoder) codes(v *vectorSet) {
	data := d.blob()
	if len(data) == 0 {
		return
	}
	var err error
	if v.codes, err = codes.Open(data, len(v.chunks), v.stride()); err != nil {
		d.fail("codes that do not fit their vectors")
	}
}
