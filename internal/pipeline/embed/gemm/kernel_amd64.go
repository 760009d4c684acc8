//go:build amd64 && !noasm

package gemm

import "golang.org/x/sys/cpu"

// Best returns the fastest kernel of this machine. The cpu package also asks the
// operating system whether it saves the wide registers.
func Best() Kernel {
	switch {
	case cpu.X86.HasAVX512F && cpu.X86.HasAVX2 && cpu.X86.HasFMA:
		return Kernel{
			name:     "avx512",
			tile:     checked(TileRows, narrowAVX512),
			double:   checked(2*TileRows, tileAVX512),
			unpack:   checkedUnpack(unpackAVX512),
			row:      checkedRow(rowAVX512),
			rows:     avx512Rows(),
			integers: avx2Integers(),
			blocks:   bestBlocks(),
			groups:   vnniGroups(),
		}
	case cpu.X86.HasAVX2 && cpu.X86.HasFMA:
		return Kernel{
			name:     "avx2",
			tile:     checked(TileRows, tileAVX2),
			unpack:   checkedUnpack(unpackAVX2),
			row:      checkedRow(rowAVX2),
			rows:     avx2Rows(),
			integers: avx2Integers(),
			blocks:   bestBlocks(),
		}
	}
	return Generic()
}

// Tiles: tileAVX512 has 12 rows, the others 6. Depth ≥ 1, strides in elements.
//
//go:noescape
func tileAVX2(depth int, a *float32, lda int, b *float32, c *float32, ldc int)

//go:noescape
func narrowAVX512(depth int, a *float32, lda int, b *float32, c *float32, ldc int)

//go:noescape
func tileAVX512(depth int, a *float32, lda int, b *float32, c *float32, ldc int)

// These unpack 16×n values.
//
//go:noescape
func unpackAVX2(dst *float32, src *byte, n int, scale float32)

//go:noescape
func unpackAVX512(dst *float32, src *byte, n int, scale float32)

// These multiply one row of 4×fours elements.
//
//go:noescape
func rowAVX2(fours int, a *float32, b *byte, scale float32, c *float32)

//go:noescape
func rowAVX512(fours int, a *float32, b *byte, scale float32, c *float32)
