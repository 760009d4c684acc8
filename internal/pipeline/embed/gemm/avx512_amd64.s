//go:build amd64 && !noasm

#include "textflag.h"

// One step of depth for twelve rows: the memory operand of each multiplication is
// one element of a, spread over the register. SI, R10, R11 and R12 point at rows 0, 3,
// 6 and 9.
#define WIDE(aoff, boff) \
	VMOVUPS           boff(DI), Z12            \
	VFMADD231PS.BCST  aoff(SI), Z12, Z0        \
	VFMADD231PS.BCST  aoff(SI)(R8*1), Z12, Z1  \
	VFMADD231PS.BCST  aoff(SI)(R8*2), Z12, Z2  \
	VFMADD231PS.BCST  aoff(R10), Z12, Z3       \
	VFMADD231PS.BCST  aoff(R10)(R8*1), Z12, Z4 \
	VFMADD231PS.BCST  aoff(R10)(R8*2), Z12, Z5 \
	VFMADD231PS.BCST  aoff(R11), Z12, Z6       \
	VFMADD231PS.BCST  aoff(R11)(R8*1), Z12, Z7 \
	VFMADD231PS.BCST  aoff(R11)(R8*2), Z12, Z8 \
	VFMADD231PS.BCST  aoff(R12), Z12, Z9       \
	VFMADD231PS.BCST  aoff(R12)(R8*1), Z12, Z10 \
	VFMADD231PS.BCST  aoff(R12)(R8*2), Z12, Z11

#define ZEROSUMS \
	VPXORD Z0, Z0, Z0  \
	VPXORD Z1, Z1, Z1  \
	VPXORD Z2, Z2, Z2  \
	VPXORD Z3, Z3, Z3  \
	VPXORD Z4, Z4, Z4  \
	VPXORD Z5, Z5, Z5  \
	VPXORD Z6, Z6, Z6  \
	VPXORD Z7, Z7, Z7  \
	VPXORD Z8, Z8, Z8  \
	VPXORD Z9, Z9, Z9  \
	VPXORD Z10, Z10, Z10 \
	VPXORD Z11, Z11, Z11

#define ADDWIDE(sums) \
	VADDPS  (DX), sums, sums \
	VMOVUPS sums, (DX)       \
	ADDQ    R9, DX

// func tileAVX512(depth int, a *float32, lda int, b *float32, c *float32, ldc int)
TEXT ·tileAVX512(SB), NOSPLIT, $0-48
	MOVQ depth+0(FP), CX
	MOVQ a+8(FP), SI
	MOVQ lda+16(FP), R8
	MOVQ b+24(FP), DI
	MOVQ c+32(FP), DX
	MOVQ ldc+40(FP), R9
	SHLQ $2, R8
	SHLQ $2, R9
	LEAQ (R8)(R8*2), BX
	LEAQ (SI)(BX*1), R10
	LEAQ (R10)(BX*1), R11
	LEAQ (R11)(BX*1), R12

	ZEROSUMS

	MOVQ CX, BX
	SHRQ $1, BX
	JZ   lastwide

two:
	WIDE(0, 0)
	WIDE(4, 64)
	ADDQ $8, SI
	ADDQ $8, R10
	ADDQ $8, R11
	ADDQ $8, R12
	ADDQ $128, DI
	DECQ BX
	JNZ  two

lastwide:
	ANDQ $1, CX
	JZ   donewide
	WIDE(0, 0)

donewide:
	ADDWIDE(Z0)
	ADDWIDE(Z1)
	ADDWIDE(Z2)
	ADDWIDE(Z3)
	ADDWIDE(Z4)
	ADDWIDE(Z5)
	ADDWIDE(Z6)
	ADDWIDE(Z7)
	ADDWIDE(Z8)
	ADDWIDE(Z9)
	ADDWIDE(Z10)
	ADDWIDE(Z11)
	VZEROUPPER
	RET

// One step of depth for six rows.
#define NARROW(aoff, boff, s0, s1, s2, s3, s4, s5) \
	VMOVUPS          boff(DI), Z12           \
	VFMADD231PS.BCST aoff(SI), Z12, s0       \
	VFMADD231PS.BCST aoff(SI)(R8*1), Z12, s1 \
	VFMADD231PS.BCST aoff(SI)(R8*2), Z12, s2 \
	VFMADD231PS.BCST aoff(R10), Z12, s3      \
	VFMADD231PS.BCST aoff(R10)(R8*1), Z12, s4 \
	VFMADD231PS.BCST aoff(R10)(R8*2), Z12, s5

// func narrowAVX512(depth int, a *float32, lda int, b *float32, c *float32, ldc int)
// Even and odd steps have sums of their own, since six would not hide the latency.
TEXT ·narrowAVX512(SB), NOSPLIT, $0-48
	MOVQ depth+0(FP), CX
	MOVQ a+8(FP), SI
	MOVQ lda+16(FP), R8
	MOVQ b+24(FP), DI
	MOVQ c+32(FP), DX
	MOVQ ldc+40(FP), R9
	SHLQ $2, R8
	SHLQ $2, R9
	LEAQ (R8)(R8*2), R10
	ADDQ SI, R10

	ZEROSUMS

	MOVQ CX, BX
	SHRQ $1, BX
	JZ   lastnarrow

twonarrow:
	NARROW(0, 0, Z0, Z1, Z2, Z3, Z4, Z5)
	NARROW(4, 64, Z6, Z7, Z8, Z9, Z10, Z11)
	ADDQ $8, SI
	ADDQ $8, R10
	ADDQ $128, DI
	DECQ BX
	JNZ  twonarrow

lastnarrow:
	ANDQ $1, CX
	JZ   donenarrow
	NARROW(0, 0, Z0, Z1, Z2, Z3, Z4, Z5)

donenarrow:
	VADDPS Z6, Z0, Z0
	VADDPS Z7, Z1, Z1
	VADDPS Z8, Z2, Z2
	VADDPS Z9, Z3, Z3
	VADDPS Z10, Z4, Z4
	VADDPS Z11, Z5, Z5
	ADDWIDE(Z0)
	ADDWIDE(Z1)
	ADDWIDE(Z2)
	ADDWIDE(Z3)
	ADDWIDE(Z4)
	ADDWIDE(Z5)
	VZEROUPPER
	RET

// func unpackAVX512(dst *float32, src *byte, n int, scale float32)
TEXT ·unpackAVX512(SB), NOSPLIT, $0-28
	MOVQ         dst+0(FP), DI
	MOVQ         src+8(FP), SI
	MOVQ         n+16(FP), CX
	VBROADCASTSS scale+24(FP), Z2

unpack:
	VPMOVSXBD (SI), Z0
	VCVTDQ2PS Z0, Z0
	VMULPS    Z2, Z0, Z0
	VMOVUPS   Z0, (DI)
	ADDQ      $16, SI
	ADDQ      $64, DI
	DECQ      CX
	JNZ       unpack
	VZEROUPPER
	RET

// One row of depth times one element of a.
#define ROWWIDE(aoff, boff, sums) \
	VPMOVSXBD        boff(DI), Z8    \
	VCVTDQ2PS        Z8, Z8          \
	VFMADD231PS.BCST aoff(SI), Z8, sums

// func rowAVX512(fours int, a *float32, b *byte, scale float32, c *float32)
TEXT ·rowAVX512(SB), NOSPLIT, $0-40
	MOVQ         fours+0(FP), CX
	MOVQ         a+8(FP), SI
	MOVQ         b+16(FP), DI
	VBROADCASTSS scale+24(FP), Z9
	MOVQ         c+32(FP), DX
	VPXORD       Z0, Z0, Z0
	VPXORD       Z1, Z1, Z1
	VPXORD       Z2, Z2, Z2
	VPXORD       Z3, Z3, Z3

four:
	ROWWIDE(0, 0, Z0)
	ROWWIDE(4, 16, Z1)
	ROWWIDE(8, 32, Z2)
	ROWWIDE(12, 48, Z3)
	ADDQ $16, SI
	ADDQ $64, DI
	DECQ CX
	JNZ  four

	VADDPS      Z1, Z0, Z0
	VADDPS      Z3, Z2, Z2
	VADDPS      Z2, Z0, Z0
	VMOVUPS     (DX), Z1
	VFMADD231PS Z0, Z9, Z1
	VMOVUPS     Z1, (DX)
	VZEROUPPER
	RET
