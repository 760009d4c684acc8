package search

import (
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search/codes"
)

const (
	codedFrom = 512 // vectors in a set; fewer are soon merged, and quickly scanned
	codedDims = 64  // the signs of fewer dimensions say too little
)

// code gives a whole set its codes, where they serve. A set without them is scanned.
// Clusters are never taken over in a merge: they would not fit the new topics, and their
// centres would keep a trace of what was erased.
func (v *vectorSet) code(stop func() bool) {
	// The second model's vectors are never searched, only looked up for candidates.
	if len(v.chunks) < codedFrom || v.dims < codedDims || v.space == pipeline.SpaceSecond {
		return
	}
	var buf []int8
	read := func(from, to int) []int8 { return v.high.rows(from, to, &buf) }
	v.codes = codes.Build(codes.Rows{Width: v.stride(), Scales: v.scales, Read: read}, stop)
}

// codeBytes is the memory of what code made; 0 when it made nothing.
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
