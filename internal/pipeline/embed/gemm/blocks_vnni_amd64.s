//go:build amd64 && !noasm

#include "go_asm.h"
#include "textflag.h"
#include "blocks_amd64.h"

// AVX-512 VNNI adds four products to a 32-bit sum in one instruction. A row has one register for
// each half of the panel's columns.
#define ROWS1(DO, at) DO(at(SI), Z0, Z1)
#define ROWS2(DO, at) ROWS1(DO, at); DO(at(SI)(R8*1), Z2, Z3)
#define ROWS3(DO, at) ROWS2(DO, at); DO(at(SI)(R8*2), Z4, Z5)
#define ROWS4(DO, at) ROWS3(DO, at); DO(at(R10), Z6, Z7)
#define ROWS5(DO, at) ROWS4(DO, at); DO(at(R10)(R8*1), Z8, Z9)
#define ROWS6(DO, at) ROWS5(DO, at); DO(at(R10)(R8*2), Z10, Z11)

// block.start has only 16 bits, so it is computed again from block.sum. Z15 holds −weightOffset.
#define START(start, left, right) \
	VPBROADCASTD (block_sum-block_start)+start, left \
	VPMULLD      Z15, left, left                     \
	VMOVDQA32    left, right

#define STEP(four, left, right) \
	VPBROADCASTD four, Z14      \
	VPDPBUSD     Z14, Z12, left \
	VPDPBUSD     Z14, Z13, right

// 32 bits of a line hold two weights of a left column and two of a right one. Masked loads regroup
// two lines into four weights of each left column (Z12) and of each right one (Z13). A block has
// each pair of numbers twice, so four consecutive ones begin at the third byte.
#undef FOUR
#define FOUR(ROWS, n) \
	VMOVDQU32  (128*n)(DI), Z12        \
	VMOVDQU32  (128*n+64)(DI), Z13     \
	VMOVDQU16  (128*n+62)(DI), K1, Z12 \
	VMOVDQU16  (128*n+2)(DI), K2, Z13  \
	PREFETCHT1 (R12)                   \
	ADDQ       R13, R12                \
	ROWS(STEP, (8*n+2))

#define WIDEN(sums, at) \
	VPSLLD      $16, sums, sums   \
	VCVTDQ2PS   sums, sums        \
	VFMADD213PS at(BX), Z12, sums \
	VMOVUPS     sums, at(BX)

#define FINISH(scale, left, right) \
	VBROADCASTSS scale, Z12 \
	WIDEN(left, 0)          \
	WIDEN(right, 64)        \
	ADDQ         R9, BX

// func blockTileVNNI(rows, depth int, a *block, lda int, panel *byte, c *float32, ldc, from, step int)
TEXT ·blockTileVNNI(SB), NOSPLIT, $0-72
	MOVL         $0x55555555, AX
	KMOVD        AX, K2          // the lower 16 bits of each 32
	KNOTD        K2, K1
	MOVL         $-const_weightOffset, AX
	VPBROADCASTD AX, Z15
	TILE
