//go:build amd64 && !noasm

#include "go_asm.h"
#include "textflag.h"

// A row has one register of sums for each half of the panel's columns.
#define ROWS1(DO, at) DO(0, at, Z0, Z1)
#define ROWS2(DO, at) ROWS1(DO, at); DO(1, at, Z2, Z3)
#define ROWS3(DO, at) ROWS2(DO, at); DO(2, at, Z4, Z5)
#define ROWS4(DO, at) ROWS3(DO, at); DO(3, at, Z6, Z7)
#define ROWS5(DO, at) ROWS4(DO, at); DO(4, at, Z8, Z9)
#define ROWS6(DO, at) ROWS5(DO, at); DO(5, at, Z10, Z11)
#define ROWS7(DO, at) ROWS6(DO, at); DO(6, at, Z12, Z13)
#define ROWS8(DO, at) ROWS7(DO, at); DO(7, at, Z14, Z15)
#define ROWS9(DO, at) ROWS8(DO, at); DO(8, at, Z16, Z17)
#define ROWS10(DO, at) ROWS9(DO, at); DO(9, at, Z18, Z19)
#define ROWS11(DO, at) ROWS10(DO, at); DO(10, at, Z20, Z21)
#define ROWS12(DO, at) ROWS11(DO, at); DO(11, at, Z22, Z23)

// SI points at the current group of the first row, R10 at its next values, DI at the weights, R12 at
// what is prefetched, and BX at the products so far, 128 bytes for each row. Z31 is zero.
#define CLEAR(row, at, left, right) \
	VMOVAPS Z31, (128*row)(BX) \
	VMOVAPS Z31, (128*row+64)(BX)

#define START(row, at, left, right) \
	VPBROADCASTD (row*group__size+at)(SI), left \
	VMOVDQA32    left, right

#define STEP(row, at, left, right) \
	VPBROADCASTD (row*group__size+at)(R10), Z30 \
	VPDPBUSD     Z30, Z28, left                 \
	VPDPBUSD     Z30, Z29, right

#define FOUR(ROWS, n) \
	VMOVDQU32  (128*n)(DI), Z28        \
	VMOVDQU32  (128*n+64)(DI), Z29     \
	PREFETCHT1 (R12)                   \
	ADDQ       R13, R12                \
	ROWS(STEP, (4*n))

#define FINISH(row, at, left, right) \
	VBROADCASTSS (row*group__size+at)(SI), Z30 \
	VCVTDQ2PS    left, left                    \
	VCVTDQ2PS    right, right                  \
	VFMADD213PS  (128*row)(BX), Z30, left      \
	VFMADD213PS  (128*row+64)(BX), Z30, right  \
	VMOVAPS      left, (128*row)(BX)           \
	VMOVAPS      right, (128*row+64)(BX)

// GROUPS runs if the tile has n rows.
#define GROUPS(n, ROWS, groups, eights, other) \
	CMPQ AX, $n               \
	JNE  other                \
	ROWS(CLEAR, 0)            \
groups:                       \
	ROWS(START, group_start)  \
	MOVQ SI, R10              \
	MOVQ R9, R11              \
eights:                       \
	FOUR(ROWS, 0)             \
	FOUR(ROWS, 1)             \
	ADDQ $8, R10              \
	ADDQ $256, DI             \
	SUBQ $8, R11              \
	JNZ  eights               \
	ROWS(FINISH, group_scale) \
	ADDQ R8, SI               \
	DECQ CX                   \
	JNZ  groups               \
	JMP  store                \
other:

// func groupTileVNNI(rows, n, depth int, a *group, stride int, panel *byte, next uintptr, step int, scale, c *float32, ldc int, addend *float32, ldAddend int)
TEXT ·groupTileVNNI(SB), 0, $1600-104
	VPXORD Z31, Z31, Z31
	MOVQ   rows+0(FP), AX
	MOVQ   n+8(FP), CX
	MOVQ   depth+16(FP), R9
	MOVQ   a+24(FP), SI
	MOVQ   stride+32(FP), R8
	MOVQ   panel+40(FP), DI
	MOVQ   next+48(FP), R12
	MOVQ   step+56(FP), R13
	IMULQ  $group__size, R8
	LEAQ   63(SP), BX
	ANDQ   $-64, BX

	GROUPS(12, ROWS12, groups12, eights12, not12)
	GROUPS(11, ROWS11, groups11, eights11, not11)
	GROUPS(10, ROWS10, groups10, eights10, not10)
	GROUPS(9, ROWS9, groups9, eights9, not9)
	GROUPS(8, ROWS8, groups8, eights8, not8)
	GROUPS(7, ROWS7, groups7, eights7, not7)
	GROUPS(6, ROWS6, groups6, eights6, not6)
	GROUPS(5, ROWS5, groups5, eights5, not5)
	GROUPS(4, ROWS4, groups4, eights4, not4)
	GROUPS(3, ROWS3, groups3, eights3, not3)
	GROUPS(2, ROWS2, groups2, eights2, not2)
	GROUPS(1, ROWS1, groups1, eights1, not1)

store:
	MOVQ    scale+64(FP), SI
	VMOVUPS (SI), Z2
	VMOVUPS 64(SI), Z3
	MOVQ    c+72(FP), DI
	MOVQ    ldc+80(FP), R8
	MOVQ    addend+88(FP), SI
	MOVQ    ldAddend+96(FP), R9

row:
	VMOVAPS     (BX), Z0
	VMOVAPS     64(BX), Z1
	VFMADD213PS (SI), Z2, Z0
	VFMADD213PS 64(SI), Z3, Z1
	VMOVUPS     Z0, (DI)
	VMOVUPS     Z1, 64(DI)
	ADDQ        $128, BX
	LEAQ        (DI)(R8*4), DI
	LEAQ        (SI)(R9*4), SI
	DECQ        AX
	JNZ         row
	VZEROUPPER
	RET

// func regroupPanel(dst, src *byte, size int)
// 32 bits of a line of src hold two weights of a left column and two of a right one. Each two lines
// become one with four weights of each left column, and one for the right columns.
TEXT ·regroupPanel(SB), NOSPLIT, $0-24
	MOVQ  dst+0(FP), DI
	MOVQ  src+8(FP), SI
	MOVQ  size+16(FP), CX
	MOVL  $0x55555555, AX
	KMOVD AX, K2          // the lower 16 bits of each 32
	KNOTD K2, K1

lines:
	VMOVDQU32 (SI), Z0
	VMOVDQU32 64(SI), Z1
	VPSRLD    $16, Z0, Z2
	VPSLLD    $16, Z1, Z3
	VMOVDQU16 Z3, K1, Z0
	VMOVDQU16 Z2, K2, Z1
	VMOVDQU32 Z0, (DI)
	VMOVDQU32 Z1, 64(DI)
	SUBQ      $-128, SI
	SUBQ      $-128, DI
	SUBQ      $128, CX
	JNZ       lines
	VZEROUPPER
	RET

// Folds the 16 numbers of a register into each of its places.
#define FOLD(OP, all) \
	VSHUFI32X4 $0x4E, all, all, Z6 \
	OP         Z6, all, all        \
	VSHUFI32X4 $0xB1, all, all, Z6 \
	OP         Z6, all, all        \
	VPSHUFD    $0x4E, all, Z6      \
	OP         Z6, all, all        \
	VPSHUFD    $0xB1, all, Z6      \
	OP         Z6, all, all

// func roundGroupsAVX512(dst *group, stride int, src *float32, n, depth int, unit, least float32)
// Two loops over the groups, since the processor overlaps few turns of a long one.
TEXT ·roundGroupsAVX512(SB), NOSPLIT, $0-48
	MOVQ         dst+0(FP), DI
	MOVQ         stride+8(FP), R8
	MOVQ         src+16(FP), SI
	MOVQ         n+24(FP), CX
	MOVQ         depth+32(FP), R9
	IMULQ        $group__size, R8
	VBROADCASTSS least+44(FP), Z12
	MOVL         $0x7fffffff, AX   // all but the sign
	VPBROADCASTD AX, Z15
	MOVL         $127, AX
	VCVTSI2SSL   AX, X12, X13

scales:
	VMOVAPS Z12, Z0
	VMOVAPS Z12, Z1
	MOVQ    R9, R11

largest:
	VPANDD  (SI), Z15, Z2
	VPANDD  64(SI), Z15, Z3
	VPMAXSD Z2, Z0, Z0          // positive floats are ordered like their bits
	VPMAXSD Z3, Z1, Z1
	ADDQ    $128, SI
	SUBQ    $32, R11
	JNZ     largest
	VPMAXSD Z1, Z0, Z0
	FOLD(VPMAXSD, Z0)
	VDIVSS  X0, X13, X1
	VDIVSS  X13, X0, X0
	VMULSS  unit+40(FP), X0, X0
	VMOVSS  X0, group_scale(DI)
	VMOVSS  X1, group_start(DI) // the factor of its values, until the next loop
	ADDQ    R8, DI
	DECQ    CX
	JNZ     scales

	MOVQ dst+0(FP), DI
	MOVQ src+16(FP), SI
	MOVQ n+24(FP), CX

groups:
	VBROADCASTSS group_start(DI), Z4
	VPXORD       Z0, Z0, Z0
	XORQ         R11, R11

values:
	VMULPS    (SI), Z4, Z2
	VMULPS    64(SI), Z4, Z3
	VCVTPS2DQ Z2, Z2
	VCVTPS2DQ Z3, Z3
	VPADDD    Z2, Z0, Z0
	VPADDD    Z3, Z0, Z0
	VPMOVDB   Z2, (DI)(R11*1)
	VPMOVDB   Z3, 16(DI)(R11*1)
	ADDQ      $128, SI
	ADDQ      $32, R11
	CMPQ      R11, R9
	JNE       values
	FOLD(VPADDD, Z0)
	VMOVD     X0, AX
	IMULL     $-const_weightOffset, AX
	MOVL      AX, group_start(DI)
	ADDQ      R8, DI
	DECQ      CX
	JNZ       groups
	VZEROUPPER
	RET
