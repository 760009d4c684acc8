//go:build amd64 && !noasm

#include "textflag.h"

// func addBM25Asm(scores *float32, maxima *uint32, frequencies *uint8, lengths *uint16, blocks int, t *BM25)
//
// Y3 collects the highest scores of a block. Scores are not negative, so they are ordered like their bits.
TEXT ·addBM25Asm(SB), NOSPLIT, $0-48
	MOVQ scores+0(FP), DI
	MOVQ maxima+8(FP), DX
	MOVQ frequencies+16(FP), SI
	MOVQ lengths+24(FP), R8
	MOVQ blocks+32(FP), BX
	MOVQ t+40(FP), AX
	VBROADCASTSS (AX), Y0
	VBROADCASTSS 4(AX), Y1
	VBROADCASTSS 8(AX), Y2

block:
	VMOVDQU (SI), Y3
	VPOR    32(SI), Y3, Y3
	VPTEST  Y3, Y3
	JZ      next
	VPXOR   Y3, Y3, Y3
	XORQ    CX, CX

eight:
	VPMOVZXBD (SI)(CX*1), Y4
	VPMOVZXWD (R8)(CX*2), Y5
	VCVTDQ2PS Y4, Y4
	VCVTDQ2PS Y5, Y5
	VMULPS    Y2, Y5, Y5
	VADDPS    Y1, Y4, Y6
	VADDPS    Y5, Y6, Y6
	VMULPS    Y0, Y4, Y4
	VDIVPS    Y6, Y4, Y4
	VADDPS    (DI)(CX*4), Y4, Y4
	VMOVUPS   Y4, (DI)(CX*4)
	VPMAXUD   Y4, Y3, Y3
	ADDQ      $8, CX
	CMPQ      CX, $64
	JB        eight

	VEXTRACTI128 $1, Y3, X4
	VPMAXUD      X4, X3, X3
	VPSHUFD      $0x4E, X3, X4
	VPMAXUD      X4, X3, X3
	VPSHUFD      $0xB1, X3, X4
	VPMAXUD      X4, X3, X3
	VMOVD        X3, (DX)

next:
	ADDQ $256, DI
	ADDQ $4, DX
	ADDQ $64, SI
	ADDQ $128, R8
	DECQ BX
	JNZ  block

	VZEROUPPER
	RET
