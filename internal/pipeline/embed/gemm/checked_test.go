//go:build (amd64 || arm64) && !noasm

package gemm

import (
	"testing"

	"golang.org/x/sys/cpu"
)

func TestTheCheckBeforeUseTellsRightTilesFromWrongOnes(t *testing.T) {
	if best := Best().blocks; best == nil && cpu.ARM64.HasASIMDDP || best != nil && !best.agrees() {
		t.Error("this machine's tiles are turned down")
	}
	wrong := genericBlocks()
	wrong.tile = func(rows int, a []block, lda int, panel []byte, c []float32, ldc int, next fetch) {
		genericBlockTile(min(rows, TileRows-1), a, lda, panel, c, ldc, next)
	}
	if wrong.agrees() {
		t.Error("tiles that leave out a row pass")
	}
}
