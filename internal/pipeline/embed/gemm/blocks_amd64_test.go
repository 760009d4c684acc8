//go:build amd64 && !noasm

package gemm

import (
	"testing"

	"golang.org/x/sys/cpu"
)

// A server would take those of AVX2 without a word.
func TestTilesOfAVX512AreUsed(t *testing.T) {
	if !cpu.X86.HasAVX512BW {
		t.Skip("this processor has no AVX-512")
	}
	if !assemblyBlocks(blockTileAVX512).agrees() {
		t.Error("they differ from plain Go")
	}
	if cpu.X86.HasAVX512VNNI && !assemblyBlocks(blockTileVNNI).agrees() {
		t.Error("those of VNNI differ from plain Go")
	}
}
