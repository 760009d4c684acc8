// Package gemm multiplies matrices for the embedding models.
//
// Small kernels work tile by tile. They are AVX2, AVX-512 (with or without VNNI) or NEON assembly, selected at run time,
// or pure Go on other CPUs and with the build tag noasm.
//
// The left operand is float32, and the caller chooses how far it may be quantized:
//
//   - [Kernel.MultiplyAdd]: not at all.
//   - [Kernel.MultiplyAddRounded]: to 16 bits, which takes half the time on amd64.
//   - [Kernel.Apply]: to 8 bits in blocks of 32, which takes little more than half of that. With VNNI,
//     up to 96 values share a scale.
//
// The right operand is packed in panels: for every 16 columns, all rows in sequence. It is float32
// ([Panels]) or, so that it can be read in place from the binary, int8 with a scale ([Bytes]). A
// [Matrix] holds the same integers in another order, and [Packed] is that order for a file.
package gemm
