//go:build !noasm

#include "textflag.h"

DATA least<>+0(SB)/4, $1e-15
GLOBL least<>(SB), RODATA|NOPTR, $4

// func largest(src *float32, rows, stride, width int) float32
TEXT ·largest(SB), NOSPLIT, $0-36
	MOVQ         src+0(FP), SI
	MOVQ         rows+8(FP), CX
	MOVQ         stride+16(FP), R8
	MOVL         $0x7fffffff, AX   // all but the sign
	VPBROADCASTD AX, Z15
	VBROADCASTSS least<>(SB), Z0

row:
	MOVQ width+24(FP), BX

numbers:
	VPANDD  -64(SI)(BX*4), Z15, Z1
	VPMAXSD Z1, Z0, Z0             // positive floats are ordered like their bits
	SUBQ    $16, BX
	JNZ     numbers
	LEAQ    (SI)(R8*4), SI
	DECQ    CX
	JNZ     row

	VSHUFI32X4 $0x4E, Z0, Z0, Z1
	VPMAXSD    Z1, Z0, Z0
	VSHUFI32X4 $0xB1, Z0, Z0, Z1
	VPMAXSD    Z1, Z0, Z0
	VPSHUFD    $0x4E, Z0, Z1
	VPMAXSD    Z1, Z0, Z0
	VPSHUFD    $0xB1, Z0, Z1
	VPMAXSD    Z1, Z0, Z0
	VMOVSS     X0, ret+32(FP)
	VZEROUPPER
	RET

// PAIR rounds two registers times Z4 into the pairs of Z0. K1 selects the upper 16 bits of each 32.
#define PAIR(first, second) \
	VMULPS    first, Z4, Z0  \
	VMULPS    second, Z4, Z1 \
	VCVTPS2DQ Z0, Z0         \
	VCVTPS2DQ Z1, Z1         \
	VPSLLDQ   $2, Z1, Z1     \
	VMOVDQU16 Z1, K1, Z0

// func roundPairs(dst, src *float32, rows, stride, width, offset int, factor float32)
TEXT ·roundPairs(SB), NOSPLIT, $0-52
	MOVQ         dst+0(FP), DI
	MOVQ         src+8(FP), SI
	MOVQ         rows+16(FP), CX
	MOVQ         stride+24(FP), R8
	MOVQ         offset+40(FP), R9
	VBROADCASTSS factor+48(FP), Z4
	MOVL         $0xAAAAAAAA, AX
	KMOVD        AX, K1

row:
	MOVQ width+32(FP), BX
	MOVQ SI, DX

numbers:
	PAIR((DX), (DX)(R9*4))
	VMOVUPS Z0, (DI)
	ADDQ    $64, DI
	ADDQ    $64, DX
	SUBQ    $16, BX
	JNZ     numbers
	LEAQ    (SI)(R8*4), SI
	DECQ    CX
	JNZ     row
	VZEROUPPER
	RET

#define ROWS(DO) \
	DO(0, Z0, Z1); DO(4, Z2, Z3); DO(8, Z4, Z5); DO(12, Z6, Z7) \
	DO(16, Z8, Z9); DO(20, Z10, Z11); DO(24, Z12, Z13); DO(28, Z14, Z15)

#define CLEAR(at, left, right) \
	VPXORD left, left, left \
	VPXORD right, right, right

#define STEP(at, left, right) \
	VPBROADCASTD at(SI), Z18    \
	VPDPWSSD     Z18, Z16, left \
	VPDPWSSD     Z18, Z17, right

#define STORE(at, left, right) \
	VCVTDQ2PS left, left         \
	VCVTDQ2PS right, right       \
	VMULPS    Z19, left, left    \
	VMULPS    Z19, right, right  \
	VMOVUPS   left, (DI)         \
	VMOVUPS   right, (DI)(R10*4) \
	ADDQ      R8, DI

// Eight rows of a tile, whose pairs begin at a byte of a's panel.
#define HALF(at, step) \
	LEAQ    at(DX), SI       \
	MOVQ    R12, BX          \
	MOVQ    R13, CX          \
	ROWS(CLEAR)              \
step:                        \
	VMOVUPS (BX), Z16        \
	VMOVUPS (BX)(R11*4), Z17 \
	ROWS(STEP)               \
	ADDQ    $64, SI          \
	ADDQ    R9, BX           \
	DECQ    CX               \
	JNZ     step             \
	ROWS(STORE)

// func multiplyPairs(c *float32, ldc, rightC, tiles int, a, b *float32, ldb, rightB, depth int, unit float32)
TEXT ·multiplyPairs(SB), NOSPLIT, $0-76
	MOVQ         c+0(FP), DI
	MOVQ         ldc+8(FP), R8
	MOVQ         rightC+16(FP), R10
	MOVQ         tiles+24(FP), AX
	MOVQ         a+32(FP), DX
	MOVQ         b+40(FP), R12
	MOVQ         depth+64(FP), R13
	MOVQ         ldb+48(FP), R9
	MOVQ         rightB+56(FP), R11
	VBROADCASTSS unit+72(FP), Z19
	SHLQ         $2, R8
	SHLQ         $2, R9

tile:
	HALF(0, upper)
	HALF(32, lower)
	LEAQ -32(SI), DX
	DECQ AX
	JNZ  tile
	VZEROUPPER
	RET

// POWER replaces a row by 2 to the power of its distance from the largest (Z0), and adds that to total.
#define POWER(at, total) \
	VMOVUPS     at(SI), Z5   \
	VSUBPS      Z0, Z5, Z5   \
	VMAXPS      Z14, Z5, Z5  \
	VREDUCEPS   $9, Z5, Z6   \
	VMOVAPS     Z10, Z7      \
	VFMADD213PS Z11, Z6, Z7  \
	VFMADD213PS Z12, Z6, Z7  \
	VFMADD213PS Z13, Z6, Z7  \
	VSCALEFPS   Z5, Z7, Z7   \
	VMOVUPS     Z7, at(SI)   \
	VADDPS      Z7, total, total

// func softmaxPairs(scores *float32, n int, numbers *[6]float32)
TEXT ·softmaxPairs(SB), NOSPLIT, $0-24
	MOVQ         scores+0(FP), DI
	MOVQ         n+8(FP), DX
	MOVQ         numbers+16(FP), AX
	VBROADCASTSS (AX), Z10
	VBROADCASTSS 4(AX), Z11
	VBROADCASTSS 8(AX), Z12
	VBROADCASTSS 12(AX), Z13
	VBROADCASTSS 16(AX), Z14
	VBROADCASTSS 20(AX), Z4
	SHLQ         $7, DX
	ADDQ         DI, DX             // the end
	MOVQ         DI, SI
	VMOVUPS      (SI), Z0

largest:
	VMOVUPS (SI), Z1
	VMAXPS  64(SI), Z1, Z1
	VMAXPS  Z1, Z0, Z0
	SUBQ    $-128, SI
	CMPQ    SI, DX
	JNE     largest

	MOVQ   DI, SI
	VPXORD Z2, Z2, Z2
	VPXORD Z3, Z3, Z3

powers:
	POWER(0, Z2)
	POWER(64, Z3)
	SUBQ $-128, SI
	CMPQ SI, DX
	JNE  powers

	VADDPS Z3, Z2, Z2
	VDIVPS Z2, Z4, Z4
	MOVL   $0xAAAAAAAA, AX
	KMOVD  AX, K1
	MOVQ   DI, SI

pairs:
	PAIR((SI), 64(SI))
	VMOVUPS Z0, (DI)
	ADDQ    $64, DI
	SUBQ    $-128, SI
	CMPQ    SI, DX
	JNE     pairs
	VZEROUPPER
	RET
