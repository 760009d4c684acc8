package sealed

import (
	"encoding/binary"
	"io"
	"slices"

	"granary.dev/granary/storage/internal/codec"
)

// A source is compressed in blocks of frameSize bytes, and the row of blocks is cut into frames.
// So frames have one size whatever is in them, which re-encryption in place relies on, and an
// upload holds no compressor while it waits for its client.
//
// A block is a u32, little endian, and so many bytes. With blockPacked they are zstd.
const (
	blockHead   = 4
	blockPacked = 1 << 31
)

// pack takes bytes of the source.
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

// blockReader reads a source from its blocks.
type blockReader struct {
	*blobReader
	codec    *codec.Codec
	block    []byte
	inflated []byte
	rest     []byte // of one of the two, not read yet
	fault    error
}

// Read implements io.Reader.
func (r *blockReader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 && r.fault == nil {
		r.rest, r.fault = r.nextBlock()
	}
	if r.fault != nil {
		return 0, r.fault
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *blockReader) nextBlock() (_ []byte, err error) {
	var raw [blockHead]byte
	if _, err := io.ReadFull(r.blobReader, raw[:]); err != nil {
		return nil, err // io.EOF after the last one
	}
	head := binary.LittleEndian.Uint32(raw[:])
	size := int(head &^ blockPacked)
	if size > frameSize {
		return nil, errBadFormat
	}
	r.block = slices.Grow(r.block[:0], size)[:size]
	if _, err := io.ReadFull(r.blobReader, r.block); err != nil || head&blockPacked == 0 {
		return r.block, err
	}
	r.inflated, err = r.codec.InflateTo(r.inflated[:0], r.block)
	return r.inflated, err
}
