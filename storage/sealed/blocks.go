package sealed

import (
	"encoding/binary"
	"io"
	"slices"

	"granary.dev/granary/storage/internal/codec"
)

// A blob is compressed in blocks of frameSize bytes, and the stream of blocks is then cut into frames. Frames
// thus have a fixed size whatever their content, which in-place re-encryption relies on. It also means that an
// upload holds no compressor while it waits for its client.
//
// A block is a little-endian uint32 length followed by that many bytes. If the length has the blockPacked bit,
// the bytes are compressed with zstd.
const (
	blockHead   = 4
	blockPacked = 1 << 31
)

// pack buffers p, and compresses each block that becomes full.
func (w *blobWriter) pack(p []byte) error {
	for len(p) > 0 {
		take := min(len(p), frameSize-len(w.block))
		w.block, p = append(w.block, p[:take]...), p[take:]
		if len(w.block) < frameSize {
			break
		}
		if err := w.endBlock(); err != nil {
			return err
		}
	}
	return nil
}

func (w *blobWriter) endBlock() error {
	if len(w.block) == 0 {
		return nil
	}
	body, head := w.block, uint32(len(w.block))
	if w.packed = w.s.codec.Deflate(w.packed[:0], w.block); len(w.packed) < len(body) {
		body, head = w.packed, uint32(len(w.packed))|blockPacked
	}
	w.block = w.block[:0]
	if err := w.fill(binary.LittleEndian.AppendUint32(nil, head)); err != nil {
		return err
	}
	return w.fill(body)
}

// packShard returns a value of an index shard as a stream of blocks. It compresses those that shrink by a quarter, as
// terms and metadata do. Vectors shrink too little to pay for the slower load.
func (s *Store) packShard(data []byte) []byte {
	out := make([]byte, 0, len(data)+blockHead*int(frameCount(int64(len(data)))))
	var packed []byte
	for block := range slices.Chunk(data, frameSize) {
		head := uint32(len(block))
		if packed = s.codec.Deflate(packed[:0], block); 4*len(packed) <= 3*len(block) {
			block, head = packed, uint32(len(packed))|blockPacked
		}
		out = append(binary.LittleEndian.AppendUint32(out, head), block...)
	}
	return out
}

// readCloser reads a decoded stream, and closes its source.
type readCloser struct {
	io.Reader
	io.Closer
}

// blockReader decompresses a stream of blocks.
type blockReader struct {
	src      io.Reader
	codec    *codec.Codec
	block    []byte
	inflated []byte
	rest     []byte // the unread part of block or inflated
	readErr  error
}

// Read implements io.Reader.
func (r *blockReader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 && r.readErr == nil {
		r.rest, r.readErr = r.nextBlock()
	}
	if r.readErr != nil {
		return 0, r.readErr
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *blockReader) nextBlock() (_ []byte, err error) {
	var raw [blockHead]byte
	if _, err := io.ReadFull(r.src, raw[:]); err != nil {
		return nil, err // io.EOF after the last one
	}
	head := binary.LittleEndian.Uint32(raw[:])
	size := int(head &^ blockPacked)
	if size > frameSize {
		return nil, errBadFormat
	}
	r.block = slices.Grow(r.block[:0], size)[:size]
	if _, err := io.ReadFull(r.src, r.block); err != nil || head&blockPacked == 0 {
		return r.block, err
	}
	r.inflated, err = r.codec.InflateTo(r.inflated[:0], r.block)
	return r.inflated, err
}
