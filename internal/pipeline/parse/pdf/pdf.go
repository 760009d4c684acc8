package pdf

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/klippa-app/go-pdfium"
	"github.com/klippa-app/go-pdfium/enums"
	pdfiumerrors "github.com/klippa-app/go-pdfium/errors"
	"github.com/klippa-app/go-pdfium/references"
	"github.com/klippa-app/go-pdfium/requests"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// maxBadPages is the number of consecutive failed pages after which parsing stops. Once the WebAssembly module
// has trapped, every page fails.
const maxBadPages = 10

// maxPDFParts bounds the lines and cells of a document, which take more memory than their text.
const maxPDFParts = 2_000_000

// Parse extracts the text of every page. Layout analysis joins lines into paragraphs and detects headings, from
// their positions and font sizes.
func (e *Engine) Parse(j *core.Job) (*pipeline.Parsed, error) {
	d, err := e.openDocument(j)
	if err != nil {
		return nil, err
	}
	defer d.close()

	// Read all pages before the layout, which compares them to find running headers and heading sizes.
	if err := d.readPages(); err != nil {
		return nil, err
	}
	if part := d.ocrPages.part; part != nil {
		return &pipeline.Parsed{MediaType: core.TypePDF, ScanPart: part}, nil
	}
	d.markBookmarks()

	b := j.NewBuilder()
	figures := newFigureFinder(d.graphics, len(d.pages))
	if err := layoutPages(b, d.pages, figures); err != nil {
		return nil, err
	}
	b.Page = len(d.pages)
	d.placeLinks(b)

	out := b.Done(core.TypePDF)
	out.Metadata = d.metadata()
	out.Title = out.Metadata["title"]
	d.reportPages(out)
	out.Warnings = slices.Concat(out.Warnings, d.skippedContentWarnings(), figures.warnings())
	return out, nil
}

// pdfOpenError maps the error codes of pdfium.
func pdfOpenError(err error) error {
	if errors.Is(err, pdfiumerrors.ErrPassword) || errors.Is(err, pdfiumerrors.ErrSecurity) {
		return core.Fail(core.ReasonEncryptedPDF, "the PDF is password-protected; save a copy without a password", err)
	}
	return core.Fail(core.ReasonMalformed, "the PDF is corrupt", err)
}

// countingReader is a random-access source that counts the bytes read from it.
type countingReader struct {
	*io.SectionReader
	read int64
}

// Read implements io.Reader.
func (p *countingReader) Read(b []byte) (int, error) {
	n, err := p.SectionReader.Read(b)
	p.read += int64(n)
	return n, err
}

// pdfDoc is an open document.
type pdfDoc struct {
	engine   *Engine
	job      *core.Job
	inst     pdfium.Pdfium
	source   *countingReader
	ref      references.FPDF_DOCUMENT
	form     references.FPDF_FORMHANDLE // "" without a form
	pages    [][]pdfLine
	ocrPages ocrPages

	graphics   map[int]*pageGraphics // by index, of the pages that may have figures
	shapeCount int

	linkedPages map[int]core.LinkedText // by number, the text of the pages that have links
	linkCount   int

	glyphNames  glyphNames
	objectCount int // of the pages that inst has read

	// Page numbers with missing text, by cause.
	damaged, pictures, mostlyPictures, unreadPictures, drawings, outlined, garbled, poorLayers, tooManyAnnotations []int
	illustrations                                                                                                  []int // with pictures of text that figures.ocr excludes

	inspector    inspector
	unchecked    []int // pages with pictures that were not inspected
	mayBePhotos  []int // pages without a text layer, of which OCR has read little or nothing
	readPictures []int // pages with a text layer, in whose pictures OCR has read a passage
}

// openDocument opens the source of a job. The caller must close the result.
func (e *Engine) openDocument(j *core.Job) (*pdfDoc, error) {
	d := &pdfDoc{
		engine:   e,
		job:      j,
		ocrPages: ocrPages{job: j},
		source:   &countingReader{SectionReader: io.NewSectionReader(j.In.Data, 0, j.In.Size)},

		inspector: inspector{pictures: map[pictureKey]int{}},
	}
	if err := d.open(); err != nil {
		d.close()
		return nil, err
	}
	return d, nil
}

func (d *pdfDoc) close() {
	if d.inst == nil {
		return
	}
	d.closeForm()
	_ = d.inst.Close() // fails only for what a trapped module has left open, which is discarded with it
	d.inst = nil
}

// open opens the document in a new instance of the module.
func (d *pdfDoc) open() error {
	inst, err := d.engine.instance(d.job.Ctx, d.job.Limits.PDFMemoryPages)
	if err != nil {
		return fmt.Errorf("parse: start PDF module: %w", err)
	}
	d.inst, d.objectCount = inst, 0
	return d.load()
}

// load loads the document. pdfium is faster with a byte slice but copies it, so only small sources are passed
// that way.
func (d *pdfDoc) load() error {
	from := &requests.OpenDocument{FileReader: d.source, FileReaderSize: d.source.Size()}
	if d.source.Size() <= d.job.Limits.WholeBytes/4 {
		raw, err := d.job.ReadAll()
		if err != nil {
			return err
		}
		from = &requests.OpenDocument{File: &raw}
	}
	doc, err := d.inst.OpenDocument(from)
	if err != nil {
		return pdfOpenError(err)
	}
	d.ref, d.source.read = doc.Document, 0
	d.openForm()
	return nil
}

// reopenIfLarge reopens the document once much of it has been read, because pdfium caches the images of all pages
// until it is closed. Its Go binding keeps a handle for each object until the whole instance is closed.
func (d *pdfDoc) reopenIfLarge() error {
	const maxObjectHandles = 300_000
	if d.objectCount > maxObjectHandles {
		d.close()
		return d.open()
	}

	if d.source.read <= d.job.Limits.WholeBytes {
		return nil
	}
	d.closeForm()
	if _, err := d.inst.FPDF_CloseDocument(&requests.FPDF_CloseDocument{Document: d.ref}); err != nil {
		return pdfOpenError(err)
	}
	return d.load()
}

// readPages reads the lines of all pages. A page that pdfium cannot read causes only a warning, unless the
// document has no text at all or maxBadPages fail in a row.
func (d *pdfDoc) readPages() error {
	count, err := d.inst.FPDF_GetPageCount(&requests.FPDF_GetPageCount{Document: d.ref})
	if err != nil {
		return core.Fail(core.ReasonMalformed, "the PDF is corrupt", err)
	}
	if count.PageCount > d.job.Limits.Pages {
		return core.TooManyPages(d.job.Limits)
	}

	var textBytes, parts, consecutiveFailures int
	for i := d.ocrPages.firstIndex(); i < count.PageCount; i++ {
		if err := d.job.CheckContext(); err != nil {
			return err
		}

		lines, err := d.page(i)
		if _, ok := errors.AsType[*pipeline.Error](err); ok {
			return err // an exceeded limit or an OCR failure, not a damaged page
		}
		if err != nil {
			d.damaged = append(d.damaged, i+1)
			consecutiveFailures++
			if consecutiveFailures == maxBadPages {
				break
			}
			lines = nil
		} else {
			consecutiveFailures = 0
			if err := d.reopenIfLarge(); err != nil {
				return err
			}
		}

		for _, l := range lines {
			textBytes += len(l.text)
			parts += 1 + len(l.cells) + l.table.cells()
		}
		if textBytes > d.job.Limits.TextBytes || parts > maxPDFParts {
			return core.TextTooLarge(d.job.Limits)
		}
		d.pages = append(d.pages, lines)

		if d.ocrPages.endsAfter(i+1, count.PageCount) {
			return nil
		}
	}

	if len(d.damaged) > 0 && textBytes == 0 {
		return core.Failf(core.ReasonMalformed, "none of the pages could be read")
	}
	if consecutiveFailures == maxBadPages {
		firstBadPage := len(d.pages) + 1 - (maxBadPages - 1)
		return core.Failf(core.ReasonMalformed, "the PDF is corrupt from page %d onwards", firstBadPage)
	}
	return nil
}

// metadata reads the document information dictionary. It ignores errors, because pdfium reports a missing entry
// as one.
func (d *pdfDoc) metadata() map[string]string {
	meta := map[string]string{}
	for tag, key := range map[string]string{
		"Title": "title", "Author": "author", "Subject": "subject", "Keywords": "keywords",
		"CreationDate": "created", "ModDate": "modified",
	} {
		res, err := d.inst.GetMetaData(&requests.GetMetaData{Document: d.ref, Tags: &[]string{tag}})
		if err != nil {
			continue
		}
		for _, t := range res.Tags {
			core.SetMeta(meta, key, t.Value)
		}
	}
	return meta
}

// reportPages adds the warnings about pages with missing text, and lists the hard pages.
func (d *pdfDoc) reportPages(out *pipeline.Parsed) {
	advice := ""
	if d.job.In.OCR == nil {
		advice = "; " + core.NeedsOCR
	}

	warn := out.WarnOfPages
	warn("", d.damaged, " could not be read")
	warn("no text layer: only images on ", d.pictures, advice)
	warn("an image covers ", d.mostlyPictures, ", and its text was not extracted"+advice)
	warn("text in the images on ", d.unreadPictures, " was not extracted"+advice)
	warn("text in the images on ", d.illustrations, " was not extracted"+core.FiguresAreOff)
	warn("the images on ", d.unchecked, " were "+core.UncheckedPicture)
	warn("text that is drawn as outlines on ", d.outlined, " was not extracted"+advice)
	warn("the fonts on ", d.garbled, " have no Unicode mapping, so text is missing or garbled"+advice)
	warn("the scanned text on ", d.poorLayers, " has many misread words"+advice)
	warn("some annotations and form fields on ", d.tooManyAnnotations, " were skipped: there are too many")
	warn("no text layer: only vector graphics on ", d.drawings, ", which may be outlined text"+advice)
	d.ocrPages.report(out)

	hard := d.ocrPages.hardPages()
	hard.mark(pipeline.TextRecognized, d.readPictures)
	hard.mark(pipeline.TextPartial, d.pictures, d.mostlyPictures, d.unreadPictures, d.outlined, d.drawings)
	hard.mark(pipeline.TextPartial, d.illustrations)
	hard.mark(pipeline.TextUnreliable, d.garbled, d.poorLayers)

	// A file without any text keeps its warnings, because they may be the explanation.
	if slices.ContainsFunc(out.Blocks, func(b pipeline.Block) bool { return b.Figure == nil }) {
		photos := slices.DeleteFunc(d.mayBePhotos, d.mayBeScan)
		out.DropPageWarnings(func(page int) bool { return slices.Contains(photos, page) })
		for _, page := range photos {
			delete(hard, page)
		}
	}
	out.HardPages = hard.sorted()
}

// skippedContentWarnings returns the warnings about content outside of the pages: XFA forms and attachments.
func (d *pdfDoc) skippedContentWarnings() []string {
	var out []string

	form, err := d.inst.FPDF_GetFormType(&requests.FPDF_GetFormType{Document: d.ref})
	if err == nil && form.FormType == enums.FPDF_FORMTYPE_XFA_FULL {
		out = append(out, "XFA form content is not supported; print the form to a new PDF")
	}

	n, err := d.inst.FPDFDoc_GetAttachmentCount(&requests.FPDFDoc_GetAttachmentCount{Document: d.ref})
	if err == nil && n.AttachmentCount > 0 {
		out = append(out, fmt.Sprintf("the PDF's attachments (%d) were skipped; add them as separate files",
			n.AttachmentCount))
	}
	return out
}
