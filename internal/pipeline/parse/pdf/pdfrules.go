package pdf

import (
	"github.com/klippa-app/go-pdfium/enums"
	"github.com/klippa-app/go-pdfium/requests"
)

const (
	ruleWidth      = 3    // in points; what is wider is a shape
	maxRules       = 512  // a page with more is a drawing
	maxRuleObjects = 5000 // that are looked at
)

// readRules finds the upright lines of the page. They part cells that stand closer than words do.
func (p *pdfPage) readRules() {
	n, err := p.inst.FPDFPage_CountObjects(&requests.FPDFPage_CountObjects{Page: p.page})
	if err != nil || n.Count > maxRuleObjects {
		return
	}
	for i := range n.Count {
		o, err := p.inst.FPDFPage_GetObject(&requests.FPDFPage_GetObject{Page: p.page, Index: i})
		if err != nil {
			continue
		}
		if t, err := p.inst.FPDFPageObj_GetType(&requests.FPDFPageObj_GetType{PageObject: o.PageObject}); err != nil || t.Type != enums.FPDF_PAGEOBJ_PATH {
			continue
		}
		if b, err := p.inst.FPDFPageObj_GetBounds(&requests.FPDFPageObj_GetBounds{PageObject: o.PageObject}); err == nil && b.Right-b.Left <= ruleWidth && b.Top-b.Bottom > 2*ruleWidth {
			p.rules = append(p.rules, pdfBox{b.Left, b.Bottom, b.Right, b.Top})
		}
	}
	if len(p.rules) > maxRules {
		p.rules = nil
	}
}

// ruledCells is [cellsOfWords] for a line that rules may cross.
func (p *pdfPage) ruledCells(words []pdfCell, l pdfLine, turn pdfTurn) []pdfCell {
	var crossing []float32
	for _, r := range p.rules {
		if turn == 0 && r.bottom <= l.base && r.top >= l.base+l.size*0.6 {
			crossing = append(crossing, (r.left+r.right)/2)
		}
	}
	var cells []pdfCell
	from := 0
	// One alone is the bar of a quotation, or parts columns of text. A table's has others beside it.
	for i := 1; i < len(words) && len(crossing) > 1; i++ {
		for _, x := range crossing {
			if words[i-1].right <= x && x <= words[i].left {
				cells, from = append(cells, cellsOfWords(words[from:i], l.size)...), i
				break
			}
		}
	}
	return append(cells, cellsOfWords(words[from:], l.size)...)
}
