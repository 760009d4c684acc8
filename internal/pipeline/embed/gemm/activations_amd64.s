//go:build amd64 && !noasm

#include "textflag.h"

// All take n times 8 numbers, and the constants of activations.go in AX.

// func geluAVX2(values *float32, n int, numbers *[8]float32)
TEXT ·geluAVX2(SB), NOSPLIT, $0-24
	MOVQ    values+0(FP), DI
	MOVQ    n+8(FP), CX
	MOVQ    numbers+16(FP), AX
	VMOVUPS (AX), Y15
	VMOVUPS 32(AX), Y14
	VMOVUPS 64(AX), Y13
	VMOVUPS 96(AX), Y12
	VMOVUPS 128(AX), Y11
	VMOVUPS 160(AX), Y10
	VMOVUPS 192(AX), Y9
	VMOVUPS 224(AX), Y8
	VMOVUPS 384(AX), Y7
	VMOVUPS 416(AX), Y6
	VMOVUPS 448(AX), Y5
	VMOVUPS 480(AX), Y4

gelu:
	VMOVUPS     (DI), Y0
	VMAXPS      Y5, Y0, Y1
	VMINPS      Y4, Y1, Y1
	VMULPS      Y1, Y1, Y2
	VFMADD213PS Y7, Y6, Y2       // u
	VMOVAPS     Y15, Y3
	VFMADD213PS Y14, Y2, Y3
	VFMADD213PS Y13, Y2, Y3
	VFMADD213PS Y12, Y2, Y3
	VFMADD213PS Y11, Y2, Y3
	VFMADD213PS Y10, Y2, Y3
	VFMADD213PS Y9, Y2, Y3
	VFMADD213PS Y8, Y2, Y3
	VFMADD213PS 256(AX), Y2, Y3
	VFMADD213PS 288(AX), Y2, Y3
	VFMADD213PS 320(AX), Y2, Y3
	VFMADD213PS 352(AX), Y1, Y3
	VMULPS      Y0, Y3, Y3
	VMOVUPS     Y3, (DI)
	ADDQ        $32, DI
	DECQ        CX
	JNZ         gelu
	VZEROUPPER
	RET

#define EXPNUMBERS \
	VMOVUPS (AX), Y15 \
	VMOVUPS 32(AX), Y14 \
	VMOVUPS 64(AX), Y13 \
	VMOVUPS 96(AX), Y12 \
	VMOVUPS 128(AX), Y11 \
	VMOVUPS 160(AX), Y10 \
	VMOVUPS 192(AX), Y9 \
	VMOVUPS 256(AX), Y8 \
	VMOVUPS 288(AX), Y7 \
	VMOVUPS 320(AX), Y6 \
	VMOVUPS 352(AX), Y5

// Y3 = e^Y1, as a polynomial times a power of two. Y9 holds 1.
#define EXP \
	VMAXPS       Y8, Y1, Y1 \
	VMULPS       Y7, Y1, Y2 \
	VROUNDPS     $0, Y2, Y2 \
	VFNMADD231PS Y6, Y2, Y1 \
	VFNMADD231PS Y5, Y2, Y1 \
	VCVTPS2DQ    Y2, Y2 \
	VPSLLD       $23, Y2, Y2 \
	VMOVAPS      Y15, Y3 \
	VFMADD213PS  Y14, Y1, Y3 \
	VFMADD213PS  Y13, Y1, Y3 \
	VFMADD213PS  Y12, Y1, Y3 \
	VFMADD213PS  Y11, Y1, Y3 \
	VFMADD213PS  Y10, Y1, Y3 \
	VFMADD213PS  Y9, Y1, Y3 \
	VFMADD213PS  Y9, Y1, Y3 \
	VPADDD       Y2, Y3, Y3

// func softmaxAVX2(row *float32, n int, numbers *[8]float32)
TEXT ·softmaxAVX2(SB), NOSPLIT, $0-24
	MOVQ    row+0(FP), DI
	MOVQ    n+8(FP), CX
	MOVQ    numbers+16(FP), AX
	MOVQ    DI, SI
	MOVQ    CX, BX
	VMOVUPS (DI), Y0

largest:
	VMAXPS (SI), Y0, Y0
	ADDQ   $32, SI
	DECQ   BX
	JNZ    largest

	VPERM2F128 $1, Y0, Y0, Y1
	VMAXPS     Y1, Y0, Y0
	VPERMILPS  $0x4E, Y0, Y1
	VMAXPS     Y1, Y0, Y0
	VPERMILPS  $0xB1, Y0, Y1
	VMAXPS     Y1, Y0, Y0

	EXPNUMBERS
	VXORPS  Y4, Y4, Y4           // the total
	MOVQ    DI, SI
	MOVQ    CX, BX

powers:
	VMOVUPS      (SI), Y1
	VSUBPS       Y0, Y1, Y1
	EXP
	VMOVUPS      Y3, (SI)
	VADDPS       Y3, Y4, Y4
	ADDQ         $32, SI
	DECQ         BX
	JNZ          powers

	VPERM2F128 $1, Y4, Y4, Y1
	VADDPS     Y1, Y4, Y4
	VPERMILPS  $0x4E, Y4, Y1
	VADDPS     Y1, Y4, Y4
	VPERMILPS  $0xB1, Y4, Y1
	VADDPS     Y1, Y4, Y4
	VDIVPS     Y4, Y9, Y4

share:
	VMULPS  (DI), Y4, Y1
	VMOVUPS Y1, (DI)
	ADDQ    $32, DI
	DECQ    CX
	JNZ     share
	VZEROUPPER
	RET

// func siluAVX2(values *float32, n int, numbers *[8]float32)
TEXT ·siluAVX2(SB), NOSPLIT, $0-24
	MOVQ   values+0(FP), DI
	MOVQ   n+8(FP), CX
	MOVQ   numbers+16(FP), AX
	EXPNUMBERS
	VXORPS Y4, Y4, Y4

silu:
	VMOVUPS (DI), Y0
	VMAXPS  Y8, Y0, Y1 // so that e^−x stays finite
	VSUBPS  Y1, Y4, Y1
	EXP
	VADDPS  Y9, Y3, Y3
	VDIVPS  Y3, Y0, Y0
	VMOVUPS Y0, (DI)
	ADDQ    $32, DI
	DECQ    CX
	JNZ     silu
	VZEROUPPER
	RET
