//go:build amd64 && !noasm

package gemm

import (
	"math/rand/v2"
	"slices"
	"testing"

	"golang.org/x/sys/cpu"
)

// On a CPU with AVX-512, no other test runs the AVX2 version.
func TestGeluOfAVX2AndAVX512Agrees(t *testing.T) {
	if !cpu.X86.HasAVX512F {
		t.Skip("this processor has no AVX-512")
	}
	narrow := append(fill(rand.New(rand.NewPCG(1, 2)), 10*TileCols-6), 0, 5, -5, 100, -100, -1e6)
	wide := slices.Clone(narrow)
	avx2Rows().gelu(narrow)
	if avx512Rows().gelu(wide); !slices.Equal(narrow, wide) {
		t.Errorf("AVX2 gives %v, AVX-512 %v", narrow, wide)
	}
}

// If the AVX-512 tiles were wrong, a server would silently fall back to AVX2.
func TestTilesOfAVX512AreUsed(t *testing.T) {
	if !cpu.X86.HasAVX512BW {
		t.Skip("this processor has no AVX-512")
	}
	if !assemblyBlocks(blockTileAVX512).agrees() {
		t.Error("they differ from plain Go")
	}
}
