package imaging

import (
	"bytes"
	"encoding/binary"

	"golang.org/x/image/math/f64"

	"granary.dev/granary/internal/pipeline"
)

// Orientation is the value of the Exif tag that says how a picture must be turned or mirrored for display.
type Orientation uint16

// Upright is the orientation of a picture that is displayed as it is stored.
const Upright Orientation = 1

// matrix maps the unit square of the stored picture to that of the displayed one.
func (o Orientation) matrix() f64.Aff3 {
	return [...]f64.Aff3{
		{1, 0, 0, 0, 1, 0},
		{-1, 0, 1, 0, 1, 0},  // mirrored
		{-1, 0, 1, 0, -1, 1}, // half a turn
		{1, 0, 0, 0, -1, 1},  // flipped
		{0, 1, 0, 1, 0, 0},   // transposed
		{0, -1, 1, 1, 0, 0},  // a quarter turn clockwise
		{0, -1, 1, -1, 0, 1}, // transversed
		{0, 1, 0, -1, 0, 1},  // a quarter turn counterclockwise
	}[o-1]
}

const (
	firstSwapping    Orientation = 5
	clockwise        Orientation = 6
	counterclockwise Orientation = 8
)

func (o Orientation) swapsAxes() bool { return o >= firstSwapping }

// DisplayedBox converts a box of the stored picture into one of the displayed picture.
func (o Orientation) DisplayedBox(b pipeline.Box) pipeline.Box {
	m := o.matrix()
	point := func(x, y float32) (float32, float32) {
		return float32(m[0])*x + float32(m[1])*y + float32(m[2]), float32(m[3])*x + float32(m[4])*y + float32(m[5])
	}

	x1, y1 := point(b.Left, b.Top)
	x2, y2 := point(b.Right, b.Bottom)
	return pipeline.Box{Left: min(x1, x2), Top: min(y1, y2), Right: max(x1, x2), Bottom: max(y1, y2)}
}

// storedBox reverses [Orientation.DisplayedBox]. All orientations but the quarter turns reverse themselves.
func (o Orientation) storedBox(b pipeline.Box) pipeline.Box {
	switch o {
	case clockwise:
		return counterclockwise.DisplayedBox(b)
	case counterclockwise:
		return clockwise.DisplayedBox(b)
	}
	return o.DisplayedBox(b)
}

// OrientationOf returns the orientation of a JPEG or TIFF file. Other files are upright.
func OrientationOf(file []byte) Orientation {
	rest, isJPEG := bytes.CutPrefix(file, []byte("\xFF\xD8"))
	if !isJPEG {
		return tiffOrientation(file)
	}

	// Each segment is 0xFF, its marker, and a length that counts itself.
	const app1, startOfScan = 0xE1, 0xDA
	for len(rest) >= 4 && rest[0] == 0xFF && rest[1] != startOfScan {
		end := min(2+int(binary.BigEndian.Uint16(rest[2:])), len(rest))
		if exif, ok := bytes.CutPrefix(rest[min(4, end):end], []byte("Exif\x00\x00")); ok && rest[1] == app1 {
			return tiffOrientation(exif)
		}
		rest = rest[end:]
	}
	return Upright
}

// tiffOrientation reads the tag from the first image file directory (IFD) of a TIFF structure.
func tiffOrientation(tiff []byte) Orientation {
	const headerBytes, entryBytes, valueOffset, orientationTag = 8, 12, 8, 0x0112

	var order binary.ByteOrder
	switch {
	case len(tiff) < headerBytes:
		return Upright
	case bytes.HasPrefix(tiff, []byte("II*\x00")):
		order = binary.LittleEndian
	case bytes.HasPrefix(tiff, []byte("MM\x00*")):
		order = binary.BigEndian
	default:
		return Upright
	}

	directory := tiff[min(int64(order.Uint32(tiff[4:])), int64(len(tiff)-2)):]
	count, entries := int(order.Uint16(directory)), directory[2:]
	for i := range min(count, len(entries)/entryBytes) {
		entry := entries[i*entryBytes:]
		o := Orientation(order.Uint16(entry[valueOffset:]))
		if order.Uint16(entry) == orientationTag && Upright <= o && o <= counterclockwise {
			return o
		}
	}
	return Upright
}
