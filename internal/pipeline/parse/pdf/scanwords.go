package pdf

import (
	"image"
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// scanSize is the font size that the body text of a scan is scaled to.
const scanSize = 10

// recognizedLines converts an OCR result to lines. If its words have positions, they get the same layout
// analysis as a text layer.
func recognizedLines(page core.Recognized, rules []image.Rectangle) []pdfLine {
	lines := placedLines(page.Words, rules)
	if lines == nil {
		startsParagraph := true
		for line := range strings.Lines(page.Text) {
			if line = core.Collapse(line); line != "" {
				lines = append(lines, pdfLine{text: line, startsParagraph: startsParagraph})
			}
			startsParagraph = line == ""
		}
	}
	return lines
}

// scanSpace maps the pixels of a scan to points, and undoes its skew.
type scanSpace struct{ scale, slope float32 }

func (s scanSpace) box(r image.Rectangle) pdfBox {
	x, y := float32(r.Min.X+r.Max.X)/2, float32(r.Min.Y+r.Max.Y)/2
	dx, dy := s.slope*y, s.slope*x
	return pdfBox{
		(float32(r.Min.X) + dx) * s.scale,
		(dy - float32(r.Max.Y)) * s.scale,
		(float32(r.Max.X) + dx) * s.scale,
		(dy - float32(r.Min.Y)) * s.scale,
	}
}

// wordMetrics estimates a word's font size and its descent below the baseline, from its height and letters.
func wordMetrics(w core.Word) (size, descent float32) {
	above, below := float32(0.53), float32(0)
	if strings.ContainsFunc(w.Text, func(r rune) bool { return !strings.ContainsRune("acemnorsuvwxzgpqy.,:;-", r) }) {
		above = 0.73
	}
	if strings.ContainsAny(w.Text, "gjpqy()[]") {
		below = 0.21
	} else if strings.ContainsAny(w.Text, ",;") {
		below = 0.13
	}
	size = float32(w.Box.Dy()) / (above + below)
	return size, size * below
}

func median(values []float32) float32 {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return values[len(values)/2]
}

func hasAlphanumeric(s string) bool {
	return strings.ContainsFunc(s, func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) })
}

// placedLines builds positioned lines from OCR words. It returns nil unless they run horizontally from left to
// right, because OCR reports the words of a rotated page in the image's coordinates.
func placedLines(words []core.Word, rules []image.Rectangle) []pdfLine {
	var groups [][]core.Word
	var sizes, slopes []float32
	backwards := 0
	for i, w := range words {
		if w.Text == "|" || w.Text == "" { // the remains of a rule
			continue
		}
		if n := len(groups) - 1; n < 0 || groups[n][0].Line != w.Line {
			groups = append(groups, nil)
		} else if last := words[i-1].Box; w.Box.Min.X < last.Max.X-w.Box.Dy()/2 || w.Box.Min.X < last.Max.X && !w.Box.Overlaps(last) {
			backwards++
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], w)
		if size, _ := wordMetrics(w); hasAlphanumeric(w.Text) {
			sizes = append(sizes, size)
		}
	}
	size := median(sizes)
	if size <= 0 || 4*backwards > len(words)-len(groups) {
		return nil
	}
	for _, g := range groups {
		a, b := g[0], g[len(g)-1]
		_, da := wordMetrics(a)
		_, db := wordMetrics(b)
		if run := float32(b.Box.Min.X+b.Box.Max.X-a.Box.Min.X-a.Box.Max.X) / 2; run > 10*size {
			slopes = append(slopes, (float32(b.Box.Max.Y-a.Box.Max.Y)-db+da)/run)
		}
	}
	space := scanSpace{scanSize / size, median(slopes)}
	boxes := make([]pdfBox, len(rules))
	for i, r := range rules {
		boxes[i] = space.box(r)
	}
	lines := make([]pdfLine, len(groups))
	for i, g := range groups {
		lines[i] = space.line(g, boxes)
	}
	lines = arrange(lines, boxes)
	for i := range lines {
		lines[i].offAxis = true // its positions are not those of the PDF's page
	}
	return lines
}

// line builds a line from OCR words. A line that is clearly larger than the body text becomes a heading.
func (s scanSpace) line(words []core.Word, rules []pdfBox) pdfLine {
	var cells []pdfCell
	var sizes, bases []float32
	for _, w := range words {
		box := s.box(w.Box)
		if size, descent := wordMetrics(w); hasAlphanumeric(w.Text) {
			sizes, bases = append(sizes, size*s.scale), append(bases, box.bottom+descent*s.scale)
		}
		if n := len(cells) - 1; n >= 0 && isCJKBreak(cells[n].text, w.Text) && box.left-cells[n].right < scanSize {
			cells[n].text, cells[n].right = cells[n].text+w.Text, box.right
			continue
		}
		cells = append(cells, pdfCell{text: w.Text, left: box.left, right: box.right})
	}
	l := pdfLine{size: scanSize, base: median(bases), scanned: true}
	if bases == nil {
		l.base = s.box(words[0].Box).bottom - 0.25*scanSize
	}
	size := median(sizes)
	if l.lastBase = l.base; size > 1.35*scanSize && len(words) > 1 {
		l.size = size
	}
	l.setWords(cells, crossing(rules, l))
	if l.size > scanSize && l.cells == nil {
		l.level = 2
	}
	return l
}
