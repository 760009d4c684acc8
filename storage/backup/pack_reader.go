package backup

import (
	"bufio"
	"bytes"
	"context"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash"
	"io"
)

// rowHeadSize is the size of the length that precedes each row in a pack.
const rowHeadSize = 4

// packReader reads the live rows of a pack in one pass.
type packReader struct {
	ref    packRef
	keys   keyFile
	body   io.ReadCloser
	in     *bufio.Reader
	digest hash.Hash
	next   int   // number of the next record
	left   int64 // unread bytes of the current record
	cipher cipher.Stream
	buffer bytes.Buffer
}

func openPack(ctx context.Context, from Folder, ref packRef) (p *packReader, err error) {
	p = &packReader{ref: ref, digest: sha256.New()}
	if p.keys, err = ref.readKeys(ctx, from); err == nil {
		p.body, err = openShared(ctx, from, ref.Path+packSuffix)
	}
	if err != nil {
		return nil, err
	}
	p.in = bufio.NewReaderSize(io.TeeReader(p.body, p.digest), 64<<10)
	return p, nil
}

// row returns the next encoded row, or nil at the end of an intact pack.
func (p *packReader) row() ([]byte, error) {
	for ; p.left == 0; p.next++ {
		if p.next == len(p.keys) {
			_, err := io.Copy(io.Discard, p.in)
			return nil, p.readError(err, bytes.Equal(p.digest.Sum(nil), p.ref.SHA256))
		}
		r := p.keys[p.next]
		if p.ref.Live.has(p.next) {
			p.left, p.cipher = int64(r.size), r.key.stream(p.ref.Path)
		} else if _, err := p.in.Discard(int(r.size)); err != nil {
			return nil, p.readError(err, false)
		}
	}
	head, err := p.decrypt(rowHeadSize)
	if err != nil {
		return nil, err
	}
	return p.decrypt(int64(binary.BigEndian.Uint32(head)))
}

// decrypt returns the next n bytes of the current record.
func (p *packReader) decrypt(n int64) ([]byte, error) {
	if n == 0 || n > min(p.left, maxFrame) {
		return nil, p.readError(nil, false)
	}
	p.buffer.Reset()
	read, err := p.buffer.ReadFrom(io.LimitReader(p.in, n))
	data := p.buffer.Bytes()
	p.cipher.XORKeyStream(data, data)
	p.left -= read
	return data, p.readError(err, read == n)
}

// readError returns the error of a failed read, or [ErrInvalid] if the read worked and the pack is not intact.
func (p *packReader) readError(err error, intact bool) error {
	if intact || err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	return damaged(p.ref.Path + packSuffix)
}

// UseFolder lets the reader find the packs of an incremental backup. Call [Reader.Close] afterwards.
func (r *Reader) UseFolder(ctx context.Context, folder Folder) {
	r.openPack = func(ref packRef) (*packReader, error) { return openPack(ctx, folder, ref) }
}

// Close closes the pack that is being read, if any. It does not close the reader's input.
func (r *Reader) Close() {
	if r.pack != nil {
		_ = r.pack.body.Close() // read-only
		r.pack = nil
	}
}

// readPackRef decodes the current frame.
func (r *Reader) readPackRef() {
	ref := packRef{table: r.table}
	r.decode(framePack, &ref)
	if r.err == nil && !packPath.MatchString(ref.Path) {
		r.err = Invalidf("the file was altered: the name of a pack is malformed")
	}
	r.packs, r.payload = append(r.packs, ref), nil
}

// readPackRow loads the next row of the current pack into the payload, which stays empty at the end of the pack.
func (r *Reader) readPackRow() {
	if r.pack == nil {
		r.pack, r.err = r.openPack(r.packs[len(r.packs)-1])
	}
	if r.pack != nil {
		r.payload, r.err = r.pack.row()
	}
}
