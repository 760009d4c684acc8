//go:build amd64 && !noasm

#include "textflag.h"

DATA most<>+0(SB)/4, $32767.0
GLOBL most<>(SB), RODATA|NOPTR, $4
DATA least<>+0(SB)/4, $1e-30
GLOBL least<>(SB), RODATA|NOPTR, $4

// Two registers of b (Y12, Y13), whose pairs of int16 are one column each: two steps of depth.
#define PAIR(boff) \
	VMOVDQU boff(DI), Y12      \
	VMOVDQU (boff+32)(DI), Y13

// Adds their products with a pair of a to a row's sums.
#define INTROW(pair, lo, hi) \
	VPBROADCASTD pair, Y14     \
	VPMADDWD     Y12, Y14, Y15 \
	VPMADDWD     Y13, Y14, Y14 \
	VPADDD       Y15, lo, lo   \
	VPADDD       Y14, hi, hi

// SI points at rows 0..2 of a (stride R8), R10 at rows 3..5. Y0..Y11 are the sums.
#define ROWS01(aoff) \
	INTROW(aoff(SI), Y0, Y1)       \
	INTROW(aoff(SI)(R8*1), Y2, Y3)

#define ROWS23(aoff) \
	INTROW(aoff(SI)(R8*2), Y4, Y5) \
	INTROW(aoff(R10), Y6, Y7)

#define ROWS45(aoff) \
	INTROW(aoff(R10)(R8*1), Y8, Y9)   \
	INTROW(aoff(R10)(R8*2), Y10, Y11)

// Goes on by four steps of depth.
#define FORWARD \
	PREFETCHT0 (R12)     \
	ADDQ       $64, R12  \
	ADDQ       $8, SI    \
	ADDQ       $8, R10   \
	ADDQ       $128, DI  \
	DECQ       CX

// Adds two registers of sums, times the row's scale, to a row of c and goes to the next.
#define ADDINTS(lo, hi) \
	VBROADCASTSS (R11), Y12      \
	VCVTDQ2PS    lo, lo          \
	VCVTDQ2PS    hi, hi          \
	VFMADD213PS  (DX), Y12, lo   \
	VFMADD213PS  32(DX), Y12, hi \
	VMOVUPS      lo, (DX)        \
	VMOVUPS      hi, 32(DX)      \
	ADDQ         $4, R11         \
	ADDQ         R9, DX          \
	DECQ         AX

// func intPanelAVX2(rows, fours int, a *int16, lda int, b *int16, scales *float32, c *float32, ldc int, next *byte)
// The last tile of one or two rows, or three or four, does no work for the others.
TEXT ·intPanelAVX2(SB), NOSPLIT, $0-72
	MOVQ rows+0(FP), AX
	MOVQ a+16(FP), BX
	MOVQ lda+24(FP), R8
	MOVQ scales+40(FP), R11
	MOVQ c+48(FP), DX
	MOVQ ldc+56(FP), R9
	SHLQ $1, R8
	SHLQ $2, R9

inttile:
	MOVQ fours+8(FP), CX
	MOVQ b+32(FP), DI
	MOVQ next+64(FP), R12
	MOVQ BX, SI
	LEAQ (SI)(R8*2), R10
	ADDQ R8, R10

	VPXOR Y0, Y0, Y0
	VPXOR Y1, Y1, Y1
	VPXOR Y2, Y2, Y2
	VPXOR Y3, Y3, Y3
	VPXOR Y4, Y4, Y4
	VPXOR Y5, Y5, Y5
	VPXOR Y6, Y6, Y6
	VPXOR Y7, Y7, Y7
	VPXOR Y8, Y8, Y8
	VPXOR Y9, Y9, Y9
	VPXOR Y10, Y10, Y10
	VPXOR Y11, Y11, Y11

	CMPQ AX, $2
	JLE  tworows
	CMPQ AX, $4
	JLE  fourrows

sixrows:
	PAIR(0)
	ROWS01(0)
	ROWS23(0)
	ROWS45(0)
	PAIR(64)
	ROWS01(4)
	ROWS23(4)
	ROWS45(4)
	FORWARD
	JNZ sixrows
	JMP sums

fourrows:
	PAIR(0)
	ROWS01(0)
	ROWS23(0)
	PAIR(64)
	ROWS01(4)
	ROWS23(4)
	FORWARD
	JNZ fourrows
	JMP sums

tworows:
	PAIR(0)
	ROWS01(0)
	PAIR(64)
	ROWS01(4)
	FORWARD
	JNZ tworows

sums:
	ADDINTS(Y0, Y1)
	JZ intdone
	ADDINTS(Y2, Y3)
	JZ intdone
	ADDINTS(Y4, Y5)
	JZ intdone
	ADDINTS(Y6, Y7)
	JZ intdone
	ADDINTS(Y8, Y9)
	JZ intdone
	ADDINTS(Y10, Y11)
	JZ intdone
	LEAQ (BX)(R8*4), BX
	LEAQ (BX)(R8*2), BX
	JMP  inttile

intdone:
	VZEROUPPER
	RET

// func intUnpackAVX2(dst *int16, src *byte, pairs int)
TEXT ·intUnpackAVX2(SB), NOSPLIT, $0-24
	MOVQ dst+0(FP), DI
	MOVQ src+8(FP), SI
	MOVQ pairs+16(FP), CX

intpair:
	VMOVDQU    (SI), X0
	VMOVDQU    16(SI), X1
	VPUNPCKLBW X1, X0, X2
	VPUNPCKHBW X1, X0, X3
	VPMOVSXBW  X2, Y2
	VPMOVSXBW  X3, Y3
	VMOVDQU    Y2, (DI)
	VMOVDQU    Y3, 32(DI)
	ADDQ       $32, SI
	ADDQ       $64, DI
	DECQ       CX
	JNZ        intpair
	VZEROUPPER
	RET

// func roundAVX2(dst *int16, src *float32, n int, scale *float32)
TEXT ·roundAVX2(SB), NOSPLIT, $0-32
	MOVQ dst+0(FP), DI
	MOVQ src+8(FP), SI
	MOVQ n+16(FP), CX
	MOVQ scale+24(FP), DX

	VPCMPEQD Y15, Y15, Y15
	VPSRLD   $1, Y15, Y15
	VXORPS   Y0, Y0, Y0
	VXORPS   Y1, Y1, Y1
	MOVQ     SI, BX
	MOVQ     CX, R8

largest:
	VANDPS (BX), Y15, Y4
	VANDPS 32(BX), Y15, Y5
	VMAXPS Y4, Y0, Y0
	VMAXPS Y5, Y1, Y1
	ADDQ   $64, BX
	DECQ   R8
	JNZ    largest

	VMAXPS       Y1, Y0, Y0
	VEXTRACTF128 $1, Y0, X1
	VMAXPS       X1, X0, X0
	VPERMILPS    $0x4E, X0, X1
	VMAXPS       X1, X0, X0
	VPERMILPS    $0xB1, X0, X1
	VMAXPS       X1, X0, X0
	VMAXSS       least<>(SB), X0, X0
	VMOVSS       most<>(SB), X2
	VDIVSS       X2, X0, X3
	VMOVSS       X3, (DX)
	VDIVSS       X0, X2, X2
	VBROADCASTSS X2, Y2

sixteen:
	VMULPS    (SI), Y2, Y4
	VMULPS    32(SI), Y2, Y5
	VCVTPS2DQ Y4, Y4
	VCVTPS2DQ Y5, Y5
	VPACKSSDW Y5, Y4, Y4
	VPERMQ    $0xD8, Y4, Y4
	VMOVDQU   Y4, (DI)
	ADDQ      $64, SI
	ADDQ      $32, DI
	DECQ      CX
	JNZ       sixteen
	VZEROUPPER
	RET
