package pdf

import (
	"errors"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/klippa-app/go-pdfium"
	"github.com/klippa-app/go-pdfium/references"
	"github.com/klippa-app/go-pdfium/requests"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// pdfPage is an open page.
type pdfPage struct {
	inst                 pdfium.Pdfium
	page                 requests.Page
	text                 references.FPDF_TEXTPAGE
	chars                []rune       // by pdfium's index; 0 for none
	tags                 map[int]int  // levels of headings by the id of their marked content
	rtl                  bool         // most of its letters are written from right to left
	rot                  rotation     // of its longest line
	rules, verticalRules []pdfBox     // all lines that are drawn, and the vertical ones
	strokes              []pdfBox     // the thin horizontal ones, from the bottom up
	struck               map[int]bool // by the index of a character
	images               []pdfBox
	boxes                []pdfBox       // of the characters that were asked for
	prefixes             map[int]string // written before a character, by its index

	// All words, those whose font does not say what they are, and those of these that look like none.
	words, unmapped, implausible int
	droppedGlyphs                bool // such glyphs were left out of lines from the right
}

// pdfLine is one line of a page, or a whole table.
// Places are in points, turned so that the text runs to the right; upwards is more.
type pdfLine struct {
	text            string
	cells           []pdfCell // in reading order; nil for a line without wide gaps
	words           []pdfCell // of a line without cells, until the page is arranged
	table           *pdfTable
	left, right     float32
	base, lastBase  float32 // baseline of its first and last line
	size            float32 // of the type; 0 when places are not known
	level           int8    // of the heading that tags or bookmarks make of it
	bold, rtl       bool
	startsParagraph bool // it opens a paragraph
	offAxis         bool // it runs in another direction than the page
	leader          bool // dots led from its text to a number
	scanned         bool // its size is an estimate
	notHeading      bool // it is no heading, whatever its type
}

// pdfCell is a word, or words that stand close to one another.
type pdfCell struct {
	text        string
	left, right float32
	rise        float32   // of its baseline over that of the line
	words       []pdfCell // nil for a single word
}

// softHyphen ends a line in the place of a hyphen that may divide a word.
const softHyphen = '\u00AD'

// page reads the lines of page i, counted from 0.
func (d *pdfDoc) page(i int) (lines []pdfLine, err error) {
	loaded, err := d.inst.FPDF_LoadPage(&requests.FPDF_LoadPage{Document: d.ref, Index: i})
	if err != nil {
		return nil, err
	}
	defer func() {
		_, cerr := d.inst.FPDF_ClosePage(&requests.FPDF_ClosePage{Page: loaded.Page})
		err = errors.Join(err, cerr)
	}()
	p := &pdfPage{inst: d.inst, page: requests.Page{ByReference: &loaded.Page}, struck: map[int]bool{}}
	t, err := d.inst.FPDFText_LoadPage(&requests.FPDFText_LoadPage{Page: p.page})
	if err != nil {
		return nil, err
	}
	defer func() {
		_, cerr := d.inst.FPDFText_ClosePage(&requests.FPDFText_ClosePage{TextPage: t.TextPage})
		err = errors.Join(err, cerr)
	}()
	p.text = t.TextPage
	if err := p.readChars(d.job.Limits); err != nil {
		return nil, err
	}
	p.readTags()
	p.readObjects()
	p.markSuperscripts()
	if lines, err = d.withOCRText(p, i+1, p.lines()); err != nil {
		return nil, err
	}
	if lines, err = d.withAnnotations(p, i+1, lines); err != nil {
		return nil, err
	}
	return arrange(lines, p.rotatedRules()), nil
}

// readChars asks for the characters one by one: the text that pdfium gives as a whole
// lacks some, and then places belong to other characters.
func (p *pdfPage) readChars(lim core.Limits) error {
	n, err := p.inst.FPDFText_CountChars(&requests.FPDFText_CountChars{TextPage: p.text})
	if err != nil || n.Count <= 0 {
		return err
	}
	if n.Count > lim.TextBytes {
		return core.TextTooLarge(lim)
	}
	p.chars, p.boxes = make([]rune, n.Count), make([]pdfBox, min(n.Count, maxCachedBoxes))
	ask := &requests.FPDFText_GetUnicode{TextPage: p.text}
	for i := range p.chars {
		ask.Index = i
		c, err := p.inst.FPDFText_GetUnicode(ask)
		if err != nil {
			return err
		}
		r := rune(min(c.Unicode, unicode.MaxRune))
		switch {
		case r == 2 && p.isHyphen(i), r == 0xFFFE:
			r = softHyphen
		case r == softHyphen:
			r = '-' // some fonts call their hyphen so; what is on the page is seen
		case utf16.IsSurrogate(r) && i > 0 && utf16.IsSurrogate(p.chars[i-1]):
			p.chars[i-1], r = utf16.DecodeRune(p.chars[i-1], r), 0
		}
		p.chars[i] = r
	}
	p.restoreMinus()
	right, left := countDirections(p.chars)
	p.rtl = right > left
	return nil
}

func (p *pdfPage) isHyphen(i int) bool {
	h, err := p.inst.FPDFText_IsHyphen(&requests.FPDFText_IsHyphen{TextPage: p.text, Index: i})
	return err == nil && h.IsHyphen
}

// lines splits the characters. pdfium puts no line feed behind a divided word.
func (p *pdfPage) lines() []pdfLine {
	var out []pdfLine
	var rots []rotation
	from, longest := 0, 0
	for i, r := range p.chars {
		if r != '\n' && r != softHyphen && i < len(p.chars)-1 {
			continue
		}
		for _, to := range p.lineEnds(from, i+1) {
			l, rot := p.line(from, to)
			if n := len(out); l.text != "" && (n == 0 || !out[n-1].appendFragment(l)) {
				out, rots = append(out, l), append(rots, rot)
			}
			if from = to; len(l.text) > longest {
				longest, p.rot = len(l.text), rot
			}
		}
	}
	for i, l := range out {
		downwards := l.right-l.left < 1.5*l.size && len(l.text) > 2*utf8.UTFMax && runeCount(l.text)*2 < len(l.text)
		out[i].offAxis = rots[i] != p.rot || downwards
	}
	return out
}

// lineEnds parts the characters [from, to) where they jump to another height: pdfium takes single
// digits below one another for a line that runs downwards, which only Chinese and Japanese do.
func (p *pdfPage) lineEnds(from, to int) []int {
	const firstIdeograph = 0x2E80
	words, _ := p.wordsIn(from, to)
	if len(words) == 0 || slices.Max(p.chars[from:to]) >= firstIdeograph {
		return []int{to}
	}
	jumps := func(a, b pdfLine) bool { return max(a.base-b.base, b.base-a.base) > 0.8*max(a.size, b.size) }
	before, _ := p.charMetrics(words[0][0])
	if last, _ := p.charMetrics(words[len(words)-1][1] - 1); !jumps(before, last) {
		return []int{to}
	}
	var ends []int
	for _, w := range words {
		for i := w[0]; i < w[1]; i++ {
			at, _ := p.charMetrics(i)
			if jumps(before, at) {
				ends = append(ends, i)
			}
			before = at
		}
	}
	return append(ends, to)
}

// appendFragment adds next to the line if it is more of it: pdfium ends a line at raised or lowered signs.
func (l *pdfLine) appendFragment(next pdfLine) bool {
	const longest = 2000 // bytes; each addition copies the line
	size, gap := max(l.size, next.size), next.left-l.right
	if l.rtl || next.rtl || gap < -size/3 || gap > size*cellGap ||
		max(l.base-next.base, next.base-l.base) >= size*0.6 ||
		len(l.text) > longest {
		return false
	}
	cells, more := l.allCells(), next.allCells()
	last := &cells[len(cells)-1]
	sameWord := min(l.size, next.size) < size*0.9 || max(l.base-next.base, next.base-l.base) < size/10
	if gap > size*0.15 || !sameWord ||
		!hasLetter(last.text[strings.LastIndexByte(last.text, ' ')+1:]) && unicode.IsDigit(rune(more[0].text[0])) {
		last.text += " " // the number of a footnote is no digit of the number before it
	}
	last.text, last.right, last.words = last.text+more[0].text, more[0].right, nil
	l.leader = l.leader || next.leader
	if len(next.text) > len(l.text) {
		l.size, l.base, l.lastBase, l.bold = next.size, next.base, next.lastBase, l.bold && next.bold
	}
	l.setCells(append(cells, more[1:]...))
	return true
}

// wordsIn finds the words among the characters [from, to), and the longest of them.
func (p *pdfPage) wordsIn(from, to int) (words [][2]int, longest [2]int) {
	for i := from; i < to; i++ {
		if p.chars[i] == 0 || unicode.IsSpace(p.chars[i]) {
			continue
		}
		w := [2]int{i, i}
		for ; i < to && !unicode.IsSpace(p.chars[i]); i++ {
			if p.chars[i] != 0 {
				w[1] = i + 1
			}
		}
		if words = append(words, w); w[1]-w[0] > longest[1]-longest[0] {
			longest = w
		}
	}
	return words, longest
}

// line reads the characters [from, to). Its type is that of its longest word, since the first
// may be a bullet or an initial.
func (p *pdfPage) line(from, to int) (pdfLine, rotation) {
	spans, longest := p.wordsIn(from, to)
	if len(spans) == 0 {
		return pdfLine{}, 0
	}
	typical := (longest[0] + longest[1] - 1) / 2
	l, rot := p.charMetrics(typical)
	l.bold = p.isBold(typical) && p.isBold(spans[0][0]) && p.isBold(spans[len(spans)-1][0])
	l.level = p.taggedLevel(typical)
	if rot == 0 {
		p.markStruck(from, to, l)
	}
	words := make([]pdfCell, 0, len(spans))
	for _, w := range p.splitTightWords(spans, rot, l.size) {
		words = p.appendWord(words, w[0], w[1], rot, l.size)
		p.countMapped((w[0]+w[1])/2, words[len(words)-1].text)
	}
	for i, bottom := 0, p.box(typical, rot).bottom; i < len(words); i++ {
		words[i].rise -= bottom
		if max(words[i].rise, -words[i].rise) < 0.3*l.size {
			words[i].rise = 0 // fonts differ in their descent
		}
	}
	right, left := countDirections(p.chars[from:to])
	if l.rtl = right > left || p.rtl && (right > 0 || left == 0); right > 0 {
		l.setCells(cellsOfGlyphs(p.glyphs(from, to, rot), l.size, l.rtl))
	} else {
		l.setWords(words, p.crossing(l, rot))
	}
	return l, rot
}

// appendWord adds the characters [from, to). Where they are too wide for one word, pdfium has
// overlooked a gap, as it does between cells of one digit.
func (p *pdfPage) appendWord(words []pdfCell, from, to int, rot rotation, size float32) []pdfCell {
	word := func(from, to int) pdfCell {
		first, last := p.box(from, rot), p.box(to-1, rot)
		return pdfCell{
			text:  p.textOf(from, to),
			left:  min(first.left, last.left),
			right: max(first.right, last.right),
			rise:  min(first.bottom, last.bottom),
		}
	}
	whole := word(from, to)
	if whole.right-whole.left <= size*0.7*float32(to-from) || size <= 0 {
		return append(words, whole)
	}
	before := p.box(from, rot)
	for i := from + 1; i < to; i++ {
		if p.chars[i] == 0 {
			continue
		}
		at := p.box(i, rot)
		if at.left-before.right > size*cellGap {
			words, from = append(words, word(from, i)), i
		}
		before = at
	}
	return append(words, word(from, to))
}

func (p *pdfPage) countMapped(i int, word string) {
	p.words++
	if p.isUnmapped(i) {
		p.unmapped++
		if !looksLikeWord(word) {
			p.implausible++
		}
	}
}

// isUnmapped tells that the font does not say what a character is: pdfium gives its code.
func (p *pdfPage) isUnmapped(i int) bool {
	e, err := p.inst.FPDFText_HasUnicodeMapError(&requests.FPDFText_HasUnicodeMapError{TextPage: p.text, Index: i})
	return err == nil && e.HasUnicodeMapError
}

// charMetrics tells the baseline, size and direction of a character.
func (p *pdfPage) charMetrics(i int) (l pdfLine, rot rotation) {
	m, err1 := p.inst.FPDFText_GetMatrix(&requests.FPDFText_GetMatrix{TextPage: p.text, Index: i})
	font, err2 := p.inst.FPDFText_GetFontSize(&requests.FPDFText_GetFontSize{TextPage: p.text, Index: i})
	at, err3 := p.inst.FPDFText_GetCharOrigin(&requests.FPDFText_GetCharOrigin{TextPage: p.text, Index: i})
	if errors.Join(err1, err2, err3) != nil {
		return l, 0
	}
	angle := math.Atan2(float64(m.Matrix.B)*font.FontSize, float64(m.Matrix.A)*font.FontSize)
	rot = rotation(int(math.Round(angle/(math.Pi/2))) & 3)
	_, l.base = rot.point(float32(at.X), float32(at.Y))
	l.lastBase = l.base
	l.size = float32(math.Abs(font.FontSize) * math.Hypot(float64(m.Matrix.C), float64(m.Matrix.D)))
	// Fonts that are drawn by the file itself have units of their own.
	if box := p.box(i, rot); box.top-box.bottom > 4*l.size || box.top-box.bottom < l.size/4 && box.top > box.bottom {
		l.size = box.top - box.bottom
	}
	if !(l.size < 1e6) { // also when it is no number
		l.size = 0
	}
	return l, rot
}

func (p *pdfPage) isBold(i int) bool {
	f, err := p.inst.FPDFText_GetFontInfo(&requests.FPDFText_GetFontInfo{TextPage: p.text, Index: i})
	if err != nil {
		return false
	}
	const forceBold = 1 << 18
	name := strings.ToLower(f.FontName)
	for _, sign := range []string{"bold", "black", "heavy", "demi", "-medi", "cmbx", "sfbx"} {
		if strings.Contains(name, sign) && !strings.Contains(name, "-medium") {
			return true
		}
	}
	return f.Flags&forceBold != 0
}

// pdfBox is a rectangle.
type pdfBox struct{ left, bottom, right, top float32 }

// box is where a character stands, by its font and not by its shape.
func (p *pdfPage) box(i int, rot rotation) pdfBox {
	if i < len(p.boxes) && p.boxes[i] != (pdfBox{}) {
		return rot.box(p.boxes[i])
	}
	b, err := p.inst.FPDFText_GetLooseCharBox(&requests.FPDFText_GetLooseCharBox{TextPage: p.text, Index: i})
	if err != nil {
		return pdfBox{}
	}
	box := pdfBox{b.Rect.Left, b.Rect.Bottom, b.Rect.Right, b.Rect.Top}
	if i < len(p.boxes) {
		p.boxes[i] = box
	}
	return rot.box(box)
}

const maxCachedBoxes = 100_000

// rotation is by how many quarters text is turned to the left.
type rotation int

func (t rotation) point(x, y float32) (float32, float32) {
	for range t {
		x, y = y, -x
	}
	return x, y
}

func (t rotation) box(b pdfBox) pdfBox {
	x1, y1 := t.point(b.left, b.bottom)
	x2, y2 := t.point(b.right, b.top)
	return pdfBox{min(x1, x2), min(y1, y2), max(x1, x2), max(y1, y2)}
}
