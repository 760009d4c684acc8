package pdf

import (
	"encoding/binary"
	"errors"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// ParsePicture has a picture recognised. Those in other files are mostly logos, and are not.
func ParsePicture(j *core.Job) (*pipeline.Parsed, error) {
	switch {
	case j.Depth > 0:
		return nil, core.Failf(core.ReasonUnsupported, "images embedded in other files are not extracted")
	case j.In.OCR == nil:
		return nil, core.Failf(core.ReasonUnsupported, "the file is an image; %s", needsOCR)
	}
	data, err := j.ReadAll()
	if err != nil {
		return nil, err
	}
	mediaType, count := core.PictureType(data), 1
	if mediaType == core.TypeTIFF {
		if count, err = tiffPages(data, j.Limits); err != nil {
			return nil, err
		}
	}
	s := scans{job: j}
	pages, err := s.read(1, count, func() (scan, error) { return scanOfFile(data) })
	if err != nil {
		return nil, err
	}
	if e, ok := errors.AsType[*pipeline.Error](s.cause); ok && e.Reason == core.OCRTimeUsedUp {
		return nil, core.Fail(core.ReasonTimeout, e.Message, e)
	} else if ok {
		return nil, e
	}
	b := j.NewBuilder()
	if err := layoutPages(b, pages); err != nil {
		return nil, err
	}
	b.Page = count
	out := b.Done(mediaType)
	s.tell(out)
	return out, nil
}

// tiffPages counts the directories of a TIFF, of which each names the next.
func tiffPages(data []byte, lim core.Limits) (int, error) {
	var order binary.ByteOrder = binary.LittleEndian
	if data[0] == 'M' {
		order = binary.BigEndian
	}
	const entryBytes = 12
	size, seen := int64(len(data)), map[int64]bool{}
	for at := int64(order.Uint32(data[4:])); at != 0; {
		if seen[at] || at+2 > size {
			return 0, core.Failf(core.ReasonMalformed, "the image is corrupt or truncated")
		}
		if seen[at] = true; len(seen) > lim.Pages {
			return 0, core.TooManyPages(lim)
		}
		if at += 2 + entryBytes*int64(order.Uint16(data[at:])); at+4 > size {
			break
		}
		at = int64(order.Uint32(data[at:]))
	}
	return max(len(seen), 1), nil
}
