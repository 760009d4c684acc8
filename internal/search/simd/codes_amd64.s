//go:build !noasm

#include "textflag.h"

// func butterflyAsm(dst, src, factors *float32, half int)
TEXT ·butterflyAsm(SB), NOSPLIT, $0-32
	MOVQ dst+0(FP), DI
	MOVQ src+8(FP), SI
	MOVQ factors+16(FP), DX
	MOVQ half+24(FP), BX
	MOVQ BX, CX

eight:
	VMOVUPS    (SI), Y0
	VMOVUPS    (SI)(BX*4), Y1
	VMULPS     (DX), Y0, Y0
	VMULPS     (DX)(BX*4), Y1, Y1
	VADDPS     Y1, Y0, Y2
	VSUBPS     Y1, Y0, Y3
	VUNPCKLPS  Y3, Y2, Y0
	VUNPCKHPS  Y3, Y2, Y1
	VPERM2F128 $0x20, Y1, Y0, Y2
	VPERM2F128 $0x31, Y1, Y0, Y3
	VMOVUPS    Y2, (DI)
	VMOVUPS    Y3, 32(DI)
	ADDQ       $32, SI
	ADDQ       $32, DX
	ADDQ       $64, DI
	SUBQ       $8, CX
	JNZ        eight

	VZEROUPPER
	RET

// LOOKUP leaves in sum what one byte of each row selects in its two tables.
#define LOOKUP(at, sum) \
	VMOVDQU        at(SI), Y2      \
	VBROADCASTI128 at(DI), Y4      \
	VBROADCASTI128 (at+16)(DI), Y5 \
	VPSRLW         $4, Y2, Y3      \
	VPAND          Y12, Y2, Y2     \
	VPAND          Y12, Y3, Y3     \
	VPSHUFB        Y2, Y4, Y2      \
	VPSHUFB        Y3, Y5, Y3      \
	VPADDB         Y2, Y3, sum

// FINISH makes estimates of the sums of eight rows from row on, and adds their bits to AX.
#define FINISH(sums, row) \
	VPMOVZXWD sums, Y4                \
	VCVTDQ2PS Y4, Y4                  \
	VMULPS    Y8, Y4, Y4              \
	VSUBPS    Y9, Y4, Y4              \
	VMULPS    (128+4*row)(SI), Y4, Y4 \
	VADDPS    (4*row)(SI), Y4, Y4     \
	VMOVUPS   Y4, (4*row)(DX)         \
	VCMPPS    $0x1e, Y10, Y4, Y4      \
	VMOVMSKPS Y4, CX                  \
	SHLL      $row, CX                \
	ORL       CX, AX

// func estimateAsm(block, tables *byte, groups int, t *Terms, out *[BlockRows]float32) uint32
TEXT ·estimateAsm(SB), NOSPLIT, $0-44
	MOVQ         block+0(FP), SI
	MOVQ         tables+8(FP), DI
	MOVQ         groups+16(FP), CX
	MOVQ         t+24(FP), BX
	MOVQ         out+32(FP), DX
	MOVL         $15, AX
	VMOVD        AX, X12
	VPBROADCASTB X12, Y12
	VPXOR        Y13, Y13, Y13
	VPXOR        Y0, Y0, Y0 // sums of the rows 0–7 and 16–23
	VPXOR        Y1, Y1, Y1 // 8–15 and 24–31

group:
	PREFETCHT0 2048(SI)
	PREFETCHT0 2112(SI)
	LOOKUP(0, Y6)
	LOOKUP(32, Y7)
	LOOKUP(64, Y8)
	LOOKUP(96, Y9)
	VPADDB     Y7, Y6, Y6
	VPADDB     Y9, Y8, Y8
	VPADDB     Y8, Y6, Y6
	VPUNPCKLBW Y13, Y6, Y7
	VPUNPCKHBW Y13, Y6, Y8
	VPADDW     Y7, Y0, Y0
	VPADDW     Y8, Y1, Y1
	ADDQ       $128, SI
	ADDQ       $128, DI
	DECQ       CX
	JNZ        group

	PREFETCHT0   2048(SI)
	PREFETCHT0   2112(SI)
	PREFETCHT0   2176(SI)
	PREFETCHT0   2240(SI)
	VBROADCASTSS (BX), Y8
	VBROADCASTSS 4(BX), Y9
	VBROADCASTSS 8(BX), Y10
	VEXTRACTI128 $1, Y0, X2
	VEXTRACTI128 $1, Y1, X3
	XORL         AX, AX
	FINISH(X0, 0)
	FINISH(X1, 8)
	FINISH(X2, 16)
	FINISH(X3, 24)
	MOVL         AX, ret+40(FP)
	VZEROUPPER
	RET
