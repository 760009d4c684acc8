//go:build amd64 && !noasm

#include "textflag.h"

// All of these take n times 16 numbers.

// func momentsAVX2(row *float32, n int) (sum, squares float32)
TEXT ·momentsAVX2(SB), NOSPLIT, $0-24
	MOVQ   row+0(FP), SI
	MOVQ   n+8(FP), CX
	VXORPS Y0, Y0, Y0
	VXORPS Y1, Y1, Y1
	VXORPS Y2, Y2, Y2
	VXORPS Y3, Y3, Y3

moments:
	VMOVUPS     (SI), Y4
	VMOVUPS     32(SI), Y5
	VADDPS      Y4, Y0, Y0
	VADDPS      Y5, Y1, Y1
	VFMADD231PS Y4, Y4, Y2
	VFMADD231PS Y5, Y5, Y3
	ADDQ        $64, SI
	DECQ        CX
	JNZ         moments

	VADDPS       Y1, Y0, Y0
	VADDPS       Y3, Y2, Y2
	VHADDPS      Y2, Y0, Y0      // in each half: two sums, two sums of squares
	VEXTRACTF128 $1, Y0, X1
	VADDPS       X1, X0, X0
	VHADDPS      X0, X0, X0
	VMOVSS       X0, sum+16(FP)
	VPSRLQ       $32, X0, X0
	VMOVSS       X0, squares+20(FP)
	VZEROUPPER
	RET

// func normaliseAVX2(row *float32, n int, mean, factor float32, scale, bias *float32)
TEXT ·normaliseAVX2(SB), NOSPLIT, $0-40
	MOVQ         row+0(FP), DI
	MOVQ         n+8(FP), CX
	VBROADCASTSS mean+16(FP), Y8
	VBROADCASTSS factor+20(FP), Y9
	MOVQ         scale+24(FP), SI
	MOVQ         bias+32(FP), DX

normalise:
	VMOVUPS     (DI), Y0
	VMOVUPS     32(DI), Y1
	VSUBPS      Y8, Y0, Y0
	VSUBPS      Y8, Y1, Y1
	VMULPS      Y9, Y0, Y0
	VMULPS      Y9, Y1, Y1
	VMOVUPS     (DX), Y2
	VMOVUPS     32(DX), Y3
	VFMADD231PS (SI), Y0, Y2
	VFMADD231PS 32(SI), Y1, Y3
	VMOVUPS     Y2, (DI)
	VMOVUPS     Y3, 32(DI)
	ADDQ        $64, DI
	ADDQ        $64, SI
	ADDQ        $64, DX
	DECQ        CX
	JNZ         normalise
	VZEROUPPER
	RET

// func addNormalAVX2(sum, row *float32, n int, mean, factor float32)
TEXT ·addNormalAVX2(SB), NOSPLIT, $0-32
	MOVQ         sum+0(FP), DI
	MOVQ         row+8(FP), SI
	MOVQ         n+16(FP), CX
	VBROADCASTSS mean+24(FP), Y8
	VBROADCASTSS factor+28(FP), Y9

add:
	VMOVUPS     (SI), Y0
	VMOVUPS     32(SI), Y1
	VSUBPS      Y8, Y0, Y0
	VSUBPS      Y8, Y1, Y1
	VMOVUPS     (DI), Y2
	VMOVUPS     32(DI), Y3
	VFMADD231PS Y9, Y0, Y2
	VFMADD231PS Y9, Y1, Y3
	VMOVUPS     Y2, (DI)
	VMOVUPS     Y3, 32(DI)
	ADDQ        $64, DI
	ADDQ        $64, SI
	DECQ        CX
	JNZ         add
	VZEROUPPER
	RET

// func rectifyAddAVX2(row, other *float32, n int)
TEXT ·rectifyAddAVX2(SB), NOSPLIT, $0-24
	MOVQ   row+0(FP), DI
	MOVQ   other+8(FP), SI
	MOVQ   n+16(FP), CX
	VXORPS Y8, Y8, Y8

rectify:
	VMAXPS  (DI), Y8, Y0
	VMAXPS  32(DI), Y8, Y1
	VADDPS  (SI), Y0, Y0
	VADDPS  32(SI), Y1, Y1
	VMOVUPS Y0, (DI)
	VMOVUPS Y1, 32(DI)
	ADDQ    $64, DI
	ADDQ    $64, SI
	DECQ    CX
	JNZ     rectify
	VZEROUPPER
	RET

// func multiplyAVX2(row, other *float32, n int)
TEXT ·multiplyAVX2(SB), NOSPLIT, $0-24
	MOVQ row+0(FP), DI
	MOVQ other+8(FP), SI
	MOVQ n+16(FP), CX

multiply:
	VMOVUPS (DI), Y0
	VMOVUPS 32(DI), Y1
	VMULPS  (SI), Y0, Y0
	VMULPS  32(SI), Y1, Y1
	VMOVUPS Y0, (DI)
	VMOVUPS Y1, 32(DI)
	ADDQ    $64, DI
	ADDQ    $64, SI
	DECQ    CX
	JNZ     multiply
	VZEROUPPER
	RET

// func rotateAVX2(row *float32, heads int, angles *float32, n int)
TEXT ·rotateAVX2(SB), NOSPLIT, $0-32
	MOVQ row+0(FP), DI
	MOVQ heads+8(FP), DX
	MOVQ n+24(FP), R8
	SHLQ $5, R8            // bytes of half a head

head:
	MOVQ angles+16(FP), SI
	MOVQ n+24(FP), CX

pairs:
	VMOVUPS      (DI), Y0
	VMOVUPS      (DI)(R8*1), Y1
	VMULPS       (SI), Y0, Y2
	VMULPS       (SI), Y1, Y3
	VFNMADD231PS (SI)(R8*1), Y1, Y2
	VFMADD231PS  (SI)(R8*1), Y0, Y3
	VMOVUPS      Y2, (DI)
	VMOVUPS      Y3, (DI)(R8*1)
	ADDQ         $32, DI
	ADDQ         $32, SI
	DECQ         CX
	JNZ          pairs
	ADDQ         R8, DI
	DECQ         DX
	JNZ          head
	VZEROUPPER
	RET

// Four numbers of a row, and of the row four below it.
#define TWOROWS(upper, lower, half, whole) \
	VMOVUPS     upper, half \
	VINSERTF128 $1, lower, whole, whole

// func transposeAVX2(panel, src *float32, stride, fours int)
// Eight rows of src become eight columns of the panel.
TEXT ·transposeAVX2(SB), NOSPLIT, $0-32
	MOVQ panel+0(FP), DI
	MOVQ src+8(FP), SI
	MOVQ stride+16(FP), R8
	MOVQ fours+24(FP), CX
	SHLQ $2, R8
	LEAQ (R8)(R8*2), R9
	LEAQ (SI)(R8*4), DX

transpose:
	TWOROWS((SI), (DX), X0, Y0)
	TWOROWS((SI)(R8*1), (DX)(R8*1), X1, Y1)
	TWOROWS((SI)(R8*2), (DX)(R8*2), X2, Y2)
	TWOROWS((SI)(R9*1), (DX)(R9*1), X3, Y3)
	VUNPCKLPS Y1, Y0, Y4
	VUNPCKHPS Y1, Y0, Y5
	VUNPCKLPS Y3, Y2, Y6
	VUNPCKHPS Y3, Y2, Y7
	VUNPCKLPD Y6, Y4, Y0
	VUNPCKHPD Y6, Y4, Y1
	VUNPCKLPD Y7, Y5, Y2
	VUNPCKHPD Y7, Y5, Y3
	VMOVUPS   Y0, (DI)
	VMOVUPS   Y1, 64(DI)
	VMOVUPS   Y2, 128(DI)
	VMOVUPS   Y3, 192(DI)
	ADDQ      $16, SI
	ADDQ      $16, DX
	ADDQ      $256, DI
	DECQ      CX
	JNZ       transpose
	VZEROUPPER
	RET
