//go:build !noasm

#include "textflag.h"

// Instructions that Go's assembler lacks. They take numbers of registers: d = n op m.
#define SXTL(n, d)      WORD $(0x0f08a400 | (n<<5) | d)
#define SXTL2(n, d)     WORD $(0x4f08a400 | (n<<5) | d)
#define UCVTF(n, d)     WORD $(0x6e21d800 | (n<<5) | d)
#define SMLAL(m, n, d)  WORD $(0x0e608000 | (m<<16) | (n<<5) | d)
#define SMLAL2(m, n, d) WORD $(0x4e608000 | (m<<16) | (n<<5) | d)
#define FMUL(m, n, d)   WORD $(0x6e20dc00 | (m<<16) | (n<<5) | d)
#define FADD(m, n, d)   WORD $(0x4e20d400 | (m<<16) | (n<<5) | d)
#define FSUB(m, n, d)   WORD $(0x4ea0d400 | (m<<16) | (n<<5) | d)
#define FCMGT(m, n, d)  WORD $(0x6ea0e400 | (m<<16) | (n<<5) | d)

#define CLEAR_SUMS \
	VMOVI $0, V0.B16 \
	VMOVI $0, V1.B16 \
	VMOVI $0, V2.B16 \
	VMOVI $0, V3.B16

// func dotAsm(q *int16, rows *int8, out *int32, stride, n int)
TEXT ·dotAsm(SB), NOSPLIT, $0-40
	MOVD q+0(FP), R0
	MOVD rows+8(FP), R1
	MOVD out+16(FP), R2
	MOVD stride+24(FP), R3
	MOVD n+32(FP), R4

row:
	CLEAR_SUMS
	MOVD R0, R5
	MOVD R3, R6

lanes:
	VLD1.P 32(R1), [V4.B16, V5.B16]
	VLD1.P 64(R5), [V16.H8, V17.H8, V18.H8, V19.H8]
	SXTL(4, 20)
	SXTL2(4, 21)
	SXTL(5, 22)
	SXTL2(5, 23)
	SMLAL(16, 20, 0)
	SMLAL2(16, 20, 1)
	SMLAL(17, 21, 2)
	SMLAL2(17, 21, 3)
	SMLAL(18, 22, 0)
	SMLAL2(18, 22, 1)
	SMLAL(19, 23, 2)
	SMLAL2(19, 23, 3)
	SUBS   $32, R6
	BNE    lanes

	VADD   V1.S4, V0.S4, V0.S4
	VADD   V3.S4, V2.S4, V2.S4
	VADD   V2.S4, V0.S4, V0.S4
	VADDV  V0.S4, V0
	VMOV   V0.S[0], R7
	MOVW.P R7, 4(R2)
	SUBS   $1, R4
	BNE    row
	RET

// func butterflyAsm(dst, src, factors *float32, half int)
TEXT ·butterflyAsm(SB), NOSPLIT, $0-32
	MOVD dst+0(FP), R0
	MOVD src+8(FP), R1
	MOVD factors+16(FP), R2
	MOVD half+24(FP), R3
	ADD  R3<<2, R1, R4
	ADD  R3<<2, R2, R5

four:
	VLD1.P 16(R1), [V0.S4]
	VLD1.P 16(R4), [V1.S4]
	VLD1.P 16(R2), [V2.S4]
	VLD1.P 16(R5), [V3.S4]
	FMUL(2, 0, 0)
	FMUL(3, 1, 1)
	FADD(1, 0, 2)
	FSUB(1, 0, 3)
	VST2.P [V2.S4, V3.S4], 32(R0)
	SUBS   $4, R3
	BNE    four
	RET

// HALF adds to sum what one byte of each of 16 rows selects in the tables V6 and V7.
#define HALF(bits, sum) \
	VUSHR $4, bits.B16, V18.B16        \
	VAND  V31.B16, bits.B16, bits.B16  \
	VTBL  bits.B16, [V6.B16], bits.B16 \
	VTBL  V18.B16, [V7.B16], V18.B16   \
	VADD  V18.B16, bits.B16, bits.B16  \
	VADD  bits.B16, sum.B16, sum.B16

#define LOOKUP \
	VLD1.P 32(R0), [V4.B16, V5.B16] \
	VLD1.P 32(R1), [V6.B16, V7.B16] \
	HALF(V4, V16)                   \
	HALF(V5, V17)

// FOUR makes estimates of the sums in V4. Their bits, which V27 has, are gathered in V28.
#define FOUR \
	VLD1.P 16(R0), [V5.S4]          \
	VLD1.P 16(R5), [V6.S4]          \
	UCVTF(4, 4)                     \
	FMUL(24, 4, 4)                  \
	FSUB(25, 4, 4)                  \
	FMUL(6, 4, 4)                   \
	FADD(5, 4, 4)                   \
	VST1.P [V4.S4], 16(R4)          \
	FCMGT(26, 4, 4)                 \
	VAND   V27.B16, V4.B16, V4.B16  \
	VORR   V4.B16, V28.B16, V28.B16 \
	VSHL   $4, V27.S4, V27.S4

#define FINISH(sums) \
	VUXTL  sums.H4, V4.S4 \
	FOUR                  \
	VUXTL2 sums.H8, V4.S4 \
	FOUR

// func estimateAsm(block, tables *byte, groups int, t *Terms, out *[BlockRows]float32) uint32
TEXT ·estimateAsm(SB), NOSPLIT, $0-44
	MOVD  block+0(FP), R0
	MOVD  tables+8(FP), R1
	MOVD  groups+16(FP), R2
	MOVD  t+24(FP), R3
	MOVD  out+32(FP), R4
	VMOVI $15, V31.B16
	CLEAR_SUMS

group:
	VMOVI   $0, V16.B16
	VMOVI   $0, V17.B16
	LOOKUP
	LOOKUP
	LOOKUP
	LOOKUP
	VUADDW  V16.B8, V0.H8, V0.H8
	VUADDW2 V16.B16, V1.H8, V1.H8
	VUADDW  V17.B8, V2.H8, V2.H8
	VUADDW2 V17.B16, V3.H8, V3.H8
	SUBS    $1, R2
	BNE     group

	ADD   $128, R0, R5
	VLD3R (R3), [V24.S4, V25.S4, V26.S4]
	VMOVQ $0x0000000200000001, $0x0000000800000004, V27
	VMOVI $0, V28.B16
	FINISH(V0)
	FINISH(V1)
	FINISH(V2)
	FINISH(V3)
	VADDV V28.S4, V28
	VMOV  V28.S[0], R0
	MOVW  R0, ret+40(FP)
	RET

// func prefetchAsm(values *int8, n int)
TEXT ·prefetchAsm(SB), NOSPLIT, $0-16
	MOVD values+0(FP), R0
	MOVD n+8(FP), R1

line:
	PRFM (R0), PLDL1KEEP
	ADD  $64, R0
	SUBS $64, R1
	BGT  line
	RET
