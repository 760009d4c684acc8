package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"slices"

	"granary.dev/granary/internal/domain/kb"
)

// Reader reads a backup table by table, and row by row:
//
//	for r.NextTable() {
//		for r.Next() { … r.Values() … }
//	}
//	err := r.Err()
type Reader struct {
	Header Header

	in       io.Reader
	offset   int64
	digest   hash.Hash
	buffer   bytes.Buffer
	kind     byte   // of the current frame
	payload  []byte // the unread part of the current frame
	table    Table
	order    int // position after the current table in Tables
	values   []any
	trailer  trailer
	expected []byte // the digest that the trailer must have; nil accepts any
	err      error

	packs    []packRef                          // all pack references read so far
	pack     *packReader                        // the open pack of the current frame, if any
	openPack func(packRef) (*packReader, error) // returns nil to skip a pack
}

// NewReader reads the header. Errors: [ErrInvalid], [ErrNewer].
func NewReader(in io.Reader) (*Reader, error) {
	r, err := readHeader(in)
	if err != nil {
		return nil, err
	}
	if r.Header.Version > Version || r.Header.DataFormat > kb.FormatNewest {
		return nil, fmt.Errorf("%w (%s)", ErrNewer, r.Header.ServerVersion)
	}

	r.readFrame()
	return r, r.err
}

// readHeader reads no further than the end of the header.
func readHeader(in io.Reader) (*Reader, error) {
	r := &Reader{in: in, digest: sha256.New()}
	r.UseFolder(context.Background(), nil)

	if err := r.fill(len(magic)); err != nil && !errors.Is(err, ErrInvalid) {
		return nil, err
	}
	if r.buffer.String() != magic {
		return nil, Invalidf("the file is not a Granary backup")
	}
	r.digest.Write([]byte(magic))

	r.readFrame()
	r.decode(frameHeader, &r.Header)
	return r, r.err
}

// NextTable skips the rest of the current table and advances to the next. It returns false after
// the trailer or an error.
func (r *Reader) NextTable() bool {
	for r.inRows() && r.order > 0 {
		r.readFrame()
	}
	if r.kind == frameTrailer {
		return false
	}
	r.table = Table{}
	r.decode(frameTable, &r.table)
	order := slices.Index(Tables(), r.table.Name) + 1
	switch {
	case r.err != nil:
	case order == 0:
		r.err = fmt.Errorf("%w (unknown table %q)", ErrNewer, r.table.Name)
	case order <= r.order || len(r.table.Columns) == 0 || len(r.table.Columns) > maxColumns:
		r.err = Invalidf("table %s is malformed or out of order", r.table.Name)
	default:
		r.order, r.values = order, make([]any, len(r.table.Columns))
		r.readFrame()
	}
	return r.err == nil
}

// Table returns the current table.
func (r *Reader) Table() Table { return r.table }

// Next advances to the next row of the current table.
func (r *Reader) Next() bool {
	for r.inRows() && len(r.payload) == 0 {
		if r.kind == framePack {
			r.readPackRow()
		}
		if r.err == nil && len(r.payload) == 0 {
			r.readFrame()
		}
	}
	if !r.inRows() {
		return false
	}
	for i := range r.values {
		if !r.readValue(&r.values[i]) {
			r.err = Invalidf("a row of table %s is malformed", r.table.Name)
			return false
		}
	}
	return true
}

func (r *Reader) inRows() bool { return r.err == nil && (r.kind == frameRows || r.kind == framePack) }

func (r *Reader) readValue(value *any) bool {
	if len(r.payload) == 0 {
		return false
	}
	tag, rest := r.payload[0], r.payload[1:]
	switch tag {
	case tagNull:
		*value = nil
	case tagInt:
		v, n := binary.Varint(rest)
		if n <= 0 {
			return false
		}
		*value, rest = v, rest[n:]
	case tagBytes:
		size, n := binary.Uvarint(rest)
		if n <= 0 || size > uint64(len(rest)-n) {
			return false
		}
		end := n + int(size)
		*value, rest = rest[n:end:end], rest[end:]
	case tagRepeat:
		if _, ok := (*value).([]byte); !ok {
			return false
		}
	default:
		return false
	}
	r.payload = rest
	return true
}

// Values returns the current row. A value is nil, an int64 or a []byte. The row is valid until the
// reader advances, and must not be modified.
func (r *Reader) Values() []any { return r.values }

func (r *Reader) value(column string) any {
	if i := slices.Index(r.table.Columns, column); i >= 0 {
		return r.values[i]
	}
	return nil
}

// Int returns an integer of the current row, or 0 if there is none.
func (r *Reader) Int(column string) int64 {
	v, _ := r.value(column).(int64)
	return v
}

// Bytes returns a byte string of the current row, or nil if there is none.
func (r *Reader) Bytes(column string) []byte {
	v, _ := r.value(column).([]byte)
	return v
}

// Text returns a copy of [Reader.Bytes] as a string.
func (r *Reader) Text(column string) string { return string(r.Bytes(column)) }

// Err returns the error that ended the reader.
func (r *Reader) Err() error { return r.err }

// readFrame reads and checks the next frame.
func (r *Reader) readFrame() {
	r.Close()
	start := r.offset
	r.kind, r.payload = 0, nil
	clear(r.values)
	r.buffer.Reset()
	if r.err = r.fill(frameHeadSize); r.err != nil {
		return
	}
	size := binary.BigEndian.Uint32(r.buffer.Bytes()[1:])
	if size > maxFrame {
		r.err = Invalidf("the file is corrupt at byte %d: impossible frame length", start)
		return
	}
	if r.err = r.fill(int(size) + crc32.Size); r.err != nil {
		return
	}
	frame := r.buffer.Bytes()
	body, sum := frame[:len(frame)-crc32.Size], frame[len(frame)-crc32.Size:]
	if crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(sum) {
		r.err = Invalidf("the file is corrupt or was altered: checksum mismatch between bytes %d and %d",
			start, r.offset)
		return
	}
	if r.kind, r.payload = body[0], body[frameHeadSize:]; r.kind == frameTrailer {
		r.readTrailer()
		return
	}
	r.digest.Write(frame)
	if r.kind == framePack {
		r.readPackRef()
	}
}

func (r *Reader) readTrailer() {
	r.decode(frameTrailer, &r.trailer)
	if r.err != nil {
		return
	}
	if !bytes.Equal(r.trailer.SHA256, r.digest.Sum(nil)) {
		r.err = Invalidf("the file is corrupt or was altered: its SHA-256 does not match")
		return
	}
	if r.expected != nil && !bytes.Equal(r.expected, r.trailer.SHA256) {
		r.err = Invalidf("the file changed after it was verified")
		return
	}
	if err := r.fill(1); err == nil {
		r.err = Invalidf("the file was altered: data follows the end of the backup")
	} else if !errors.Is(err, ErrInvalid) {
		r.err = err
	}
}

// fill appends n bytes to the buffer. The buffer grows with the input, so a corrupt length allocates little.
func (r *Reader) fill(n int) error {
	read, err := r.buffer.ReadFrom(io.LimitReader(r.in, int64(n)))
	r.offset += read
	if err == nil && read < int64(n) {
		return Invalidf("the file is truncated or corrupt: it ends unexpectedly after %d bytes", r.offset)
	}
	return err
}

// decode reads the current frame as JSON.
func (r *Reader) decode(kind byte, into any) {
	if r.err == nil && (r.kind != kind || json.Unmarshal(r.payload, into) != nil) {
		r.err = Invalidf("the file is corrupt or was altered: unexpected frame before byte %d", r.offset)
	}
}
