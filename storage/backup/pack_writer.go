package backup

import (
	"bufio"
	"context"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"io"
	"time"
)

// pack is a pack of the backup that is being written.
type pack struct {
	packRef
	keys keyFile
}

// packWriter writes a new pack.
type packWriter struct {
	pack
	file   pendingFile
	out    *bufio.Writer
	digest hash.Hash
	cipher cipher.Stream
	buffer []byte
}

func newPackWriter(ctx context.Context, to Destination) (w *packWriter, err error) {
	w = &packWriter{digest: sha256.New()}
	w.Path, w.Checked = to.dataFolder()+rand.Text(), time.Now().UTC().Truncate(time.Second)
	if w.file, err = to.create(ctx, w.Path+packSuffix); err != nil {
		return nil, err
	}
	w.out = bufio.NewWriterSize(io.MultiWriter(w.file, w.digest), frameTarget)
	return w, nil
}

func (w *packWriter) isFull() bool { return w.Bytes >= packTarget || len(w.keys) == maxPackRecords }

func (w *packWriter) startRecord(key recordKey) {
	w.Live.add(len(w.keys))
	w.keys, w.cipher = append(w.keys, record{key: key}), key.stream(w.Path)
}

// writeRow adds an encoded row to the current record.
func (w *packWriter) writeRow(row []byte) error {
	w.buffer = append(binary.BigEndian.AppendUint32(w.buffer[:0], uint32(len(row))), row...)
	w.cipher.XORKeyStream(w.buffer, w.buffer)
	w.keys[len(w.keys)-1].size += uint32(len(w.buffer))
	w.Bytes += int64(len(w.buffer))
	_, err := w.out.Write(w.buffer)
	return err
}

// commit stores the pack and its key file, and returns their size.
func (w *packWriter) commit(ctx context.Context, to Destination) (int64, error) {
	if err := finish(ctx, w.file, w.out.Flush()); err != nil {
		return 0, err
	}
	w.SHA256, w.LiveBytes = w.digest.Sum(nil), w.Bytes
	size, err := w.keys.save(ctx, to, w.Path, w.Live)
	return w.Bytes + int64(size), err
}
