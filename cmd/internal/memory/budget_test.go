package memory

import (
	"runtime/debug"
	"testing"
)

func TestTheCapOnIndexesFollowsTheLimit_N2(t *testing.T) {
	less := available() - 1<<20
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(less))

	if got := DefaultForIndexes(); got != less/3 {
		t.Errorf("%d bytes with a GOMEMLIMIT of %d", got, less)
	}
}
