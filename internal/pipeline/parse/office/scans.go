package office

import (
	"bytes"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// Only the readers of docx and pptx know which part of a picture is shown. The others warn of scans.

// warnOfScan adds a warning if a picture file is a scan. One such warning is enough for a document.
func (o *officeReader) warnOfScan(picture []byte) {
	if o.hasScan {
		return
	}

	// Without OCR, only the end of the job causes an error, and the reader checks that itself.
	if text, err := o.job.PictureText(picture, core.PictureOptions{OnlyWarn: true}); err == nil {
		for _, warning := range text.Warnings {
			o.warn("an image: " + warning)
			o.hasScan = true
		}
	}
}

// warnOfScanPart is [officeReader.warnOfScan] for an entry of the archive.
func (o *officeReader) warnOfScanPart(part string) {
	if o.job.Zip == nil || o.hasScan {
		return
	}

	picture, ok := o.job.Zip.InspectPicture(part)
	if ok && core.MayShowText(picture.Pixels) && o.firstVisit(part) {
		data, _ := o.job.Zip.ReadPicture(picture.ID) // a damaged picture shows nothing
		o.warnOfScan(data)
	}
}

// warnOfScanBlips is [officeReader.warnOfScan] for the OfficeArtBlipJPEG and OfficeArtBlipPNG records in a stream.
func (o *officeReader) warnOfScanBlips(stream core.Octets) {
	const (
		header, uid, tag = 8, 16, 1 // bytes
		maxRecords       = 1000
	)

	for _, recordType := range []string{"\x1D\xF0", "\x1E\xF0"} {
		for at, found := 0, 0; found < maxRecords; {
			next := bytes.Index(stream.From(at+2), []byte(recordType))
			if next < 0 {
				break
			}

			// An odd instance has a second id.
			blip := artRecordAt(stream, at+next)
			picture := blip.body.From(uid*(1+blip.instance%2) + tag)
			at += next + 1
			if core.PictureType(picture) != "" {
				o.warnOfScan(picture)
				at += header + len(blip.body) - 1
				found++
			}
		}
	}
}

// picture checks the rest of a \pict group, whose data follows its control words and groups.
func (r *rtfReader) picture() {
	const maxBytes = 16 << 20

	isRaster := false
	for r.more(1) && r.buf[0] != '}' && !r.deleted && !r.hasScan {
		switch r.buf[0] {
		case '{':
			r.take()
			if r.skipGroup(); r.more(1) {
				r.take()
			}
		case '\\':
			r.take()
			r.more(len("jpegblip"))
			isRaster = isRaster || bytes.HasPrefix(r.buf, []byte("pngblip")) ||
				bytes.HasPrefix(r.buf, []byte("jpegblip"))
			r.word()
		case ' ', '\r', '\n':
			r.take()
		default:
			if isRaster {
				r.warnOfScan(r.hexData(maxBytes))
			}
			return
		}
	}
}
