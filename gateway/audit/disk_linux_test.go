package audit

import (
	"path/filepath"
	"testing"
)

func TestE4_ASegmentIsRefusedOnlyIfItIsKnownNotToFit(t *testing.T) {
	dir := t.TempDir()
	if lacksSpace(dir, minSegmentBytes) {
		t.Error("the smallest segment does not fit")
	}
	if !lacksSpace(dir, 1<<62) {
		t.Error("4 EiB fit")
	}
	if lacksSpace(filepath.Join(dir, "missing"), 1<<62) {
		t.Error("an unknown file system counts as full")
	}
}
