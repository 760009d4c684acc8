//go:build arm64 && !noasm

#include "go_asm.h"
#include "textflag.h"

// Instructions that Go's assembler lacks, by the numbers of their registers; the result is last.
#define MUL4S(m, n, d) WORD $(0x6E20DC00 | m<<16 | n<<5 | d) // fmul
#define MAX4S(m, n, d) WORD $(0x4E20F400 | m<<16 | n<<5 | d) // fmax
#define MIN4S(m, n, d) WORD $(0x4EA0F400 | m<<16 | n<<5 | d) // fmin
#define FLOAT4S(d) WORD $(0x4E21D800 | d<<5 | d)             // scvtf
#define WIDEN8H(half, n, d) WORD $(0x0F08A400 | half<<30 | n<<5 | d) // sxtl, sxtl2
#define WIDEN4S(half, n, d) WORD $(0x0F10A400 | half<<30 | n<<5 | d)
#define DOT4S(m, i, n, d) WORD $(0x4F80E000 | (i&1)<<21 | m<<16 | (i>>1)<<11 | n<<5 | d) // sdot by element i of m

// Adds V24..V27 times the next number of a row to its sums.
#define STEP(row, s0, s1, s2, s3) \
	VLD1R.P 4(row), [V28.S4]      \
	VFMLA   V28.S4, V24.S4, s0.S4 \
	VFMLA   V28.S4, V25.S4, s1.S4 \
	VFMLA   V28.S4, V26.S4, s2.S4 \
	VFMLA   V28.S4, V27.S4, s3.S4

#define LOAD(row, s0, s1, s2, s3) \
	VLD1 (R5), [s0.S4, s1.S4, s2.S4, s3.S4] \
	MOVD R1, row                            \
	ADD  R2<<2, R1                          \
	ADD  R6<<2, R5

#define STORE(row, s0, s1, s2, s3) \
	VST1 [s0.S4, s1.S4, s2.S4, s3.S4], (R4) \
	ADD  R6<<2, R4

#define ROWS(DO) \
	DO(R7, V0, V1, V2, V3)      \
	DO(R8, V4, V5, V6, V7)      \
	DO(R9, V8, V9, V10, V11)    \
	DO(R10, V12, V13, V14, V15) \
	DO(R11, V16, V17, V18, V19) \
	DO(R12, V20, V21, V22, V23)

// func tileNEON(depth int, a *float32, lda int, b *float32, c *float32, ldc int)
TEXT ·tileNEON(SB), NOSPLIT, $0-48
	MOVD depth+0(FP), R0
	MOVD a+8(FP), R1
	MOVD lda+16(FP), R2
	MOVD b+24(FP), R3
	MOVD c+32(FP), R4
	MOVD ldc+40(FP), R6
	MOVD R4, R5
	ROWS(LOAD)

deeper:
	VLD1.P 64(R3), [V24.S4, V25.S4, V26.S4, V27.S4]
	ROWS(STEP)
	SUBS   $1, R0
	BNE    deeper
	ROWS(STORE)
	RET

// Makes V24..V27 of the next 16 bytes at R3.
#define UNPACK \
	VLD1.P 16(R3), [V20.B16] \
	WIDEN8H(0, 20, 21)       \
	WIDEN8H(1, 20, 22)       \
	WIDEN4S(0, 21, 24)       \
	WIDEN4S(1, 21, 25)       \
	WIDEN4S(0, 22, 26)       \
	WIDEN4S(1, 22, 27)       \
	FLOAT4S(24)              \
	FLOAT4S(25)              \
	FLOAT4S(26)              \
	FLOAT4S(27)

// func unpackNEON(dst *float32, src *byte, n int, scale float32)
TEXT ·unpackNEON(SB), NOSPLIT, $0-28
	MOVD  dst+0(FP), R1
	MOVD  src+8(FP), R3
	MOVD  n+16(FP), R0
	FMOVS scale+24(FP), F8
	VDUP  V8.S[0], V8.S4

sixteen:
	UNPACK
	MUL4S(8, 24, 24)
	MUL4S(8, 25, 25)
	MUL4S(8, 26, 26)
	MUL4S(8, 27, 27)
	VST1.P [V24.S4, V25.S4, V26.S4, V27.S4], 64(R1)
	SUBS   $1, R0
	BNE    sixteen
	RET

// func rowNEON(fours int, a *float32, b *byte, scale float32, c *float32)
TEXT ·rowNEON(SB), NOSPLIT, $0-40
	MOVD  fours+0(FP), R0
	MOVD  a+8(FP), R1
	MOVD  b+16(FP), R3
	FMOVS scale+24(FP), F8
	MOVD  c+32(FP), R4
	VDUP  V8.S[0], V8.S4
	LSL   $2, R0
	VMOVI $0, V0.B16
	VMOVI $0, V1.B16
	VMOVI $0, V2.B16
	VMOVI $0, V3.B16

deeper:
	UNPACK
	STEP(R1, V0, V1, V2, V3)
	SUBS $1, R0
	BNE  deeper

	VLD1  (R4), [V4.S4, V5.S4, V6.S4, V7.S4]
	VFMLA V8.S4, V0.S4, V4.S4
	VFMLA V8.S4, V1.S4, V5.S4
	VFMLA V8.S4, V2.S4, V6.S4
	VFMLA V8.S4, V3.S4, V7.S4
	VST1  [V4.S4, V5.S4, V6.S4, V7.S4], (R4)
	RET

// to = x·y + z
#define TERM(x, y, z, to) \
	VMOV  z.B16, to.B16 \
	VFMLA x.S4, y.S4, to.S4

#define NUMBERS(a, b, c, d) FMOVQ.P 32(R2), a; FMOVQ.P 32(R2), b; FMOVQ.P 32(R2), c; FMOVQ.P 32(R2), d

// func geluNEON(values *float32, fours int, numbers *[8]float32)
TEXT ·geluNEON(SB), NOSPLIT, $0-24
	MOVD values+0(FP), R1
	MOVD fours+8(FP), R0
	MOVD numbers+16(FP), R2
	NUMBERS(F0, F1, F2, F3)
	NUMBERS(F4, F5, F6, F7)
	NUMBERS(F8, F9, F10, F11)
	NUMBERS(F12, F13, F14, F15)

four:
	VLD1   (R1), [V16.S4]
	MAX4S(14, 16, 17)
	MIN4S(15, 17, 17)
	MUL4S(17, 17, 19)
	TERM(V19, V13, V12, V18) // u
	TERM(V18, V0, V1, V19)
	TERM(V18, V19, V2, V20)
	TERM(V18, V20, V3, V19)
	TERM(V18, V19, V4, V20)
	TERM(V18, V20, V5, V19)
	TERM(V18, V19, V6, V20)
	TERM(V18, V20, V7, V19)
	TERM(V18, V19, V8, V20)
	TERM(V18, V20, V9, V19)
	TERM(V18, V19, V10, V20)
	TERM(V17, V20, V11, V19)
	MUL4S(19, 16, 16)
	VST1.P [V16.S4], 16(R1)
	SUBS   $1, R0
	BNE    four
	RET

// Of two lines of a block: four weights with sign for each of four columns, in both halves of the panel.
#define WEIGHTS(n, left, right) \
	FMOVQ (128*n)(R7), F0           \
	FMOVQ (128*n+64)(R7), F1        \
	VEOR  V15.B16, V0.B16, V0.B16   \
	VEOR  V15.B16, V1.B16, V1.B16   \
	VTRN1 V1.H8, V0.H8, left.H8     \
	VTRN2 V1.H8, V0.H8, right.H8

#define DOTS(numbers, i, left, right) DOT4S(numbers, i, left, 4); DOT4S(numbers, i, right, 5)

// func blockTileNEON(rows, depth int, a *block, lda int, panel *byte, c *float32, ldc, from, step int)
// The weights of eight columns of a block stay in registers while the rows pass.
TEXT ·blockTileNEON(SB), NOSPLIT, $0-72
	MOVD  depth+8(FP), R0
	MOVD  a+16(FP), R1
	MOVD  lda+24(FP), R2
	MOVD  panel+32(FP), R3
	MOVD  c+40(FP), R4
	MOVD  ldc+48(FP), R5
	MOVD  $block__size, R6
	MUL   R6, R2
	VMOVI $const_weightOffset, V15.B16

deeper:
	MOVD $0, R6 // in a line of weights, and in a row of c

columns:
	ADD  R6, R3, R7
	WEIGHTS(0, V16, V17)
	WEIGHTS(1, V18, V19)
	WEIGHTS(2, V20, V21)
	WEIGHTS(3, V22, V23)
	WEIGHTS(4, V24, V25)
	WEIGHTS(5, V26, V27)
	WEIGHTS(6, V28, V29)
	WEIGHTS(7, V30, V31)
	MOVD rows+0(FP), R8
	MOVD R1, R9
	ADD  R6, R4, R10

row:
	VLD1  (R9), [V0.H8, V1.H8, V2.H8, V3.H8]
	VUZP1 V1.H8, V0.H8, V0.H8 // each pair once
	VUZP1 V3.H8, V2.H8, V1.H8
	VMOVI $0, V4.B16
	VMOVI $0, V5.B16
	DOTS(0, 0, 16, 17)
	DOTS(0, 1, 18, 19)
	DOTS(0, 2, 20, 21)
	DOTS(0, 3, 22, 23)
	DOTS(1, 0, 24, 25)
	DOTS(1, 1, 26, 27)
	DOTS(1, 2, 28, 29)
	DOTS(1, 3, 30, 31)
	VSHL  $16, V4.S4, V4.S4
	VSHL  $16, V5.S4, V5.S4
	FLOAT4S(4)
	FLOAT4S(5)
	ADD   $block_scale, R9, R11
	VLD1R (R11), [V8.S4]
	FMOVQ (R10), F6
	FMOVQ 64(R10), F7
	VFMLA V8.S4, V4.S4, V6.S4
	VFMLA V8.S4, V5.S4, V7.S4
	FMOVQ F6, (R10)
	FMOVQ F7, 64(R10)
	ADD   R2, R9
	ADD   R5<<2, R10
	SUBS  $1, R8
	BNE   row

	ADD $16, R6
	CMP $64, R6
	BNE columns

	ADD  $block__size, R1
	ADD  $const_blockBytes, R3
	SUBS $1, R0
	BNE  deeper
	RET
