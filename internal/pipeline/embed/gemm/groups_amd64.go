//go:build amd64 && !noasm

package gemm

import (
	"unsafe"

	"golang.org/x/sys/cpu"
)

// vnniGroups returns nil unless the CPU has AVX-512 VNNI.
func vnniGroups() *groupKernel {
	if !cpu.X86.HasAVX512BW || !cpu.X86.HasAVX512DQ || !cpu.X86.HasAVX512VNNI {
		return nil
	}
	return &groupKernel{
		round: func(dst []group, stride int, src []float32, depth int, unit float32) {
			n := len(src) / depth
			_ = dst[(n-1)*stride]
			roundGroupsAVX512(&dst[0], stride, &src[0], n, depth, unit, leastScale)
		},
		column: func(rows int, a []group, depth int, panel, scratch []byte, out *output, row, col int) {
			n, c, addend := len(panel)/(blockCols*depth), out.c[row*out.ldc+col:], out.addend[row*out.ldAddend+col:]
			_, _ = a[n*rows-1], out.scale[col+blockCols-1]
			_, _ = c[(rows-1)*out.ldc+blockCols-1], addend[(rows-1)*out.ldAddend+blockCols-1]
			regroupPanel(&scratch[:len(panel)][0], &panel[0], len(panel))
			eachTile(rows, groupTileRows, len(panel), func(r, size int, next fetch) {
				groupTileVNNI(
					size,
					n,
					depth,
					&a[r],
					rows,
					&scratch[0],
					uintptr(unsafe.Pointer(&panel[0]))+uintptr(next.from),
					next.step,
					&out.scale[col],
					&c[r*out.ldc],
					out.ldc,
					&addend[r*out.ldAddend],
					out.ldAddend,
				)
			})
		},
	}
}

//go:noescape
func roundGroupsAVX512(dst *group, stride int, src *float32, n, depth int, unit, least float32)

//go:noescape
func regroupPanel(dst, src *byte, size int)

// groupTileVNNI takes a regrouped panel. It prefetches from the address next, which need not be valid.
//
//go:noescape
func groupTileVNNI(
	rows, n, depth int,
	a *group,
	stride int,
	panel *byte,
	next uintptr,
	step int,
	scale, c *float32,
	ldc int,
	addend *float32,
	ldAddend int,
)
