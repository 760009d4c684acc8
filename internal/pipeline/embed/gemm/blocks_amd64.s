//go:build amd64 && !noasm

#include "go_asm.h"
#include "textflag.h"
#include "blocks_amd64.h"

#define ROWS1(DO, at) DO(at(SI), Y0, Y1)
#define ROWS2(DO, at) ROWS1(DO, at); DO(at(SI)(R8*1), Y2, Y3)
#define ROWS3(DO, at) ROWS2(DO, at); DO(at(SI)(R8*2), Y4, Y5)
#define ROWS4(DO, at) ROWS3(DO, at); DO(at(R10), Y6, Y7)
#define ROWS5(DO, at) ROWS4(DO, at); DO(at(R10)(R8*1), Y8, Y9)
#define ROWS6(DO, at) ROWS5(DO, at); DO(at(R10)(R8*2), Y10, Y11)

#define START(start, left, right) \
	VPBROADCASTD start, left \
	VMOVDQA      left, right

#define WEIGHTS(at) \
	VMOVDQU at(DI), Y12 \
	VMOVDQU (at+32)(DI), Y13

#define STEP(pair, left, right) \
	VPBROADCASTD pair, Y14       \
	VPMADDUBSW   Y14, Y12, Y15   \
	VPMADDUBSW   Y14, Y13, Y14   \
	VPADDW       left, Y15, left \
	VPADDW       right, Y14, right

// The upper sums are converted with the lower ones as their fractions, which is less than 1 off.
#define WIDEN(sums, at) \
	VPSLLD      $16, sums, Y13         \
	VCVTDQ2PS   sums, sums             \
	VCVTDQ2PS   Y13, Y13               \
	VFMADD213PS (at+64)(BX), Y12, sums \
	VFMADD213PS at(BX), Y12, Y13       \
	VMOVUPS     sums, (at+64)(BX)      \
	VMOVUPS     Y13, at(BX)

#define FINISH(scale, left, right) \
	VBROADCASTSS scale, Y12 \
	WIDEN(left, 0)          \
	WIDEN(right, 32)        \
	ADDQ         R9, BX

// func blockTileAVX2(rows, depth int, a *block, lda int, panel *byte, c *float32, ldc, from, step int)
TEXT ·blockTileAVX2(SB), NOSPLIT, $0-72
	TILE

// Folds the eight numbers of a register into the first.
#define FOLD(OP, whole, half) \
	VEXTRACTF128 $1, whole, X6   \
	OP           X6, half, half  \
	VPSHUFD      $0x4E, half, X6 \
	OP           X6, half, half  \
	VPSHUFD      $0xB1, half, X6 \
	OP           X6, half, half

// Of eight integers of 16 bits, the lower bytes: each pair twice.
DATA twice<>+0(SB)/8, $0x0604060402000200
DATA twice<>+8(SB)/8, $0x0e0c0e0c0a080a08
GLOBL twice<>(SB), RODATA|NOPTR, $16

// Rounds 16 numbers into pairs, and leaves eight sums of them in a register.
#define PAIRS(from, to, sums) \
	VMULPS    from(SI), Y4, Y2      \
	VMULPS    (from+32)(SI), Y4, Y3 \
	VCVTPS2DQ Y2, Y2                \
	VCVTPS2DQ Y3, Y3                \
	VPADDD    Y2, Y3, sums          \
	VPACKSSDW Y3, Y2, Y2            \
	VPERMQ    $0xD8, Y2, Y2         \
	VPSHUFB   Y14, Y2, Y2           \
	VMOVDQU   Y2, to(DI)

// func roundBlocksAVX2(dst *block, src, grains *float32, n int, unit, perPair, least float32)
// Two short loops, since the processor overlaps few turns of a long one.
TEXT ·roundBlocksAVX2(SB), NOSPLIT, $0-44
	MOVQ           dst+0(FP), DI
	MOVQ           src+8(FP), SI
	MOVQ           grains+16(FP), DX
	MOVQ           n+24(FP), CX
	VMOVSS         unit+32(FP), X10
	VMOVSS         perPair+36(FP), X11
	VMOVSS         least+40(FP), X12
	VBROADCASTI128 twice<>(SB), Y14
	VPCMPEQD       Y15, Y15, Y15
	VPSRLD         $1, Y15, Y15      // all but the sign
	VPSRLD         $30, Y15, Y13
	VCVTDQ2PS      Y13, Y13          // 1

scales:
	VANDPS      (SI), Y15, Y0
	VANDPS      32(SI), Y15, Y1
	VANDPS      64(SI), Y15, Y2
	VANDPS      96(SI), Y15, Y3
	VMULPS      Y0, Y0, Y4
	VMULPS      Y1, Y1, Y5
	VFMADD231PS Y2, Y2, Y4
	VFMADD231PS Y3, Y3, Y5
	VADDPS      Y5, Y4, Y4
	VHADDPS     Y1, Y0, Y0
	VHADDPS     Y3, Y2, Y2
	VMAXPS      Y2, Y0, Y0
	FOLD(VADDPS, Y4, X4)
	FOLD(VMAXPS, Y0, X0)
	VSQRTSS     X4, X4, X4
	VMULSS      (DX), X4, X4
	VMULSS      X11, X0, X0
	VMAXSS      X12, X0, X0
	VMAXSS      X4, X0, X0
	VMOVSS      X0, block_scale(DI)
	ADDQ        $128, SI
	ADDQ        $4, DX
	ADDQ        $block__size, DI
	DECQ        CX
	JNZ         scales

	MOVQ dst+0(FP), DI
	MOVQ src+8(FP), SI
	MOVQ n+24(FP), CX

numbers:
	VBROADCASTSS block_scale(DI), Y5
	VDIVPS       Y5, Y13, Y4
	VMULSS       X10, X5, X5
	VMOVSS       X5, block_scale(DI)
	PAIRS(0, 0, Y0)
	PAIRS(64, 32, Y1)
	VPADDD       Y1, Y0, Y0
	FOLD(VPADDD, Y0, X0)
	VMOVD        X0, AX
	MOVL         AX, block_sum(DI)
	IMULL        $-const_weightOffset, AX
	MOVW         AX, block_start(DI)
	MOVW         AX, (block_start+2)(DI)
	ADDQ         $128, SI
	ADDQ         $block__size, DI
	DECQ         CX
	JNZ          numbers
	VZEROUPPER
	RET
