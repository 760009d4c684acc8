// Package codec implements the stored form of states and vectors, which is the same in every store. Values are
// compressed where that saves space, and carry a checksum that is verified on read. A damaged value is
// storeapi.ErrCorrupt.
package codec

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"math"
	"runtime"
	"slices"

	"github.com/klauspost/compress/zstd"

	"granary.dev/granary/internal/domain/storeapi"
)

// packMin is the minimum size in bytes at which Pack tries compression.
const packMin = 512

const (
	maxPackers = 4         // concurrent compressions
	packWindow = 256 << 10 // zstd's window size, which determines an encoder's memory
	// shortValue is the size up to which a value has too few matches to pay for the cache misses in a large match table.
	shortValue = 1 << 10
)

// Codec compresses states and encodes vectors. It is safe for concurrent use.
type Codec struct {
	enc, short *zstd.Encoder
	dec        *zstd.Decoder
	crc        *crc32.Table
}

// New makes a codec. It needs no closing, because zstd starts goroutines only for streams. Closing the decoder
// would make a read that outlives its store panic, or report corruption.
func New() (*Codec, error) {
	enc, err := newEncoder(zstd.SpeedDefault, packWindow)
	short, shortErr := newEncoder(zstd.SpeedFastest, shortValue)
	if err := cmp.Or(err, shortErr); err != nil {
		return nil, fmt.Errorf("codec: zstd: %w", err)
	}
	dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(0))
	if err != nil {
		return nil, fmt.Errorf("codec: zstd: %w", err)
	}
	return &Codec{enc: enc, short: short, dec: dec, crc: crc32.MakeTable(crc32.Castagnoli)}, nil
}

func newEncoder(level zstd.EncoderLevel, window int) (*zstd.Encoder, error) {
	return zstd.NewWriter(
		nil,
		zstd.WithEncoderConcurrency(min(runtime.GOMAXPROCS(0), maxPackers)),
		zstd.WithEncoderLevel(level),
		zstd.WithWindowSize(window),
		zstd.WithAllLitEntropyCompression(true), // short texts have few matches
		zstd.WithEncoderCRC(false),
	) // stored values already have a checksum or an authentication tag
}

// Sum returns the CRC-32C of b.
func (c *Codec) Sum(b []byte) uint32 { return crc32.Checksum(b, c.crc) }

// SealedMark is the first byte of every value that storage/sealed encrypted. Neither UTF-8 text nor anything
// that this package writes starts with it.
const SealedMark = 0xf5

// Sealed reports whether b was encrypted by storage/sealed.
func Sealed(b []byte) bool { return len(b) > 0 && b[0] == SealedMark }

// SumMore extends a running checksum with b.
func (c *Codec) SumMore(sum uint32, b []byte) uint32 { return crc32.Update(sum, c.crc, b) }

// Pack compresses b if that saves at least a tenth. Encrypted data is returned unchanged.
func (c *Codec) Pack(b []byte) (stored []byte, packed bool) {
	if len(b) < packMin || Sealed(b) {
		return b, false
	}
	z := c.Deflate(make([]byte, 0, len(b)/2), b)
	if len(z) > len(b)/10*9 {
		return b, false
	}
	return z, true
}

// Deflate appends the compressed form of b, which is not empty, to dst.
func (c *Codec) Deflate(dst, b []byte) []byte {
	if len(b) <= shortValue {
		return c.short.EncodeAll(b, dst)
	}
	return c.enc.EncodeAll(b, dst)
}

// InflateTo decompresses packed and appends the result to dst. It verifies no checksum, so the data must
// already be authenticated.
func (c *Codec) InflateTo(dst, packed []byte) ([]byte, error) {
	b, err := c.dec.DecodeAll(packed, dst)
	if err != nil {
		return nil, fmt.Errorf("%w: unpack: %w", storeapi.ErrCorrupt, err)
	}
	return b, nil
}

// Unpack reverses Pack and verifies the checksum of the result.
func (c *Codec) Unpack(stored []byte, packed bool, sum uint32) ([]byte, error) {
	b := stored
	if packed {
		var err error
		if b, err = c.dec.DecodeAll(stored, nil); err != nil {
			return nil, fmt.Errorf("%w: unpack: %w", storeapi.ErrCorrupt, err)
		}
	}
	if c.Sum(b) != sum {
		return nil, fmt.Errorf("%w: checksum mismatch", storeapi.ErrCorrupt)
	}
	return b, nil
}

// The layout of stored vectors, little endian:
//
//	u8 format (1) · u8 zero · u16 windows · u32 dims · windows×dims f32 · u32 CRC-32C of the preceding bytes
//
// See also stepsFormat.
const (
	vectorFormat = 1
	vectorHead   = 8
	vectorTail   = 4
)

// Vectors returns the stored form of v: its ciphertext if it is encrypted, and otherwise its encoded data.
func (c *Codec) Vectors(v *storeapi.Vectors) ([]byte, error) {
	if v.Sealed == nil {
		return c.PackVectors(v.Data)
	}
	if !Sealed(v.Sealed) {
		return nil, fmt.Errorf("codec: vectors are marked as encrypted but are not")
	}
	return v.Sealed, nil
}

// ReadVectors decodes stored bytes into v. It does not retain b.
func (c *Codec) ReadVectors(v *storeapi.Vectors, b []byte) (err error) {
	if Sealed(b) {
		v.Sealed = bytes.Clone(b)
		return nil
	}
	v.Data, err = c.UnpackVectors(b)
	return err
}

// VectorPage builds a page of storeapi.ChunkStore.ListVectors from the rows read. It drops empty rows, which
// were corrupt.
func VectorPage(rows []storeapi.Vectors, limit int) (page []storeapi.Vectors, next string) {
	if len(rows) > 0 && len(rows) == limit {
		next = rows[limit-1].Hash
	}
	return slices.DeleteFunc(rows, func(v storeapi.Vectors) bool { return v.Data == nil && v.Sealed == nil }), next
}

// PackVectors encodes windows of equal dimension.
func (c *Codec) PackVectors(data [][]float32) ([]byte, error) {
	dims := 0
	if len(data) > 0 {
		dims = len(data[0])
	}
	if len(data) > math.MaxUint16 {
		return nil, fmt.Errorf("codec: %d windows in one chunk, at most %d", len(data), math.MaxUint16)
	}
	b := newVectors(vectorFormat, len(data), dims, 4*dims)
	for _, w := range data {
		if len(w) != dims {
			return nil, fmt.Errorf("codec: windows of %d and %d dimensions in one chunk", dims, len(w))
		}
		for _, x := range w {
			b = binary.LittleEndian.AppendUint32(b, math.Float32bits(x))
		}
	}
	return binary.LittleEndian.AppendUint32(b, c.Sum(b)), nil
}

// newVectors returns the header, with capacity for windows of size bytes each.
func newVectors(format byte, windows, dims, size int) []byte {
	b := make([]byte, vectorHead, vectorHead+size*windows+vectorTail)
	b[0] = format
	binary.LittleEndian.PutUint16(b[2:], uint16(windows))
	binary.LittleEndian.PutUint32(b[4:], uint32(dims))
	return b
}

func readFloats(w []float32, b []byte) {
	for i := range w {
		w[i] = math.Float32frombits(binary.LittleEndian.Uint32(b[4*i:]))
	}
}

// UnpackVectors decodes and verifies; the windows share one array.
func (c *Codec) UnpackVectors(b []byte) ([][]float32, error) {
	if len(b) < vectorHead+vectorTail || b[0] != vectorFormat && b[0] != stepsFormat {
		return nil, fmt.Errorf("%w: vectors: unknown layout", storeapi.ErrCorrupt)
	}
	body, tail := b[:len(b)-vectorTail], b[len(b)-vectorTail:]
	if c.Sum(body) != binary.LittleEndian.Uint32(tail) {
		return nil, fmt.Errorf("%w: vectors: checksum mismatch", storeapi.ErrCorrupt)
	}
	windows := int(binary.LittleEndian.Uint16(body[2:]))
	dims := int(binary.LittleEndian.Uint32(body[4:]))
	size, read := 4*dims, readFloats
	if b[0] == stepsFormat {
		size, read = StepLen+dims, readSteps
	}
	if len(body)-vectorHead != windows*size {
		return nil, fmt.Errorf("%w: vectors: length differs from %d × %d", storeapi.ErrCorrupt, windows, dims)
	}
	flat := make([]float32, windows*dims)
	out := make([][]float32, windows)
	for i := range out {
		out[i] = flat[i*dims : (i+1)*dims : (i+1)*dims]
		read(out[i], body[vectorHead+i*size:])
	}
	return out, nil
}

// PackHeadings returns the stored form of a chunk's headings. NUL is escaped, so it is valid in a text column.
func PackHeadings(h []string) string {
	if len(h) == 0 {
		return ""
	}
	b, _ := json.Marshal(h) // cannot fail for strings
	return string(b)
}

// UnpackHeadings reverses PackHeadings.
func UnpackHeadings(s string) ([]string, error) {
	if s == "" {
		return nil, nil
	}
	var h []string
	if err := json.Unmarshal([]byte(s), &h); err != nil {
		return nil, fmt.Errorf("%w: headings of a chunk: %w", storeapi.ErrCorrupt, err)
	}
	return h, nil
}
