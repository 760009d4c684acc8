// The loops of a tile of blocks. Who includes this says how a row's sums START, how WEIGHTS are
// loaded, how a row takes a STEP, and how its sums FINISH; and names their registers in ROWS1 to
// ROWS6. SI points at rows 0..2 of a (stride R8), R10 at rows 3..5, DI at the weights, BX at a
// row of c (stride R9), R12 at what is fetched ahead.

// Four numbers of each row.
#define FOUR(ROWS, n) \
	WEIGHTS((128*n))    \
	ROWS(STEP, (8*n))   \
	PREFETCHT1 (R12)    \
	ADDQ       R13, R12 \
	WEIGHTS((128*n+64)) \
	ROWS(STEP, (8*n+4))

#define BLOCKS(ROWS, again) \
again:                        \
	ROWS(START, block_start)  \
	FOUR(ROWS, 0)             \
	FOUR(ROWS, 1)             \
	FOUR(ROWS, 2)             \
	FOUR(ROWS, 3)             \
	FOUR(ROWS, 4)             \
	FOUR(ROWS, 5)             \
	FOUR(ROWS, 6)             \
	FOUR(ROWS, 7)             \
	MOVQ DX, BX               \
	ROWS(FINISH, block_scale) \
	ADDQ $block__size, SI     \
	ADDQ $block__size, R10    \
	ADDQ $const_blockBytes, DI \
	DECQ CX                   \
	JNZ  again                \
	VZEROUPPER                \
	RET

#define TILE \
	MOVQ  rows+0(FP), AX   \
	MOVQ  depth+8(FP), CX  \
	MOVQ  a+16(FP), SI     \
	MOVQ  lda+24(FP), R8   \
	MOVQ  panel+32(FP), DI \
	MOVQ  c+40(FP), DX     \
	MOVQ  ldc+48(FP), R9   \
	MOVQ  from+56(FP), R12 \
	MOVQ  step+64(FP), R13 \
	IMULQ $block__size, R8 \
	SHLQ  $2, R9           \
	ADDQ  DI, R12          \
	LEAQ  (SI)(R8*2), R10  \
	ADDQ  R8, R10          \
	CMPQ  AX, $5           \
	JGT   six              \
	JEQ   five             \
	CMPQ  AX, $3           \
	JGT   four             \
	JEQ   three            \
	CMPQ  AX, $1           \
	JGT   two              \
	BLOCKS(ROWS1, one)     \
	BLOCKS(ROWS2, two)     \
	BLOCKS(ROWS3, three)   \
	BLOCKS(ROWS4, four)    \
	BLOCKS(ROWS5, five)    \
	BLOCKS(ROWS6, six)
