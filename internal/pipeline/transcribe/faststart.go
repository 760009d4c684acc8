package transcribe

import (
	"bytes"
	"encoding/binary"
	"io"
	"math"
	"slices"

	"granary.dev/granary/internal/pipeline/transcript"
)

// Phones and meeting software write the index of an MP4 file, its moov box, after the samples. ffmpeg would have to
// seek for it, which needs an unencrypted copy of the file. Instead, the index is moved to the front while the file is
// streamed ("fast start"). The box names are those of ISO/IEC 14496-12.

const (
	boxHeader      = 8  // a 32-bit size and the type
	largeBoxHeader = 16 // a size of 1, the type and a 64-bit size

	// maxMoovBytes bounds the index in memory. Twelve hours of video at 60 frames a second have about 40 MiB.
	maxMoovBytes = 64 << 20
	// maxTopBoxes bounds the search for the index. Files have a handful of boxes before it.
	maxTopBoxes = 1000
)

// lateIndex is a moov box that follows the samples.
type lateIndex struct {
	mdatAt, moovAt int64
	moov           []byte
}

// openForStreaming opens a recording in a form that can be decoded without seeking.
func openForStreaming(open transcript.Opener) (io.ReadCloser, error) {
	body, err := open()
	if err != nil {
		return nil, err
	}
	source := &checkedReader{reader: body}
	index := findLateIndex(source)
	_ = body.Close() // closing a reader loses nothing
	if source.err != nil {
		return nil, source.err
	}

	body, err = open()
	if err != nil || index == nil {
		return body, err
	}

	index.shiftOffsets(index.moov, "moov", "trak", "mdia", "minf", "stbl")
	reordered := io.MultiReader(
		io.LimitReader(body, index.mdatAt),
		bytes.NewReader(index.moov),
		io.LimitReader(body, index.moovAt-index.mdatAt),
		discarding{io.LimitReader(body, int64(len(index.moov)))},
		body,
	)
	return struct {
		io.Reader
		io.Closer
	}{reordered, body}, nil
}

// findLateIndex returns nil for any file but an intact MP4 file with a late index. ffmpeg judges the others.
func findLateIndex(r io.Reader) *lateIndex {
	at, mdatAt := int64(0), int64(-1)
	for range maxTopBoxes {
		header, size := readBoxHeader(r)
		if header == nil {
			return nil
		}

		kind := string(header[4:boxHeader])
		if at == 0 && !slices.Contains([]string{"ftyp", "wide", "mdat"}, kind) {
			return nil
		}
		if kind == "mdat" && mdatAt < 0 {
			mdatAt = at
		}

		if kind == "moov" {
			if mdatAt < 0 || size > maxMoovBytes {
				return nil
			}
			moov := make([]byte, size)
			if _, err := io.ReadFull(io.MultiReader(bytes.NewReader(header), r), moov); err != nil {
				return nil
			}
			return &lateIndex{mdatAt: mdatAt, moovAt: at, moov: moov}
		}

		if _, err := io.CopyN(io.Discard, r, size-int64(len(header))); err != nil {
			return nil
		}
		at += size
	}
	return nil
}

// readBoxHeader returns the header of the next box and the size of the box, or nil if there is no valid one.
func readBoxHeader(r io.Reader) (header []byte, size int64) {
	header = make([]byte, boxHeader, largeBoxHeader)
	if _, err := io.ReadFull(r, header); err != nil {
		return nil, 0
	}

	size = int64(binary.BigEndian.Uint32(header))
	if size == 1 {
		header = header[:largeBoxHeader]
		if _, err := io.ReadFull(r, header[boxHeader:]); err != nil {
			return nil, 0
		}
		size = int64(min(binary.BigEndian.Uint64(header[boxHeader:]), math.MaxInt64))
	}

	if size < int64(len(header)) {
		return nil, 0
	}
	return header, size
}

// shiftOffsets follows a path of box types, and corrects the tables of chunk offsets at its end.
func (x *lateIndex) shiftOffsets(boxes []byte, path ...string) {
	for {
		header, size := readBoxHeader(bytes.NewReader(boxes))
		if header == nil || size > int64(len(boxes)) {
			return
		}

		switch kind, content := string(header[4:boxHeader]), boxes[len(header):size]; {
		case len(path) > 0 && kind == path[0]:
			x.shiftOffsets(content, path[1:]...)
		case len(path) == 0 && kind == "stco":
			for entry := range slices.Chunk(tableEntries(content, 4), 4) {
				binary.BigEndian.PutUint32(entry, uint32(x.shift(uint64(binary.BigEndian.Uint32(entry)))))
			}
		case len(path) == 0 && kind == "co64":
			for entry := range slices.Chunk(tableEntries(content, 8), 8) {
				binary.BigEndian.PutUint64(entry, x.shift(binary.BigEndian.Uint64(entry)))
			}
		}
		boxes = boxes[size:]
	}
}

// tableEntries returns the whole entries of a table, which follow its version, flags and count.
func tableEntries(table []byte, entryBytes int) []byte {
	entries := table[min(8, len(table)):]
	return entries[:len(entries)-len(entries)%entryBytes]
}

// shift returns where a byte is after the index has moved.
func (x *lateIndex) shift(offset uint64) uint64 {
	if offset < uint64(x.mdatAt) || offset >= uint64(x.moovAt) {
		return offset
	}
	return offset + uint64(len(x.moov))
}

// discarding consumes a reader, and yields none of its bytes.
type discarding struct{ reader io.Reader }

// Read implements io.Reader.
func (d discarding) Read([]byte) (int, error) {
	if _, err := io.Copy(io.Discard, d.reader); err != nil {
		return 0, err
	}
	return 0, io.EOF
}
