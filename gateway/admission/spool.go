package admission

import (
	"bytes"
	"context"
	"io"

	"granary.dev/granary/client/streamio"
	"granary.dev/granary/internal/fair"
)

const (
	// spoolBytes bounds the spooled bodies of all tenants.
	spoolBytes = 4 << 30
	// spoolStep is written at a time. A body that ends within the first step needs no file.
	spoolStep = 32 << 10

	// maxSpooledStream is enough for the largest file of any tier, also in base64.
	maxSpooledStream = 1 << 30
	// maxSpooledImport is less than clients keep of an archive to send it again after a refusal.
	maxSpooledImport = 16 << 20
)

// Spool is the disk on which bodies arrive while there is no memory for them.
type Spool interface {
	Create() (SpoolFile, error)
	// HasRoom reports whether its files may grow without taking space that others need.
	HasRoom() bool
}

// SpoolFile is a temporary file that is written once. It must encrypt its content.
type SpoolFile interface {
	io.ReaderAt
	Writer() io.Writer
	Remove() error
}

// spoolUntil reads the body ahead until isReady returns true, and reports whether it did. It also stops at the body's
// end, after limit bytes, and when the disk takes no more. Later reads get all bytes in each case, so a disk that
// cannot be written only makes requests wait for memory.
func (b *body) spoolUntil(limit int64, isReady func() bool) bool {
	c := b.controller
	if c.spool == nil || b.network.hasEnded() {
		return false
	}
	if isReady() {
		return true
	}

	place := c.waiting.Open(b.account)
	defer place.Release()
	if !place.TryGrow(waiterBytes, waiterBytes) {
		return false
	}

	part := &spooledPart{spool: c.spool, held: c.spooled.Open(b.account)}
	defer func() {
		b.source = io.MultiReader(part.reader(), b.source)
		b.isSpooled = b.isSpooled || part.size > 0
		context.AfterFunc(b.request.Context(), part.remove)
	}()

	b.network.allowUploadTime()
	for buffer := make([]byte, spoolStep); part.size <= limit && b.ctx.Err() == nil; {
		n, isLast, err := streamio.ReadPart(b.source, buffer)
		part.tail = buffer[:n]

		switch {
		case isLast:
			b.length = b.network.arrived
			return false
		case err != nil: // the next read returns it
			return false
		case isReady():
			return true
		case !part.flush():
			return false
		}
	}
	return false
}

// spooledPart is what has been read ahead of a body.
type spooledPart struct {
	spool Spool
	held  *fair.Reservation

	file   SpoolFile // nil until the first flush
	writer io.Writer
	size   int64
	tail   []byte // follows the file
}

// flush moves the tail into the file, and reports whether it could.
func (p *spooledPart) flush() bool {
	size := p.size + int64(len(p.tail))
	if !p.spool.HasRoom() || !p.held.TryGrow(size, size) {
		return false
	}

	if p.file == nil {
		file, err := p.spool.Create()
		if err != nil {
			return false
		}
		p.file, p.writer = file, file.Writer()
	}

	if _, err := p.writer.Write(p.tail); err != nil {
		return false
	}
	p.size, p.tail = size, nil
	return true
}

func (p *spooledPart) reader() io.Reader {
	if p.file == nil {
		return bytes.NewReader(p.tail)
	}
	return io.MultiReader(io.NewSectionReader(p.file, 0, p.size), bytes.NewReader(p.tail))
}

func (p *spooledPart) remove() {
	if p.file != nil {
		_ = p.file.Remove() // nobody can decrypt what stays
	}
	p.held.Release()
}
