//go:build amd64 && !noasm

#include "go_asm.h"
#include "textflag.h"
#include "blocks_amd64.h"

// As in blocks_amd64.s, with one register for the sums of a row.
#define ROWS1(DO, at) DO(at(SI), Z0)
#define ROWS2(DO, at) ROWS1(DO, at); DO(at(SI)(R8*1), Z1)
#define ROWS3(DO, at) ROWS2(DO, at); DO(at(SI)(R8*2), Z2)
#define ROWS4(DO, at) ROWS3(DO, at); DO(at(R10), Z3)
#define ROWS5(DO, at) ROWS4(DO, at); DO(at(R10)(R8*1), Z4)
#define ROWS6(DO, at) ROWS5(DO, at); DO(at(R10)(R8*2), Z5)

#define START(start, sums) VPBROADCASTD start, sums

#define WEIGHTS(at) VMOVDQU32 at(DI), Z12

#define STEP(pair, sums) \
	VPBROADCASTD pair, Z14     \
	VPMADDUBSW   Z14, Z12, Z14 \
	VPADDW       Z14, sums, sums

#define FINISH(scale, sums) \
	VBROADCASTSS scale, Z12        \
	VPSLLD       $16, sums, Z13    \
	VCVTDQ2PS    sums, sums        \
	VCVTDQ2PS    Z13, Z13          \
	VFMADD213PS  64(BX), Z12, sums \
	VFMADD213PS  (BX), Z12, Z13    \
	VMOVUPS      sums, 64(BX)      \
	VMOVUPS      Z13, (BX)         \
	ADDQ         R9, BX

// func blockTileAVX512(rows, depth int, a *block, lda int, panel *byte, c *float32, ldc, from, step int)
TEXT ·blockTileAVX512(SB), NOSPLIT, $0-72
	TILE
