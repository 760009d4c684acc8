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

// pdfPage is an open page. Characters are identified by their index in pdfium's text page.
type pdfPage struct {
	inst pdfium.Pdfium
	page requests.Page
	text references.FPDF_TEXTPAGE

	bounds      pdfBox // of what is visible
	objectCount int
	fonts       map[string]pdfFont // cache of [pdfPage.fontOf]

	chars    []rune         // 0 where an index has no character of its own
	boxes    []pdfBox       // cache of [pdfPage.box]
	struck   map[int]bool   // the characters that are struck through
	backward map[int]bool   // see [pdfPage.reverseBackwardText]
	clipped  map[int]bool   // the last visible characters before hidden ones
	prefixes map[int]string // text to insert before a character, such as "^" before a superscript
	restored map[int]string // for a glyph that was identified by its name, the letters after the first
	tags     map[int]int    // heading levels by marked-content id
	rtl      bool           // most letters are in a right-to-left script
	rot      rotation       // direction of most text

	drawings      []references.FPDF_PAGEOBJECT // the objects at the top level that are not text
	rules         []pdfBox                     // all drawn lines
	verticalRules []pdfBox
	strokes       []pdfBox        // thin horizontal rules, from the bottom up, which may strike through text
	edges         map[pdfBox]bool // the rules that belong to a shape, and so strike nothing
	images        []pdfBox
	shapes        []pageShape // everything but text, for finding figures
	pictures      int         // among the shapes, without icons

	// For the [inspector].
	placedImages    []placedImage // of any size
	isTiled         bool          // see [pdfPage.joinTiles]
	outlineSegments int           // of the paths that may be letters

	// Statistics for [pdfPage.garbledShare].
	words         int
	nullChars     int  // glyphs that are mapped to U+0000
	unmapped      int  // words in a font without a Unicode mapping
	implausible   int  // unmapped words whose character codes do not read as a word
	droppedGlyphs bool // unmapped glyphs were dropped from right-to-left lines
}

// pdfLine is one line of a page, or a whole table.
type pdfLine struct {
	text  string
	cells []pdfCell // in reading order; nil for a line without wide gaps
	words []pdfCell // only for a line without cells, and only until the page is arranged
	table *pdfTable

	figure  *pdfFigure // the line stands for a figure
	ocrArea int8       // the number from 1 of the image that OCR found the line in; 0 for none

	left, right    float32
	base, lastBase float32 // first and last baseline, which differ for a table or an address block
	size           float32 // font size; 0 if the position is unknown
	depth          float32 // distance from the top or bottom edge as a share of the page's height; 0 if it is unknown

	font      string // its name, if the whole line has one font
	leadWords int32  // if only the title at the start of a numbered line has that font, its words with the number

	turn      rotation // from the coordinates of a rotated line to those of the page
	slanted   bool     // the line is neither level nor upright
	foot      pdfBox   // of a line that slants upwards, its first character
	stamp     bool     // a watermark, or a notice in the margin
	unmapped  bool     // its main font has no Unicode mapping
	roughSize bool     // the size was estimated from glyphs

	level           int8 // heading level from tags, bookmarks or [markSections]; 0 for none
	bold, rtl       bool
	startsParagraph bool
	offAxis         bool // the line is rotated against the page, or has other coordinates
	leader          bool // the line had a dot leader, as in a table of contents
	scanned         bool // the line is from OCR, so its size is an estimate
	inCaption       bool // the line is part of the caption of a figure
	notHeading      bool // the line is never a heading, whatever its font
}

// pdfCell is a word, or a run of words without a wide gap.
type pdfCell struct {
	text        string
	left, right float32
	rise        float32   // offset of its baseline above the line's
	words       []pdfCell // nil for a single word
	clipped     bool      // the text after the word is hidden, as where it overflows a cell
}

// softHyphen marks a hyphen at the end of a line that may split a word. [spellingCounts.join] resolves it.
const softHyphen = '\u00AD'

// Thresholds for building lines from characters, in ems.
const (
	// minLineJump is the baseline shift that starts a new line. Superscripts and subscripts shift less.
	minLineJump = 0.8
	// maxFragmentShift is the largest baseline shift between the fragments of one line.
	maxFragmentShift = 0.6
	// maxScriptSize is the size below which a fragment is a superscript or subscript of its neighbor.
	maxScriptSize = 0.9
	// minFragmentSpace is the gap between two fragments above which they are separate words.
	minFragmentSpace = 0.15
	// minRise is the smallest offset of a word from its line that counts. Fonts differ in their descent.
	minRise = 0.3
	// maxSizeMismatch is the largest plausible factor between a font's size and the height of a character's box.
	maxSizeMismatch = 4
	// maxCharWidth is the average character width above which a word may hide a gap between cells.
	maxCharWidth = 0.7
	// maxVerticalWidth is the width below which a line of several ideographs must run downwards.
	maxVerticalWidth = 1.5
)

// minJoinedDigits is the length from which a gap between two numbers hardly shows in their average character width.
const minJoinedDigits = 6

// distance returns the absolute difference of two coordinates.
func distance(a, b float32) float32 { return max(a-b, b-a) }

// page returns the lines of the page with the zero-based index i, in reading order.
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

	defer func() { err = errors.Join(err, p.closeText()) }()
	if err := d.loadText(p, i); err != nil {
		return nil, err
	}

	// Tags, rules and superscripts all affect how characters become lines, so they are read first.
	p.readTags()
	p.readObjects()
	p.markSuperscripts()
	lines = p.lines()
	if p.hasHiddenLayer() {
		evenOutSizes(lines)
	}
	p.markStamps(lines)

	// Add what the text layer lacks before the page is arranged, so that form values can be table cells.
	if lines, err = d.withOCRText(p, i+1, lines); err != nil {
		return nil, err
	}
	if lines, err = d.withAnnotations(p, i+1, lines); err != nil {
		return nil, err
	}

	d.readLinks(p, i+1)

	lines = fillBlanks(p.withDrawnCheckboxes(lines))
	lines = arrange(lines, p.rotatedRules())
	p.measureDepths(lines)
	d.keepGraphics(p, i, lines)
	return lines, nil
}

// loadText reads the visible characters of the page with the zero-based index i. The caller must call closeText.
func (d *pdfDoc) loadText(p *pdfPage, i int) error {
	p.bounds = p.visibleBounds()
	p.fonts = map[string]pdfFont{}
	hidden := p.deactivateHiddenText()
	d.objectCount += p.objectCount

	if err := p.openText(d.job.Limits); err != nil {
		return err
	}
	if p.hasInflatedFonts() {
		if err := p.reloadDeflated(d.job.Limits); err != nil {
			return err
		}
	}

	p.blankHiddenChars(hidden)
	d.restoreNamedGlyphs(p, i)
	p.restoreCheckboxGlyphs()
	p.restoreMinus()
	p.composeAccents()

	rtlLetters, ltrLetters := countDirections(p.chars)
	p.rtl = rtlLetters > ltrLetters
	return nil
}

// openText has pdfium extract the page's characters, in place of any earlier ones.
func (p *pdfPage) openText(lim core.Limits) error {
	if err := p.closeText(); err != nil {
		return err
	}
	p.text, p.chars, p.boxes, p.nullChars = "", nil, nil, 0

	loaded, err := p.inst.FPDFText_LoadPage(&requests.FPDFText_LoadPage{Page: p.page})
	if err != nil {
		return err
	}
	p.text = loaded.TextPage
	return p.readChars(lim)
}

func (p *pdfPage) closeText() error {
	if p.text == "" {
		return nil
	}
	_, err := p.inst.FPDFText_ClosePage(&requests.FPDFText_ClosePage{TextPage: p.text})
	return err
}

// readChars reads the page's characters one at a time. pdfium's call for the whole text omits some, which
// would shift the indexes that positions are looked up by.
func (p *pdfPage) readChars(lim core.Limits) error {
	// pdfium reports a hyphen at the end of a line as one of these.
	const hyphenControl, hyphenNoncharacter = 2, 0xFFFE

	n, err := p.inst.FPDFText_CountChars(&requests.FPDFText_CountChars{TextPage: p.text})
	if err != nil || n.Count <= 0 {
		return err
	}
	if n.Count > lim.TextBytes {
		return core.TextTooLarge(lim)
	}

	p.chars = make([]rune, n.Count)
	p.boxes = make([]pdfBox, min(n.Count, maxCachedBoxes))
	request := &requests.FPDFText_GetUnicode{TextPage: p.text}
	for i := range p.chars {
		request.Index = i
		c, err := p.inst.FPDFText_GetUnicode(request)
		if err != nil {
			return err
		}

		r := rune(min(c.Unicode, unicode.MaxRune))
		switch {
		case r == hyphenControl && p.isHyphen(i), r == hyphenNoncharacter:
			r = softHyphen
		case r == 0:
			p.nullChars++
		case isAdobeVariant(r):
			r = unicode.ToUpper(r & unicode.MaxLatin1)
		case r == softHyphen:
			r = '-' // some fonts map their visible hyphen to U+00AD
		case utf16.IsSurrogate(r) && i > 0 && utf16.IsSurrogate(p.chars[i-1]):
			p.chars[i-1] = utf16.DecodeRune(p.chars[i-1], r)
			r = 0
		}
		p.chars[i] = r
	}
	return nil
}

// isAdobeVariant reports whether r is an old-style digit or a small capital in Adobe's part of the private use area,
// which repeats the order of Latin-1.
func isAdobeVariant(r rune) bool {
	return r >= 0xF730 && r <= 0xF739 || r >= 0xF761 && r <= 0xF77A || r >= 0xF7E0 && r <= 0xF7FF
}

func (p *pdfPage) isHyphen(i int) bool {
	h, err := p.inst.FPDFText_IsHyphen(&requests.FPDFText_IsHyphen{TextPage: p.text, Index: i})
	return err == nil && h.IsHyphen
}

// lines splits the page's characters into lines, in drawing order. It also sets the page's rotation to that of
// most text.
func (p *pdfPage) lines() []pdfLine {
	var (
		out       []pdfLine
		rotations []rotation // of the lines in out
		bytes     [4]int     // by rotation
		cells     [4]int
		from      int
	)
	for i, r := range p.chars {
		// pdfium puts no newline after a hyphenated word.
		endsLine := r == '\n' || r == softHyphen || i == len(p.chars)-1
		if !endsLine {
			continue
		}

		for _, to := range p.lineEnds(from, i+1) {
			l, rot := p.line(from, to)
			from = to
			if l.text == "" {
				continue
			}

			if !l.slanted {
				bytes[rot] += len(l.text)
				cells[rot] += max(len(l.cells), 1)
			}
			if last := len(out) - 1; last >= 0 && rotations[last] == rot && out[last].appendFragment(l) {
				continue
			}
			out = append(out, l)
			rotations = append(rotations, rot)
		}
	}

	p.rot = mainRotation(bytes, cells)
	for i, l := range out {
		out[i].turn = (p.rot - rotations[i]) & 3
		out[i].offAxis = out[i].isRotated() || l.isVerticalCJK()
		out[i].notHeading = out[i].isRotated() && l.level == 0
	}
	return out
}

// mainRotation returns the direction of a page, given the amount of text in each.
func mainRotation(bytes, cells [4]int) rotation {
	most := slices.Index(bytes[:], slices.Max(bytes[:]))

	// The turned column names of a matrix may be longer than all of its marks.
	if cells[0] > 2*cells[most] && 4*bytes[0] > bytes[most] {
		return 0
	}
	return rotation(most)
}

func (l pdfLine) isRotated() bool { return l.turn != 0 || l.slanted }

// isVerticalCJK reports whether a line runs downwards: it has several characters of three or more bytes, but is
// only about as wide as one.
func (l pdfLine) isVerticalCJK() bool {
	narrow := l.right-l.left < maxVerticalWidth*l.size
	return narrow && len(l.text) > 2*utf8.UTFMax && runeCount(l.text)*2 < len(l.text)
}

// lineEnds splits the characters [from, to) where the baseline jumps, and returns the end of each part. pdfium
// takes single digits below one another for a vertical line, but only Chinese and Japanese are written so.
func (p *pdfPage) lineEnds(from, to int) []int {
	const firstIdeograph = 0x2E80
	words, _ := p.wordsIn(from, to)
	if len(words) == 0 || slices.Max(p.chars[from:to]) >= firstIdeograph {
		return []int{to}
	}

	jumps := func(a, b pdfLine) bool {
		if a.slanted || b.slanted {
			return a.slanted != b.slanted
		}

		// pdfium also joins a watermark with a line that runs through it. Unlike a drop cap, it does not adjoin that.
		smaller, larger := min(a.size, b.size), max(a.size, b.size)
		isOverprinted := larger >= minWatermarkSize*smaller && b.left < a.left && !a.roughSize && !b.roughSize
		return isOverprinted || distance(a.base, b.base) > minLineJump*larger
	}

	// Measuring every character is slow, and most lines end on the baseline that they start on.
	previous, _ := p.charMetrics(words[0][0])
	last, _ := p.charMetrics(words[len(words)-1][1] - 1)
	if !jumps(previous, last) && !jumps(last, previous) {
		return []int{to}
	}

	var ends []int
	for _, w := range words {
		for i := w[0]; i < w[1]; i++ {
			current, _ := p.charMetrics(i)
			if jumps(previous, current) {
				ends = append(ends, i)
			}
			previous = current
		}
	}
	return append(ends, to)
}

// appendFragment appends next to l if both are parts of one visual line, and reports whether it did. pdfium
// starts a new line at each superscript and subscript.
func (l *pdfLine) appendFragment(next pdfLine) bool {
	const maxLineBytes = 2000 // each append copies the line, so an endless one would take quadratic time
	if l.rtl || next.rtl || l.slanted != next.slanted || len(l.text) > maxLineBytes {
		return false
	}

	size := max(l.size, next.size)
	if l.slanted && l.size == next.size && size >= minSlantedStampSize && runeCount(next.text) == 1 {
		// A watermark that is drawn letter by letter.
		l.setCells([]pdfCell{{text: l.text + next.text, left: l.left, right: next.right}})
		return true
	}

	gap := next.left - l.right
	shift := distance(l.base, next.base)
	overlaps := gap < -size/3
	if overlaps || gap > size*cellGap || shift >= size*maxFragmentShift {
		return false
	}

	cells, more := l.allCells(), next.allCells()
	last := &cells[len(cells)-1]
	isScript := min(l.size, next.size) < size*maxScriptSize
	sameBaseline := shift < size/10
	sameWord := isScript || sameBaseline

	// A footnote mark must not become another digit of the number before it.
	lastWord := last.text[strings.LastIndexByte(last.text, ' ')+1:]
	if gap > size*minFragmentSpace || !sameWord || !hasLetter(lastWord) && unicode.IsDigit(rune(more[0].text[0])) {
		last.text += " "
	}
	last.text += more[0].text
	last.right = more[0].right
	last.words = nil

	// The longer fragment is the main text, and determines the line's font and baseline.
	if len(next.text) > len(l.text) {
		l.size = next.size
		l.base, l.lastBase = next.base, next.lastBase
		l.bold = l.bold && next.bold
	}
	if l.font != next.font && l.leadWords == 0 {
		l.font = ""
	}
	l.leader = l.leader || next.leader
	l.setCells(append(cells, more[1:]...))
	return true
}

// wordsIn returns the index ranges of the words among the characters [from, to), and the longest of them.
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

		words = append(words, w)
		if w[1]-w[0] > longest[1]-longest[0] {
			longest = w
		}
	}
	return words, longest
}

// line builds a line from the characters [from, to).
func (p *pdfPage) line(from, to int) (pdfLine, rotation) {
	spans, longest := p.wordsIn(from, to)
	if len(spans) == 0 {
		return pdfLine{}, 0
	}

	// Take the font from the longest word, because the first may be a bullet or a drop cap.
	typical := (longest[0] + longest[1] - 1) / 2
	if ratio := p.box(longest[0], 0).height() / p.box(typical, 0).height(); ratio > headingFactor && ratio < 2 {
		typical = longest[0] // the middle is a subscript or a small capital
	}
	l, rot := p.charMetrics(typical)
	l.unmapped = p.isUnmapped(typical)
	if l.roughSize {
		l.size = max(l.size, p.sizeByAscent(from, to, l.base, rot))
	}
	p.readFonts(&l, spans, typical)
	l.level = p.taggedLevel(typical)
	if first, last := spans[0][0], spans[len(spans)-1][1]-1; l.slanted && p.box(first, 0).top < p.box(last, 0).top {
		l.foot = p.box(first, rot)
	}

	// Strikethrough becomes part of the words' text, so it is marked before they are built.
	if rot == 0 {
		p.markStruck(from, to, l)
	}
	words := make([]pdfCell, 0, len(spans))
	for _, w := range p.splitTightWords(spans, rot, l.size) {
		words = p.appendWord(words, w[0], w[1], rot, l.size)
		p.countMapped((w[0]+w[1])/2, words[len(words)-1].text)
	}

	// appendWord has set each rise to the word's bottom edge. Make it relative to the line.
	bottom := p.bottomOf(typical, rot, l.size)
	for i := range words {
		words[i].rise -= bottom
		if distance(words[i].rise, 0) < minRise*l.size {
			words[i].rise = 0
		}
	}

	// On a right-to-left page, a line is left-to-right only if all its letters are.
	rtlLetters, ltrLetters := countDirections(p.chars[from:to])
	onlyLTR := rtlLetters == 0 && ltrLetters > 0
	l.rtl = rtlLetters > ltrLetters || p.rtl && !onlyLTR
	if rtlLetters > 0 {
		l.setCells(cellsOfGlyphs(p.glyphs(from, to, rot), l.size, l.rtl))
	} else {
		l.setWords(words, p.crossing(l, rot))
	}
	return l, rot
}

// appendWord appends the characters [from, to) as a word. If they are too wide for one word, or may be several
// numbers, it splits them at the gaps between cells that pdfium has missed.
func (p *pdfPage) appendWord(words []pdfCell, from, to int, rot rotation, size float32) []pdfCell {
	word := func(from, to int) pdfCell {
		first, last := p.box(from, rot), p.box(to-1, rot)
		return pdfCell{
			text:    p.textOf(from, to),
			left:    min(first.left, last.left),
			right:   max(first.right, last.right),
			rise:    min(p.bottomOf(from, rot, size), p.bottomOf(to-1, rot, size)),
			clipped: p.clipped[to-1],
		}
	}

	whole := word(from, to)
	isWide := whole.right-whole.left > size*maxCharWidth*float32(to-from)
	isLongNumber := to-from >= minJoinedDigits && !hasLetter(whole.text)
	if !isWide && !isLongNumber || size <= 0 {
		return append(words, whole)
	}

	previous := p.box(from, rot)
	for i := from + 1; i < to; i++ {
		if p.chars[i] == 0 {
			continue
		}
		current := p.box(i, rot)
		if current.left-previous.right > size*cellGap {
			words = append(words, word(from, i))
			from = i
		}
		previous = current
	}
	return append(words, word(from, to))
}

// bottomOf returns the bottom of character i in a line of the given size, even if its font has a wrong descent.
func (p *pdfPage) bottomOf(i int, rot rotation, size float32) float32 {
	const usualDescent = 0.2 // ems

	box := p.box(i, rot)
	if box.height() > maxSizeMismatch*size {
		if own, _ := p.charMetrics(i); box.height() > maxSizeMismatch*own.size {
			return own.base - usualDescent*own.size
		}
	}
	return box.bottom
}

// countMapped updates the statistics on unmapped fonts for a word, of which i is a character.
func (p *pdfPage) countMapped(i int, word string) {
	p.words++
	if p.isUnmapped(i) {
		p.unmapped++
		if !looksLikeWord(word) {
			p.implausible++
		}
	}
}

// isUnmapped reports whether the font has no Unicode mapping for character i. pdfium then returns its raw code.
func (p *pdfPage) isUnmapped(i int) bool {
	if _, ok := p.restored[i]; ok {
		return false
	}
	e, err := p.inst.FPDFText_HasUnicodeMapError(&requests.FPDFText_HasUnicodeMapError{TextPage: p.text, Index: i})
	return err == nil && e.HasUnicodeMapError
}

// charMetrics returns an empty line with the baseline and font size of character i, and its rotation.
func (p *pdfPage) charMetrics(i int) (l pdfLine, rot rotation) {
	const (
		maxLetterWidth = 1.2 // ems
		maxFontSize    = 1e6
		maxSkew        = 12 * math.Pi / 180
	)

	m, err1 := p.inst.FPDFText_GetMatrix(&requests.FPDFText_GetMatrix{TextPage: p.text, Index: i})
	font, err2 := p.inst.FPDFText_GetFontSize(&requests.FPDFText_GetFontSize{TextPage: p.text, Index: i})
	origin, err3 := p.inst.FPDFText_GetCharOrigin(&requests.FPDFText_GetCharOrigin{TextPage: p.text, Index: i})
	if errors.Join(err1, err2, err3) != nil {
		return l, 0
	}

	// The text matrix rotates and scales the font. A negative font size turns it upside down.
	angle := math.Atan2(float64(m.Matrix.B)*font.FontSize, float64(m.Matrix.A)*font.FontSize)
	if p.backward[i] {
		angle = 0
	}
	rot = rotation(int(math.Round(angle/(math.Pi/2))) & 3)
	l.slanted = math.Abs(math.Remainder(angle, math.Pi/2)) > maxSkew
	_, l.base = rot.point(float32(origin.X), float32(origin.Y))
	l.lastBase = l.base
	l.size = float32(math.Abs(font.FontSize) * math.Hypot(float64(m.Matrix.C), float64(m.Matrix.D)))

	// Type 3 fonts, whose glyphs the file draws itself, have their own units. Use the box's height for them.
	// A box that is too high but as wide as a letter only shows that the font's ascent and descent are wrong.
	box := p.box(i, rot)
	l.left, l.right = box.left, box.right
	height := box.top - box.bottom
	hasUsualWidth := box.width() > 0 && box.width() <= maxLetterWidth*l.size
	if height > maxSizeMismatch*l.size && !hasUsualWidth || height < l.size/maxSizeMismatch && box.top > box.bottom {
		l.size, l.roughSize = height, true
	}

	if !(l.size < maxFontSize) { // negated to catch NaN too
		l.size = 0
	}
	return l, rot
}

// pdfBox is a rectangle.
type pdfBox struct{ left, bottom, right, top float32 }

// box returns the loose bounding box of character i, which follows the font's metrics and not the glyph's
// outline. It is empty if pdfium has none.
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

// maxCachedBoxes limits the memory of a page's box cache.
const maxCachedBoxes = 100_000

// rotation is the number of counterclockwise quarter turns of text. Its methods undo that rotation.
type rotation int8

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
