package pdf

import (
	"errors"
	"image"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

const warnNotCleaned = "the image is too large, or has an unusual encoding, so text in ruled tables or on shading may be missing; convert it to PDF"

// ParsePicture makes a figure of an image, and runs OCR on it. One in another file is read only if it shows text.
func ParsePicture(j *core.Job) (*pipeline.Parsed, error) {
	data, err := j.ReadAll()
	if err != nil {
		return nil, err
	}
	if size := core.InspectPicture(data).Pixels; int64(size.X)*int64(size.Y) > maxSourcePixels {
		return nil, core.Failf(core.ReasonTooLarge, "the image has %d by %d pixels; the limit is %d megapixels",
			size.X, size.Y, maxSourcePixels/1_000_000)
	}

	f := &imageFile{data: data, mediaType: core.PictureType(data), ocrPages: ocrPages{job: j}}
	if f.mediaType == core.TypeTIFF {
		if f.directories, err = tiffDirectories(data, j.Limits); err != nil {
			return nil, err
		}
	}
	if j.Depth > 0 && f.pages() == 1 {
		return f.readEmbedded()
	}
	if !j.RequireOCR() {
		return f.withoutText()
	}
	pages, err := f.read()
	if err != nil {
		return nil, err
	}
	if part := f.ocrPages.part; part != nil {
		return &pipeline.Parsed{MediaType: f.mediaType, ScanPart: part}, nil
	}
	if e, ok := errors.AsType[*pipeline.Error](f.ocrPages.cause); ok && len(f.ocrPages.done) == 0 {
		if e.Reason == core.OCRTimeUsedUp {
			return nil, core.Fail(core.ReasonTimeout, e.Message, e)
		}
		return nil, e
	}
	b := j.NewBuilder()
	if err := layoutPages(b, pages, nil); err != nil {
		return nil, err
	}
	b.Page = f.pages()
	if f.isFigure() {
		if err := addPictureFigure(b); err != nil {
			return nil, err
		}
	}
	out := b.Done(f.mediaType)
	f.ocrPages.report(out)
	out.HardPages = f.ocrPages.hardPages().sorted()
	if foundLittle := len(f.ocrPages.empty)+len(f.ocrPages.doubtful) > 0; foundLittle && !f.mayBeScan() {
		out.DropPageWarnings(func(int) bool { return true })
		out.HardPages = nil
	}
	if f.undecoded {
		out.Warnings = append(out.Warnings, warnNotCleaned)
	}
	return out, nil
}

// imageFile is an image that is being read.
type imageFile struct {
	data        []byte
	mediaType   string
	directories []uint32 // of a TIFF
	ocrPages    ocrPages
	undecoded   bool // OCR received the original file, without cleanup
}

func (f *imageFile) pages() int { return max(len(f.directories), 1) }

// isFigure reports whether the file is a picture that can be shown. A TIFF of several pages is a scan.
func (f *imageFile) isFigure() bool {
	return f.pages() == 1 && core.InspectPicture(f.data).Pixels != image.Point{}
}

// withoutText returns the figure of a picture when there is no OCR. It is found by its name, or by a description.
func (f *imageFile) withoutText() (*pipeline.Parsed, error) {
	if !f.isFigure() {
		return nil, core.Failf(core.ReasonUnsupported, "the file is an image; %s", core.NeedsOCR)
	}

	b := f.ocrPages.job.NewBuilder()
	b.Page = 1
	if err := addPictureFigure(b); err != nil {
		return nil, err
	}

	out := b.Done(f.mediaType)
	if f.mayBeScan() {
		out.WarnOfPages("text in the image on ", []int{1}, " was not extracted; "+core.NeedsOCR)
		out.HardPages = []pipeline.HardPage{{Number: 1, Text: pipeline.TextPartial}}
	}
	return out, nil
}

// decode decodes a page, or returns nil. It also returns the file's bytes if that is its only page.
func (f *imageFile) decode(page int) (decoded image.Image, file []byte) {
	switch len(f.directories) {
	case 0:
		return decodeFile(f.data), f.data
	case 1:
		file = f.data
	}
	return decodeTIFF(f.data, f.directories[page]), file
}

// read returns the lines of each page. OCR may know an encoding that the decoders lack, so it gets the
// whole file if a page cannot be decoded.
func (f *imageFile) read() ([][]pdfLine, error) {
	errUndecoded := errors.New("the page cannot be decoded")
	pages := make([][]pdfLine, f.pages())
	for i := f.ocrPages.firstIndex(); i < len(pages); i++ {
		if err := f.ocrPages.job.CheckContext(); err != nil {
			return nil, err
		}
		found, err := f.ocrPages.read(i+1, 1, ocrInput{draw: func() (scan, error) {
			if decoded, file := f.decode(i); decoded != nil {
				return scanOfImage(decoded, file)
			}
			return scan{}, errUndecoded
		}})
		if isRange := f.ocrPages.plan().LastPage > 0; errors.Is(err, errUndecoded) && !isRange {
			f.ocrPages, f.undecoded = ocrPages{job: f.ocrPages.job}, true
			file := ocrInput{variant: "file", draw: func() (scan, error) { return scan{data: f.data}, nil }}
			return f.ocrPages.read(1, len(pages), file)
		}
		if err != nil {
			return nil, err
		}
		if len(found) > 0 {
			pages[i] = found[0]
		}
		if f.ocrPages.endsAfter(i+1, len(pages)) {
			break
		}
	}
	return pages, nil
}
