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
	"slices"

	"granary.dev/granary/client/streamio"
)

// Writer writes a backup. After an error, discard the output.
type Writer struct {
	out       io.Writer
	digest    hash.Hash
	frame     []byte // starts with space for the frame's head
	previous  []span // by column: the bytes of the previous row
	table     string
	header    Header
	increment *increment // nil for a self-contained backup

	// OpenPointer, if not nil, is called with the first part of each blob. If that part is a pointer to an
	// object, OpenPointer returns the object's bytes, which the writer stores instead of the pointer. Otherwise
	// it returns nil. For a lost object it returns a single byte.
	OpenPointer func(part []byte) (io.ReadCloser, error)
	// Pace, if not nil, is called before a row is written. It may wait, and its error ends the backup.
	Pace func() error
}

// span is a range of a frame. The zero value means no bytes.
type span struct{ start, end int }

// NewWriter starts a backup. It sets the header's version.
func NewWriter(out io.Writer, h Header) (*Writer, error) { return newWriter(out, h, nil) }

func newWriter(out io.Writer, h Header, inc *increment) (*Writer, error) {
	if h.Version, h.Incremental = 1, inc != nil; h.Incremental || h.Ledger {
		h.Version = Version
	}
	w := &Writer{out: out, header: h, increment: inc, digest: sha256.New(), frame: make([]byte, frameHeadSize)}
	if err := w.write([]byte(magic)); err != nil {
		return nil, err
	}
	return w, w.writeJSON(frameHeader, h)
}

// Tables returns the tables that this kind of backup includes.
func (w *Writer) Tables() []string {
	return slices.DeleteFunc(Tables(), func(t string) bool {
		return w.header.Incremental && isDerived(t) || w.header.Ledger && !isLedgerTable(t)
	})
}

// usesPacks reports whether the current table's rows go to packs. Keys do not, because they must stay in order.
func (w *Writer) usesPacks() bool { return w.increment != nil && w.table != "tenant_keys" }

func (w *Writer) endTable() error {
	if !w.usesPacks() {
		return w.flushRows()
	}
	packs, err := w.increment.endTable()
	for i := 0; err == nil && i < len(packs); i++ {
		err = w.writeJSON(framePack, packs[i])
	}
	return err
}

// StartTable ends the current table and starts the next.
func (w *Writer) StartTable(t Table) error {
	if err := w.endTable(); err != nil {
		return err
	}
	w.table, w.previous = t.Name, make([]span, len(t.Columns))
	if w.usesPacks() {
		if err := w.increment.startTable(t); err != nil {
			return err
		}
	}
	return w.writeJSON(frameTable, t)
}

// WriteRow adds a row to the current table. A value is nil, an int64, a string or a []byte.
func (w *Writer) WriteRow(values []any) error {
	if len(values) != len(w.previous) {
		return fmt.Errorf("backup: a row has %d values for %d columns", len(values), len(w.previous))
	}
	isPart := w.table == "blob_parts" // tenant, id, part, data
	startsRecord := !isPart || values[2] == int64(0)
	if w.usesPacks() && startsRecord {
		if err := w.increment.startRecord(values); err != nil {
			return err
		}
	}
	if w.usesPacks() && w.increment.reused {
		return nil
	}
	if w.OpenPointer == nil || !isPart || !startsRecord {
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

// HasBlob reports whether an earlier backup has the blob whose first part was just written. The caller may then
// skip its other parts.
func (w *Writer) HasBlob() bool { return w.usesPacks() && w.increment.reused }

func (w *Writer) writeParts(tenant, id any, body io.Reader) error {
	data := make([]byte, BlobPartSize)
	for part := int64(0); ; part++ {
		n, isLast, err := streamio.ReadPart(body, data)
		if err != nil || n == 0 {
			return err
		}
		if part == 0 && n == 1 && w.usesPacks() { // the lost object may be recovered before the next backup
			w.increment.preventReuse()
		}
		if err := w.writeRow([]any{tenant, id, part, data[:n]}); err != nil || isLast {
			return err
		}
	}
}

func (w *Writer) writeRow(values []any) (err error) {
	if w.Pace != nil {
		if err := w.Pace(); err != nil {
			return err
		}
	}

	if w.usesPacks() {
		return w.increment.writeRow(values)
	}
	if w.frame, err = appendRow(w.frame, values, w.previous); err != nil || len(w.frame) < frameTarget {
		return err
	}
	return w.flushRows()
}

// appendRow encodes a row. previous has the position in out of each column of the previous row, so that a
// repeated value takes one byte. If it is nil, all values are written in full.
func appendRow(out []byte, values []any, previous []span) ([]byte, error) {
	for i, value := range values {
		var before, now span
		if previous != nil {
			before = previous[i]
		}
		switch v := value.(type) {
		case nil:
			out = append(out, tagNull)
		case int64:
			out = binary.AppendVarint(append(out, tagInt), v)
		case string:
			out, now = appendBytes(out, []byte(v), before)
		case []byte:
			out, now = appendBytes(out, v, before)
		default:
			return out, fmt.Errorf("backup: unsupported value of type %T", value)
		}
		if previous != nil {
			previous[i] = now
		}
	}
	return out, nil
}

func appendBytes(out, b []byte, before span) ([]byte, span) {
	if before.end > 0 && bytes.Equal(out[before.start:before.end], b) {
		return append(out, tagRepeat), before
	}
	out = append(binary.AppendUvarint(append(out, tagBytes), uint64(len(b))), b...)
	return out, span{len(out) - len(b), len(out)}
}

// Close writes the trailer. sign authenticates the file's digest; nil leaves the file unsigned.
func (w *Writer) Close(sign func(digest []byte) []byte) error {
	if err := w.endTable(); err != nil {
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
