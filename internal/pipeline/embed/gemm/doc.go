// Package gemm multiplies matrices for the embedding models.
//
// The work is done tile by tile, by small kernels. They are assembly for AVX2, AVX-512 or NEON,
// chosen at run time; elsewhere, and with the build tag noasm, they are plain Go.
//
// The left side of a product is float32, and the caller says how far it may be rounded:
//
//	[Kernel.MultiplyAdd]         not at all
//	[Kernel.MultiplyAddRounded]  to 16 bits: on amd64 half of the time
//	[Kernel.Apply]               to bytes, in blocks of 32: little more than half of that
//
// The right side is packed in panels: for every 16 columns, all rows after one another. It is
// float32 ([Panels]) or, to be read where it lies in the binary, 8-bit integers with a scale
// ([Bytes]). A [Matrix] has the same integers in another order.
package gemm
