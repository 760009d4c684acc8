package pdf

import (
	"slices"
	"unicode"

	"github.com/klippa-app/go-pdfium/references"
	"github.com/klippa-app/go-pdfium/requests"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// maxLinkAreas bounds the areas of one page, with each of which every character is compared.
const maxLinkAreas = 500

// linkArea is a rectangle of a link annotation with a URI action.
type linkArea struct {
	box pdfBox
	url string
}

// readLinks keeps the text of a page that has links. The anchor text of a link is the characters in its area.
func (d *pdfDoc) readLinks(p *pdfPage, number int) {
	if d.linkCount > pipeline.MaxLinks || len(p.chars) > maxCachedBoxes {
		return
	}
	areas := d.linkAreas(p)
	if len(areas) == 0 {
		return
	}

	var text core.Line
	for i, r := range p.chars {
		if r == 0 || unicode.IsSpace(r) {
			continue
		}

		url, box := "", p.box(i, 0)
		if at := slices.IndexFunc(areas, func(a linkArea) bool { return a.box.hasCenterOf(box) }); at >= 0 {
			url = areas[at].url
		}
		text.AddLinked(string(r)+p.restored[i], core.RunStyle{}, url)
	}

	if d.linkedPages == nil {
		d.linkedPages = map[int]core.LinkedText{}
	}
	d.linkedPages[number] = text.Linked()
	d.linkCount += len(text.Links())
}

// linkAreas returns the areas of a page's links. It skips those that cannot be read, which must not cost the text.
func (d *pdfDoc) linkAreas(p *pdfPage) (areas []linkArea) {
	for next := 0; next < maxAnnotations && len(areas) < maxLinkAreas; {
		found, err := d.inst.FPDFLink_Enumerate(&requests.FPDFLink_Enumerate{Page: p.page, StartPos: next})
		if err != nil || found.Link == nil {
			break
		}
		next = *found.NextStartPos
		d.objectCount += 2 // the handles of the link and its action

		if url := d.linkURL(*found.Link); url != "" && len(url) <= pipeline.MaxURLBytes {
			for _, box := range d.linkBoxes(*found.Link) {
				areas = append(areas, linkArea{box, url})
			}
		}
	}
	return areas
}

func (d *pdfDoc) linkURL(link references.FPDF_LINK) string {
	action, err := d.inst.FPDFLink_GetAction(&requests.FPDFLink_GetAction{Link: link})
	if err != nil || action.Action == nil {
		return ""
	}

	uri, err := d.inst.FPDFAction_GetURIPath(&requests.FPDFAction_GetURIPath{Document: d.ref, Action: *action.Action})
	if err != nil || uri.URIPath == nil {
		return ""
	}
	return *uri.URIPath
}

// linkBoxes returns a link's QuadPoints, which it has if it spans lines, or else its Rect.
func (d *pdfDoc) linkBoxes(link references.FPDF_LINK) (boxes []pdfBox) {
	count, err := d.inst.FPDFLink_CountQuadPoints(&requests.FPDFLink_CountQuadPoints{Link: link})
	if err != nil {
		return nil
	}
	for i := range min(count.Count, maxLinkAreas) {
		quad, err := d.inst.FPDFLink_GetQuadPoints(&requests.FPDFLink_GetQuadPoints{Link: link, QuadIndex: i})
		if err == nil && quad.Points != nil {
			q := quad.Points
			boxes = append(boxes, boxBetween(q.X1, q.Y1, q.X2, q.Y2).union(boxBetween(q.X3, q.Y3, q.X4, q.Y4)))
		}
	}
	if len(boxes) > 0 {
		return boxes
	}

	r, err := d.inst.FPDFLink_GetAnnotRect(&requests.FPDFLink_GetAnnotRect{Link: link})
	if err != nil || r.Rect == nil {
		return nil
	}
	return []pdfBox{boxBetween(r.Rect.Left, r.Rect.Bottom, r.Rect.Right, r.Rect.Top)}
}

func boxBetween(x1, y1, x2, y2 float32) pdfBox {
	return pdfBox{min(x1, x2), min(y1, y2), max(x1, x2), max(y1, y2)}
}

// placeLinks gives the links of each page to its blocks.
func (d *pdfDoc) placeLinks(b *core.Builder) {
	for blocks := b.Blocks; len(blocks) > 0; {
		n := 1
		for n < len(blocks) && blocks[n].Page == blocks[0].Page {
			n++
		}
		core.LinkPage(b.Text.String(), blocks[:n], d.linkedPages[blocks[0].Page])
		blocks = blocks[n:]
	}
}
