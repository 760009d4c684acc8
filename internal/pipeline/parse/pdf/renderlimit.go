package pdf

import (
	"github.com/klippa-app/go-pdfium/enums"
	"github.com/klippa-app/go-pdfium/references"
	"github.com/klippa-app/go-pdfium/requests"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// maxSourcePixels is more than a scan of A0 at 400 dpi has. A larger picture would only use up the time or the
// memory of a worker, although its file can be small.
const maxSourcePixels = 250_000_000

// checkPictureSizes refuses a page by the declared size of its pictures, before any is decoded. It does not see those
// in patterns and annotations, which only the sandbox's limits stop.
func (p *pdfPage) checkPictureSizes() error {
	const maxObjects = 100_000

	n, err := p.inst.FPDFPage_CountObjects(&requests.FPDFPage_CountObjects{Page: p.page})
	if err != nil {
		return err
	}
	var objects []references.FPDF_PAGEOBJECT
	for i := range min(n.Count, maxObjects) {
		if o, err := p.inst.FPDFPage_GetObject(&requests.FPDFPage_GetObject{Page: p.page, Index: i}); err == nil {
			objects = append(objects, o.PageObject)
		}
	}

	// The list grows by the contents of each form.
	for i := 0; i < len(objects); i++ {
		kind, err := p.inst.FPDFPageObj_GetType(&requests.FPDFPageObj_GetType{PageObject: objects[i]})
		switch {
		case err != nil:
		case kind.Type == enums.FPDF_PAGEOBJ_FORM:
			objects = append(objects, p.contentsOfForm(objects[i], maxObjects-len(objects))...)
		case kind.Type == enums.FPDF_PAGEOBJ_IMAGE:
			size, err := p.inst.FPDFImageObj_GetImagePixelSize(
				&requests.FPDFImageObj_GetImagePixelSize{ImageObject: objects[i]})
			if err == nil && uint64(size.Width)*uint64(size.Height) > maxSourcePixels {
				return core.Failf(pipeline.ReasonImageTooLarge,
					"the page has a picture of %d by %d pixels", size.Width, size.Height)
			}
		}
	}
	return nil
}

// contentsOfForm returns up to limit objects of a form XObject.
func (p *pdfPage) contentsOfForm(form references.FPDF_PAGEOBJECT, limit int) (objects []references.FPDF_PAGEOBJECT) {
	n, err := p.inst.FPDFFormObj_CountObjects(&requests.FPDFFormObj_CountObjects{PageObject: form})
	if err != nil {
		return nil
	}
	for i := range min(n.Count, limit) {
		o, err := p.inst.FPDFFormObj_GetObject(&requests.FPDFFormObj_GetObject{PageObject: form, Index: uint64(i)})
		if err == nil {
			objects = append(objects, o.PageObject)
		}
	}
	return objects
}
