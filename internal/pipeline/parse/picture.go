package parse

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"granary.dev/granary/internal/pipeline"
)

const typeTIFF = "image/tiff"

// PictureType is the media type of a picture by its first bytes, "" for anything else.
func PictureType(head []byte) string {
	const least = 12 // bytes by which programs tell the type
	has := func(at int, sign string) bool {
		return len(head) >= least && bytes.HasPrefix(head[min(at, len(head)):], []byte(sign))
	}
	switch {
	case has(0, "\x89PNG\r\n\x1A\n"):
		return "image/png"
	case has(0, "\xFF\xD8\xFF"):
		return "image/jpeg"
	case has(0, "II*\x00"), has(0, "MM\x00*"):
		return typeTIFF
	case (has(0, "GIF87a") || has(0, "GIF89a")) && bytes.IndexByte(head[:min(len(head), 1024)], 0) >= 0:
		return "image/gif"
	case has(0, "RIFF") && has(8, "WEBPVP8"):
		return "image/webp"
	case has(0, "BM") && has(15, "\x00\x00\x00") && slices.Contains([]byte{12, 40, 52, 56, 64, 108, 124}, head[14]): // sizes of its header
		return "image/bmp"
	}
	return ""
}

// parsePicture has a picture recognised. Those in other files are mostly logos, and are not.
func (j *job) parsePicture() (*pipeline.Parsed, error) {
	switch {
	case j.depth > 0:
		return nil, failf(ReasonUnsupported, "images embedded in other files are not extracted")
	case j.in.OCR == nil:
		return nil, failf(ReasonUnsupported, "the file is an image; %s", needsOCR)
	}
	data, err := j.readAll()
	if err != nil {
		return nil, err
	}
	mediaType, count := PictureType(data), 1
	if mediaType == typeTIFF {
		if count, err = tiffPages(data, j.lim); err != nil {
			return nil, err
		}
	}
	s := scans{job: j}
	pages, err := s.read(1, count, func() ([]byte, error) { return data, nil })
	if err != nil {
		return nil, err
	}
	if e, ok := errors.AsType[*pipeline.Error](s.cause); ok && e.Reason == OCRTimeUsedUp {
		return nil, fail(ReasonTimeout, e.Message, e)
	} else if ok {
		return nil, e
	}
	b := j.newBuilder()
	if err := layoutPages(b, pages); err != nil {
		return nil, err
	}
	b.page = count
	out := b.done(mediaType)
	s.tell(out)
	return out, nil
}

// tiffPages counts the directories of a TIFF, of which each names the next.
func tiffPages(data []byte, lim Limits) (int, error) {
	var order binary.ByteOrder = binary.LittleEndian
	if data[0] == 'M' {
		order = binary.BigEndian
	}
	const entryBytes = 12
	size, seen := int64(len(data)), map[int64]bool{}
	for at := int64(order.Uint32(data[4:])); at != 0; {
		if seen[at] || at+2 > size {
			return 0, failf(ReasonMalformed, "the image is corrupt or truncated")
		}
		if seen[at] = true; len(seen) > lim.Pages {
			return 0, tooManyPages(lim)
		}
		if at += 2 + entryBytes*int64(order.Uint16(data[at:])); at+4 > size {
			break
		}
		at = int64(order.Uint32(data[at:]))
	}
	return max(len(seen), 1), nil
}
