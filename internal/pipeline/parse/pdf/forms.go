package pdf

import (
	"html"
	"slices"
	"strings"

	"github.com/klippa-app/go-pdfium/enums"
	"github.com/klippa-app/go-pdfium/references"
	"github.com/klippa-app/go-pdfium/requests"
	"github.com/klippa-app/go-pdfium/structs"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// maxAnnotations bounds the fields, notes and links of one page.
const maxAnnotations = 5000

// Checkbox symbols. Unchecked boxes are written too, because "yes no" alone would be meaningless.
const (
	checkedBox   = "☒"
	uncheckedBox = "☐"
)

// openForm initializes the form environment, which is needed because a field's value may be stored outside of
// its page. pdfium requires the drawing callbacks, although nothing is drawn.
func (d *pdfDoc) openForm() {
	if t, err := d.inst.FPDF_GetFormType(
		&requests.FPDF_GetFormType{Document: d.ref},
	); err != nil ||
		t.FormType == enums.FPDF_FORMTYPE_NONE {
		return
	}
	form, err := d.inst.FPDFDOC_InitFormFillEnvironment(&requests.FPDFDOC_InitFormFillEnvironment{
		Document: d.ref,
		FormFillInfo: structs.FPDF_FORMFILLINFO{
			FFI_Invalidate:         func(references.FPDF_PAGE, float64, float64, float64, float64) {},
			FFI_SetCursor:          func(enums.FXCT) {},
			FFI_SetTimer:           func(int, func(int)) int { return 0 },
			FFI_KillTimer:          func(int) {},
			FFI_GetLocalTime:       func() structs.FPDF_SYSTEMTIME { return structs.FPDF_SYSTEMTIME{} },
			FFI_GetPage:            func(references.FPDF_DOCUMENT, int) *references.FPDF_PAGE { return nil },
			FFI_GetRotation:        func(references.FPDF_PAGE) enums.FPDF_PAGE_ROTATION { return enums.FPDF_PAGE_ROTATION_NONE },
			FFI_ExecuteNamedAction: func(string) {},
		},
	})
	if err == nil {
		d.form = form.FormHandle
	}
}

func (d *pdfDoc) closeForm() {
	if d.form != "" {
		_, _ = d.inst.FPDFDOC_ExitFormFillEnvironment(&requests.FPDFDOC_ExitFormFillEnvironment{FormHandle: d.form})
		d.form = ""
	}
}

// withAnnotations inserts the values of form fields at their positions among the lines, and appends notes after them.
func (d *pdfDoc) withAnnotations(p *pdfPage, number int, lines []pdfLine) ([]pdfLine, error) {
	n, err := d.inst.FPDFPage_GetAnnotCount(&requests.FPDFPage_GetAnnotCount{Page: p.page})
	if err != nil {
		return nil, err
	}
	if n.Count > maxAnnotations {
		d.tooManyAnnotations = append(d.tooManyAnnotations, number)
	}
	var notes []pdfLine
	total := 0
	for i := range min(n.Count, maxAnnotations) {
		a, err := d.inst.FPDFPage_GetAnnot(&requests.FPDFPage_GetAnnot{Page: p.page, Index: i})
		if err != nil {
			continue // a null in the list
		}
		text, shown := d.annotation(a.Annotation)
		r, err := d.inst.FPDFAnnot_GetRect(&requests.FPDFAnnot_GetRect{Annotation: a.Annotation})
		switch text = core.Collapse(text); {
		case text == "":
		case shown && err == nil:
			lines = placeValue(lines, text, p.rot.box(pdfBox{r.Rect.Left, r.Rect.Bottom, r.Rect.Right, r.Rect.Top}))
		default:
			notes = append(notes, pdfLine{text: text, startsParagraph: true})
		}
		if _, err := d.inst.FPDFPage_CloseAnnot(&requests.FPDFPage_CloseAnnot{Annotation: a.Annotation}); err != nil {
			return nil, err
		}
		total += len(text)
		if total > d.job.Limits.TextBytes {
			return nil, core.TextTooLarge(d.job.Limits)
		}
	}
	return append(lines, notes...), nil
}

// annotation returns the text of a field or note, and whether it is displayed on the page.
func (d *pdfDoc) annotation(a references.FPDF_ANNOTATION) (text string, shown bool) {
	kind, err := d.inst.FPDFAnnot_GetSubtype(&requests.FPDFAnnot_GetSubtype{Annotation: a})
	if err != nil || kind.Subtype == enums.FPDF_ANNOT_SUBTYPE_LINK || kind.Subtype == enums.FPDF_ANNOT_SUBTYPE_POPUP {
		return "", false
	}
	if f, err := d.inst.FPDFAnnot_GetFlags(
		&requests.FPDFAnnot_GetFlags{Annotation: a},
	); err == nil &&
		f.Flags&enums.FPDF_ANNOT_FLAG_HIDDEN != 0 {
		return "", false
	}
	if kind.Subtype == enums.FPDF_ANNOT_SUBTYPE_WIDGET {
		return d.fieldValue(a), true
	}
	if text = d.entry(a, "Contents"); text == "" {
		text = noteText(d.entry(a, "RC"))
	}
	return text, kind.Subtype == enums.FPDF_ANNOT_SUBTYPE_FREETEXT
}

// noteText strips the tags from the rich text of a note.
func noteText(rich string) string {
	var b strings.Builder
	for part := range strings.SplitSeq(rich, "<") {
		tag, text, found := strings.Cut(part, ">")
		if !found {
			text = tag
		} else if tag == "/p" || strings.HasPrefix(tag, "br") {
			b.WriteByte(' ')
		}
		b.WriteString(text)
	}
	return html.UnescapeString(b.String())
}

func (d *pdfDoc) entry(a references.FPDF_ANNOTATION, key string) string {
	v, err := d.inst.FPDFAnnot_GetStringValue(&requests.FPDFAnnot_GetStringValue{Annotation: a, Key: key})
	if err != nil {
		return ""
	}
	return strings.Trim(v.Value, "\x00")
}

func (d *pdfDoc) fieldValue(a references.FPDF_ANNOTATION) string {
	t, err := d.inst.FPDFAnnot_GetFormFieldType(&requests.FPDFAnnot_GetFormFieldType{FormHandle: d.form, Annotation: a})
	if err != nil || t.FormFieldType <= enums.FPDF_FORMFIELD_TYPE_UNKNOWN {
		return d.orphanFieldValue(a)
	}
	switch t.FormFieldType {
	case enums.FPDF_FORMFIELD_TYPE_PUSHBUTTON, enums.FPDF_FORMFIELD_TYPE_SIGNATURE:
		return ""
	case enums.FPDF_FORMFIELD_TYPE_CHECKBOX, enums.FPDF_FORMFIELD_TYPE_RADIOBUTTON:
		state := d.entry(a, "AS") // what viewers show; the value of a radio button is that of its group
		if state == "" && t.FormFieldType == enums.FPDF_FORMFIELD_TYPE_CHECKBOX {
			state = d.entry(a, "V")
		}
		return boxOfState(state)
	case enums.FPDF_FORMFIELD_TYPE_COMBOBOX, enums.FPDF_FORMFIELD_TYPE_LISTBOX:
		if labels := d.selectedLabels(a); labels != "" {
			return labels
		}
	default:
		f, err := d.inst.FPDFAnnot_GetFormFieldFlags(&requests.FPDFAnnot_GetFormFieldFlags{
			FormHandle: d.form,
			Annotation: a,
		})
		if err == nil && f.Flags&passwordField != 0 {
			return ""
		}
	}
	v, err := d.inst.FPDFAnnot_GetFormFieldValue(&requests.FPDFAnnot_GetFormFieldValue{
		FormHandle: d.form,
		Annotation: a,
	})
	if err != nil {
		return d.entry(a, "V")
	}
	return v.FormFieldValue
}

// passwordField is the flag of a field whose value no viewer shows.
const passwordField = 1 << 13

// orphanFieldValue reads a field that the form does not list, which happens when PDFs are merged.
func (d *pdfDoc) orphanFieldValue(a references.FPDF_ANNOTATION) string {
	if f, err := d.inst.FPDFAnnot_GetNumberValue(
		&requests.FPDFAnnot_GetNumberValue{Annotation: a, Key: "Ff"},
	); err == nil &&
		int(f.Value)&passwordField != 0 {
		return ""
	}
	if state := d.entry(a, "AS"); state != "" && d.entry(a, "FT") != "Tx" {
		return boxOfState(state)
	}
	return d.entry(a, "V")
}

func boxOfState(state string) string {
	if state == "" || state == "Off" {
		return uncheckedBox
	}
	return checkedBox
}

// selectedLabels returns the labels of a list's selected options. Their values may be just codes.
func (d *pdfDoc) selectedLabels(a references.FPDF_ANNOTATION) string {
	n, err := d.inst.FPDFAnnot_GetOptionCount(&requests.FPDFAnnot_GetOptionCount{FormHandle: d.form, Annotation: a})
	if err != nil {
		return ""
	}
	var labels []string
	for i := range min(n.OptionCount, maxAnnotations) {
		if s, err := d.inst.FPDFAnnot_IsOptionSelected(
			&requests.FPDFAnnot_IsOptionSelected{FormHandle: d.form, Annotation: a, Index: i},
		); err != nil ||
			!s.IsOptionSelected {
			continue
		}
		if l, err := d.inst.FPDFAnnot_GetOptionLabel(
			&requests.FPDFAnnot_GetOptionLabel{FormHandle: d.form, Annotation: a, Index: i},
		); err == nil {
			labels = append(labels, l.OptionLabel)
		}
	}
	return strings.Join(labels, ", ")
}

// placeValue inserts a value into the nearest line at its height, or else after the nearest line above it.
func placeValue(lines []pdfLine, text string, box pdfBox) []pdfLine {
	value := pdfCell{text: text, left: box.left, right: box.right}
	beside, above := -1, -1
	var nearestBeside, nearestAbove float32
	for i, l := range lines {
		if l.size <= 0 {
			continue
		}
		across := max(gapBetween(pdfCell{left: l.left, right: l.right}, value), 0)
		switch middle := l.base + l.size/3; {
		case middle > box.top:
			if score := middle - box.top + across/4; above < 0 || score < nearestAbove {
				above, nearestAbove = i, score
			}
		case middle >= box.bottom:
			if text != checkedBox && text != uncheckedBox && (l.left >= box.right-l.size) != l.rtl {
				across += 10 * l.size // a label usually precedes its value
			}
			if score := across + box.top - middle; beside < 0 || score < nearestBeside {
				beside, nearestBeside = i, score
			}
		}
	}
	if beside >= 0 {
		lines[beside].insert(value)
		if beside+1 < len(lines) && !startsLower(lines[beside+1].text) {
			lines[beside+1].startsParagraph = true
		}
		return lines
	}
	if above < 0 && len(lines) > 0 && lines[0].size <= 0 {
		above = len(lines) - 1
	}
	size := min(box.top-box.bottom, 8) // small, so that it is not taken for a heading
	l := pdfLine{
		text:     text,
		left:     box.left,
		right:    box.right,
		base:     box.top - size,
		lastBase: box.top - size,
		size:     size,
	}
	return slices.Insert(lines, above+1, l)
}

// insert inserts a value among the cells of a line. A checkbox joins the text after it if that is close, and
// other values join the label before them.
func (l *pdfLine) insert(value pdfCell) {
	cells := l.allCells()
	at := slices.IndexFunc(cells, func(c pdfCell) bool { return (c.left > value.left) != l.rtl })
	if at < 0 {
		at = len(cells)
	}
	box := value.text == checkedBox || value.text == uncheckedBox
	switch {
	case box && at < len(cells) && gapBetween(value, cells[at]) < 2*l.size:
		cells[at] = mergeCells([]pdfCell{value, cells[at]})
	case at > 0 && (strings.HasSuffix(cells[at-1].text, ":") || gapBetween(cells[at-1], value) < 0):
		cells[at-1] = mergeCells([]pdfCell{cells[at-1], value})
	default:
		cells = slices.Insert(cells, at, value)
	}
	l.setCells(cells)
	l.bold, l.startsParagraph = false, l.startsParagraph || !startsLower(l.text)
}
