package core

import (
	"archive/zip"
	"bufio"
	"bytes"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"image"
	_ "image/gif"  // for image.DecodeConfig
	_ "image/jpeg" // likewise
	_ "image/png"  // likewise
	"io"
	"strings"

	_ "golang.org/x/image/bmp"  // likewise
	_ "golang.org/x/image/tiff" // likewise
	_ "golang.org/x/image/webp" // likewise

	"granary.dev/granary/internal/pipeline"
)

// Smaller pictures are icons, bullets, rules and formulas. In CSS pixels, of which an inch has 96.
const (
	minFigureSide = 48
	minFigureArea = 128 * 128
)

// maxPictureHeader bounds what is decompressed to find the size of a picture. A JPEG's metadata comes first, and
// that of a TIFF may come last.
const maxPictureHeader = 8 << 20

// EmbeddedPicture is a picture that is stored in a source file.
type EmbeddedPicture struct {
	ID     string      // from its bytes, so equal pictures have the same
	Pixels image.Point // zero if the format cannot be decoded
	Bytes  int64
}

// PictureID returns the figure id of a picture file.
func PictureID(data []byte) string { return pictureID(crc32.ChecksumIEEE(data), uint64(len(data))) }

// pictureID uses the checksum and size that the directory of a ZIP file has, so that an entry can be found without
// decompressing any. An id is only ever looked up in its own source.
func pictureID(checksum uint32, size uint64) string { return fmt.Sprintf("i%08x-%x", checksum, size) }

// Cropped returns the part of a picture that a document shows. It reports false if that is empty.
func (p EmbeddedPicture) Cropped(part pipeline.Box) (EmbeddedPicture, bool) {
	if part == pipeline.WholePage() {
		return p, true
	}

	region := pipeline.RegionID(1, part)
	p.ID = croppedID(p.ID, region)
	_, _, ok := pipeline.ParseRegionID(region)
	return p, ok
}

// croppedID hashes the id of the file, so that a figure's id cannot be edited into one that shows more.
func croppedID(fileID, region string) string {
	return fmt.Sprintf("c%.12x.%s", sha256.Sum256([]byte(fileID+region)), region)
}

// ShowsPicture reports whether a figure is the picture file with an id, or a part of it.
func ShowsPicture(figureID, fileID string) bool {
	_, region, isCropped := strings.Cut(figureID, ".")
	return figureID == fileID || isCropped && figureID == croppedID(fileID, region)
}

// ShownPart returns the part of its picture file that a figure is.
func ShownPart(figureID string) pipeline.Box {
	_, region, _ := strings.Cut(figureID, ".")
	if _, part, ok := pipeline.ParseRegionID(region); ok {
		return part
	}
	return pipeline.WholePage()
}

// InspectPicture reads the header of a picture file.
func InspectPicture(data []byte) EmbeddedPicture {
	return EmbeddedPicture{ID: PictureID(data), Pixels: pixelsOf(bytes.NewReader(data)), Bytes: int64(len(data))}
}

func pixelsOf(r io.Reader) image.Point {
	config, _, err := image.DecodeConfig(bufio.NewReader(r))
	if err != nil {
		return image.Point{}
	}
	return image.Pt(config.Width, config.Height)
}

// InspectPicture reads the header of an entry. It reports false if the entry is missing or cannot be read, which
// is no reason to lose the document's text.
func (a *Archive) InspectPicture(name string) (EmbeddedPicture, bool) {
	f := a.file(name)
	if f == nil || f.UncompressedSize64 > uint64(a.Job.Limits.ArchiveEntryBytes) {
		return EmbeddedPicture{}, false
	}
	if known, ok := a.pictures[f]; ok {
		return known, true
	}

	// The headers have a budget of their own, so that a file that could be parsed without them still can.
	if a.pictureBytes > a.Job.Limits.ArchiveTotalBytes {
		return EmbeddedPicture{}, false
	}
	r, err := f.Open()
	if err != nil {
		return EmbeddedPicture{}, false
	}
	defer func() { _ = r.Close() }()

	header := &io.LimitedReader{R: r, N: maxPictureHeader}
	picture := EmbeddedPicture{
		ID:     pictureID(f.CRC32, f.UncompressedSize64),
		Pixels: pixelsOf(header),
		Bytes:  int64(f.UncompressedSize64),
	}
	a.pictureBytes += maxPictureHeader - header.N

	if a.pictures == nil {
		a.pictures = map[*zip.File]EmbeddedPicture{}
	}
	a.pictures[f] = picture
	return picture, true
}

// ReadPicture returns the entry with a picture id, or nil.
func (a *Archive) ReadPicture(id string) ([]byte, error) {
	for _, f := range a.byName {
		if f.UncompressedSize64 > uint64(a.Job.Limits.ArchiveEntryBytes) ||
			!ShowsPicture(id, pictureID(f.CRC32, f.UncompressedSize64)) {
			continue
		}

		// The limit on the compression ratio does not apply: a bitmap of a diagram exceeds it. The ZIP reader
		// fails if an entry is longer than it declares.
		r, err := f.Open()
		if err != nil {
			return nil, archiveError(err)
		}
		data, err := io.ReadAll(r)
		_ = r.Close() // only releases the decompressor
		if err != nil {
			return nil, archiveError(err)
		}
		return data, nil
	}
	return nil, nil
}

// isFigureSize reports whether something of this size, in CSS pixels, is large enough for a figure.
func isFigureSize(size image.Point) bool {
	return min(size.X, size.Y) >= minFigureSide && int64(size.X)*int64(size.Y) >= minFigureArea
}
