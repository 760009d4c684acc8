package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
)

// Writer writes a backup. After an error, discard the output.
type Writer struct {
	out      io.Writer
	digest   hash.Hash
	frame    []byte // starts with room for the frame's head
	previous []span // by column: the bytes of the previous row
	table    string

	// OpenPointer, if not nil, is called with the first part of each blob. If that only points to the
	// blob's bytes, it returns them, and the writer stores them instead. Otherwise it returns nil.
	OpenPointer func(part []byte) (io.ReadCloser, error)
}

// span is a range of a frame. The zero value means no bytes.
type span struct{ start, end int }

// NewWriter starts a backup. It sets the header's version.
func NewWriter(out io.Writer, h Header) (*Writer, error) {
	w := &Writer{out: out, digest: sha256.New(), frame: make([]byte, frameHeadSize)}
	if err := w.write([]byte(magic)); err != nil {
		return nil, err
	}
	h.Version = Version
	return w, w.writeJSON(frameHeader, h)
}

// StartTable ends the current table and starts the next.
func (w *Writer) StartTable(t Table) error {
	if err := w.flushRows(); err != nil {
		return err
	}
	w.table, w.previous = t.Name, make([]span, len(t.Columns))
	return w.writeJSON(frameTable, t)
}

// WriteRow adds a row to the current table. A value is nil, an int64, a string or a []byte.
func (w *Writer) WriteRow(values []any) error {
	if w.OpenPointer == nil || w.table != "blob_parts" || values[2] != int64(0) { // tenant, id, part, data
		return w.writeRow(values)
	}
	data, _ := values[3].([]byte)
	body, err := w.OpenPointer(data)
	if err == nil && body == nil {
		return w.writeRow(values)
	}
	if err == nil {
		err = errors.Join(w.writeParts(values[0], values[1], body), body.Close())
	}
	if err != nil {
		return fmt.Errorf("blob %s of tenant %s: %w", values[1], values[0], err)
	}
	return nil
}

func (w *Writer) writeParts(tenant, id any, body io.Reader) error {
	data := make([]byte, BlobPartSize)
	for part := int64(0); ; part++ {
		n, err := io.ReadFull(body, data)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil || errors.Is(err, io.ErrUnexpectedEOF) {
			err = w.writeRow([]any{tenant, id, part, data[:n]})
		}
		if err != nil {
			return err
		}
	}
}

func (w *Writer) writeRow(values []any) error {
	if len(values) != len(w.previous) {
		return fmt.Errorf("backup: a row has %d values for %d columns", len(values), len(w.previous))
	}
	for i, value := range values {
		switch v := value.(type) {
		case nil:
			w.frame, w.previous[i] = append(w.frame, tagNull), span{}
		case int64:
			w.frame, w.previous[i] = binary.AppendVarint(append(w.frame, tagInt), v), span{}
		case string:
			w.appendBytes(i, []byte(v))
		case []byte:
			w.appendBytes(i, v)
		default:
			return fmt.Errorf("backup: unsupported value of type %T", value)
		}
	}
	if len(w.frame) < frameTarget {
		return nil
	}
	return w.flushRows()
}

func (w *Writer) appendBytes(column int, b []byte) {
	if p := w.previous[column]; p.end > 0 && bytes.Equal(w.frame[p.start:p.end], b) {
		w.frame = append(w.frame, tagRepeat)
		return
	}
	w.frame = append(binary.AppendUvarint(append(w.frame, tagBytes), uint64(len(b))), b...)
	w.previous[column] = span{len(w.frame) - len(b), len(w.frame)}
}

// Close writes the trailer. sign authenticates the file's digest; nil leaves the file unsigned.
func (w *Writer) Close(sign func(digest []byte) []byte) error {
	if err := w.flushRows(); err != nil {
		return err
	}
	t := trailer{SHA256: w.digest.Sum(nil)}
	if sign != nil {
		t.Signature = sign(t.SHA256)
	}
	return w.writeJSON(frameTrailer, t)
}

func (w *Writer) flushRows() error {
	if len(w.frame) == frameHeadSize {
		return nil
	}
	clear(w.previous)
	return w.writeFrame(frameRows)
}

func (w *Writer) writeJSON(kind byte, v any) error {
	payload, err := json.Marshal(v)
	if err != nil {
		return err
	}
	w.frame = append(w.frame, payload...)
	return w.writeFrame(kind)
}

func (w *Writer) writeFrame(kind byte) error {
	size := len(w.frame) - frameHeadSize
	if size > maxFrame {
		return fmt.Errorf("backup: a row of about %d bytes exceeds the limit of %d", size, maxFrame)
	}
	w.frame[0] = kind
	binary.BigEndian.PutUint32(w.frame[1:], uint32(size))
	frame := binary.BigEndian.AppendUint32(w.frame, crc32.Checksum(w.frame, castagnoli))
	w.frame = frame[:frameHeadSize]
	return w.write(frame)
}

func (w *Writer) write(b []byte) error {
	w.digest.Write(b)
	_, err := w.out.Write(b)
	return err
}
