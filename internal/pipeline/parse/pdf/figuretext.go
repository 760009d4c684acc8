package pdf

import (
	"cmp"
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// Thresholds for the text around figures. Lengths are in ems.
const (
	// minProseWidth is the width from which a line in the body's font is part of a paragraph, not a label.
	minProseWidth = 16
	// minProseSize is the font size, relative to the body, below which a line is a label or note.
	minProseSize = 0.9
	// maxLabelGap is the distance from a figure up to which a line is one of its labels.
	maxLabelGap = 1.6
	// maxLabelWords is the length of the longest label outside of a figure's shapes that has the body's font size.
	maxLabelWords = 4
	// maxTableGrowth is the factor by which a table of labels may be larger than the shapes that it overlaps.
	maxTableGrowth = 4
	// maxCaptionPitch is the largest distance between the baselines of a caption.
	maxCaptionPitch = 1.6
	maxCaptionLines = 15

	// maxFigureBytes bounds the labels of a figure, so that it fits into a chunk. Further lines stay in the text.
	maxFigureBytes = 1500
	// maxFigureLines bounds the lines of a page that figures are searched on.
	maxFigureLines = 10_000
	// pageBudget bounds the comparisons of boxes on one page.
	pageBudget = 3_000_000
)

// lineRole says how a line relates to figures.
type lineRole uint8

const (
	roleLabel   lineRole = iota // may belong to a figure
	roleProse                   // part of a paragraph, which separates figures
	roleCaption                 // belongs to the figure next to it
	roleHeading                 // may be a label, but only on top of a figure's shapes
	roleFixed                   // stays in the text: a table, a title, or a line without a position
)

type caption struct {
	box   pdfBox
	lines []int
}

// figurePage is a page that is searched for figures.
type figurePage struct {
	*pageGraphics
	scale  float32 // of the page, relative to referencePageSide
	budget int     // what remains of pageBudget
	sizes  fontSizes

	lines    []pdfLine
	boxes    []pdfBox // of the lines; zero if one has no position
	roles    []lineRole
	prose    []pdfBox
	captions []caption
	barriers []pdfBox // what no figure extends across, besides prose and captions
}

func newFigurePage(g *pageGraphics, lines []pdfLine, sizes fontSizes) *figurePage {
	p := &figurePage{
		pageGraphics: g,
		scale:        max(g.bounds.width(), g.bounds.height()) / referencePageSide,
		budget:       pageBudget,
		sizes:        sizes,
		lines:        lines,
		boxes:        make([]pdfBox, len(lines)),
		roles:        make([]lineRole, len(lines)),
	}
	if len(lines) > maxFigureLines {
		p.shapes = nil
		return p
	}

	for i, l := range lines {
		if l.hasPosition() {
			p.boxes[i] = l.box()
		}
	}
	for i := 0; i < len(lines); i++ {
		if c, ok := p.captionAt(i); ok {
			p.captions = append(p.captions, c)
			i = c.lines[len(c.lines)-1]
			continue
		}

		p.roles[i] = p.roleOf(i)
		if p.roles[i] == roleProse {
			p.prose = append(p.prose, p.boxes[i])
		}
	}
	p.captions = p.captions[:min(len(p.captions), maxPageCaptions)]

	p.fixTitle()
	p.findBarriers()
	p.dropTemplate()
	return p
}

func (l pdfLine) box() pdfBox {
	const ascent, descent = 0.8, 0.2 // ems

	if l.table != nil {
		return pdfBox{l.left, l.lastBase, l.right, l.base}
	}
	return pdfBox{l.left, l.lastBase - descent*l.size, l.right, l.base + ascent*l.size}
}

// follows reports whether line i is directly below the previous one, in the same font size.
func (p *figurePage) follows(i int) bool {
	if i == 0 || i >= len(p.lines) {
		return false
	}
	a, b := p.lines[i-1], p.lines[i]
	inOneFont := roundSize(a.size) == roundSize(b.size)
	return a.hasPosition() && a.table == nil && b.table == nil && inOneFont && a.continuesBlock(b)
}

func (p *figurePage) roleOf(i int) lineRole {
	l := p.lines[i]
	if l.table != nil || !l.hasPosition() || l.level > 0 {
		return roleFixed
	}
	continuesHeading := p.follows(i) && p.roles[i-1] == roleHeading && l.bold == p.lines[i-1].bold
	if continuesHeading || p.sizes.levelOf(p.lines[i:i+1], l.text) > 0 {
		return roleHeading
	}

	isWide := func(l pdfLine) bool {
		return l.cells == nil && l.width() >= minProseWidth*l.size && l.size >= minProseSize*p.sizes.body &&
			hasLetter(l.text)
	}
	if p.isInPanelCaption(i) {
		return roleLabel
	}

	endsParagraph := p.follows(i) && p.roles[i-1] == roleProse
	startsParagraph := isWide(l) && (p.follows(i+1) || endsSentence(l.text) || isBullet(l.text))
	if endsParagraph || startsParagraph || p.startsNarrowColumn(i) {
		return roleProse
	}
	return roleLabel
}

var panelLabel = lazyregexp.New(`^\(?[a-h]\) `)

// isInPanelCaption reports whether line i is part of a caption such as "(a) Before", directly below a shape.
func (p *figurePage) isInPanelCaption(i int) bool {
	first := i
	for i-first < maxStyledLines && p.follows(first) && p.roles[first-1] == roleLabel &&
		!panelLabel.MatchString(p.lines[first].text) {
		first--
	}

	return panelLabel.MatchString(p.lines[first].text) && slices.ContainsFunc(p.shapes, func(s pageShape) bool {
		gap, ok := captionBelow.gap(s.box, p.boxes[first])
		return ok && s.kind != shapeRule && gap > 0 && gap < partGap*p.scale
	})
}

// findBarriers records the headings, and the tables that have a caption. The rules of those belong to no figure.
func (p *figurePage) findBarriers() {
	const maxGap = 3 // ems between a table and its caption

	for i, l := range p.lines {
		if l.level > 0 && labelOf(l.text) != noLabel && l.hasPosition() {
			p.barriers = append(p.barriers, p.boxes[i])
		}
		if l.table != nil || !tableLabel.MatchString(l.text) || p.follows(i) {
			continue
		}

		box, end := p.boxes[i], i+1
		for p.roles[i] = roleFixed; p.follows(end) && p.roles[end] != roleCaption; end++ {
			box, p.roles[end] = box.union(p.boxes[end]), roleFixed
		}
		p.barriers = append(p.barriers, box)

		neighbors := []int{min(end, len(p.lines)-1), max(i-1, 0)}
		slices.SortFunc(
			neighbors,
			func(a, b int) int { return cmp.Compare(box.gapTo(p.boxes[a]), box.gapTo(p.boxes[b])) },
		)
		for _, k := range neighbors {
			if p.lines[k].table != nil && box.gapTo(p.boxes[k]) < maxGap*l.size {
				table := p.boxes[k].grown(maxLabelGap * p.lines[k].size)
				p.barriers = append(p.barriers, p.boxes[k])
				p.shapes = slices.DeleteFunc(p.shapes, func(s pageShape) bool {
					return s.kind <= shapeBox && table.hasCenterOf(s.box)
				})
				break
			}
		}
	}
}

// startsNarrowColumn reports whether several lines of several words begin at line i, in the body's font size.
func (p *figurePage) startsNarrowColumn(i int) bool {
	const minLines, minWords = 3, 3

	if p.lines[i].size < minProseSize*p.sizes.body {
		return false
	}
	for k := i; k < i+minLines; k++ {
		if k > i && !p.follows(k) {
			return false
		}
		if l := p.lines[k]; l.cells != nil || !hasLetter(l.text) || strings.Count(l.text, " ") < minWords-1 {
			return false
		}
	}
	return true
}

// fixTitle keeps the largest heading of the page in the text, because a slide's title may lie on its picture.
func (p *figurePage) fixTitle() {
	var largest float32
	for i, l := range p.lines {
		if p.roles[i] == roleHeading {
			largest = max(largest, l.size)
		}
	}
	for i, l := range p.lines {
		if p.roles[i] == roleHeading && l.size == largest && l.size >= sentenceHeadingFactor*p.sizes.body {
			p.roles[i] = roleFixed
		}
	}
}

// captionAt returns the caption that begins with line i, and marks its lines.
func (p *figurePage) captionAt(i int) (c caption, ok bool) {
	first := p.lines[i]
	if first.table != nil || !first.hasPosition() || first.leader || !core.IsFigureCaption(first.text) {
		return c, false
	}
	if p.follows(i) && p.mayWrapInto(i) && !endsSentence(p.lines[i-1].text) {
		return c, false // a sentence that wraps before "Figure 3."
	}

	if first.size < minHeadingSize*p.sizes.body && first.width() < minProseWidth*first.size &&
		!strings.ContainsAny(first.text, ".:") {
		return c, false // a label within a diagram, such as "Image 1"
	}

	c = caption{box: p.boxes[i], lines: []int{i}}
	for k := i + 1; p.follows(k) && len(c.lines) < maxCaptionLines; k++ {
		previous, l := p.lines[k-1], p.lines[k]
		isNear := previous.lastBase-l.base <= maxCaptionPitch*l.size
		endedEarly := previous.width() < maxHeadingWidthRatio*l.width() && endsSentence(previous.text)
		if !isNear || endedEarly || l.cells != nil || core.IsFigureCaption(l.text) {
			break
		}
		c.box = c.box.union(p.boxes[k])
		c.lines = append(c.lines, k)
	}

	for _, k := range c.lines {
		p.roles[k] = roleCaption
	}
	return c, true
}

// mayWrapInto reports whether the line above line i is part of a paragraph, or looks like its first line.
func (p *figurePage) mayWrapInto(i int) bool {
	a, b := p.lines[i-1], p.lines[i]
	isFull := a.cells == nil && a.width() >= minProseWidth*a.size && distance(a.left, b.left) < a.size
	return continuesCaption(a, b) && (p.roles[i-1] == roleProse || p.roles[i-1] == roleLabel && isFull) ||
		p.roles[i-1] == roleProse && p.follows(i-1) && a.lastBase-b.base < minHeadingSpace*(p.lines[i-2].base-a.base)
}

// countProse returns the number of lines of paragraphs in a box.
func (p *figurePage) countProse(box pdfBox) (n int) {
	for _, line := range p.prose {
		if box.intersection(line).area() > line.area()/2 {
			n++
		}
	}
	return n
}

// swallowsText reports whether the union of two boxes covers a paragraph or caption that neither covers alone.
func (p *figurePage) swallowsText(a, b pdfBox) bool {
	both := a.union(b)
	isSwallowed := func(text pdfBox) bool {
		covers := func(box pdfBox) bool { return box.intersection(text).area() > text.area()/4 }
		return covers(both) && !covers(a) && !covers(b)
	}
	return slices.ContainsFunc(p.prose, isSwallowed) || slices.ContainsFunc(p.barriers, isSwallowed) ||
		slices.ContainsFunc(p.captions, func(c caption) bool { return isSwallowed(c.box) })
}

// captionGap returns the distance of a caption from a box. It reports false unless the caption is directly above
// or below the box, or inside it.
func (p *figurePage) captionGap(box pdfBox, c caption) (float32, bool) {
	shared := box.intersection(c.box)
	gap := max(-shared.height(), 0)
	if gap > maxCaptionGap*p.scale {
		return 0, false
	}

	// A short caption at the left margin may end before a centered figure begins, but one in another column is
	// as long as that.
	isShort := len(c.lines) == 1 && shared.height() < 0
	if shared.width() <= 0 {
		if !isShort || -shared.width() > maxCaptionGap*p.scale {
			return 0, false
		}
		gap -= shared.width()
	}

	return gap, p.countProse(box.union(c.box)) <= p.countProse(box)
}

// nearestCaption returns the index of the caption that a box may have, or -1.
func (p *figurePage) nearestCaption(box pdfBox) int {
	nearest, least := -1, float32(0)
	for i, c := range p.captions {
		if p.budget <= 0 {
			break
		}
		p.budget -= len(p.prose) + 1

		if gap, ok := p.captionGap(box, c); ok && (nearest < 0 || gap < least) {
			nearest, least = i, gap
		}
	}
	return nearest
}

// figureText collects the lines of one figure.
type figureText struct {
	*region
	name   string // its cell of a line that labels several figures
	labels []int
	bytes  int
	title  int // index of the line after its title, or 0
}

// takeFigures returns the figures of the regions in reading order, and the lines that remain.
func (p *figurePage) takeFigures(regions []*region, words spellingCounts) (figures []pdfFigure, rest []pdfLine) {
	taken := make([]bool, len(p.lines))
	texts := make([]*figureText, len(regions))

	// Every figure gets the lines on its shapes before any reaches out for those around it.
	for i, r := range regions {
		texts[i] = &figureText{region: r}
		p.takeInnerLines(texts[i], taken)
	}
	p.takeSharedLines(texts, taken)
	for _, t := range texts {
		if !t.hasNoLabels {
			p.takeOuterLines(t, taken)
			p.takeRotatedLines(t, taken)
			p.findTitle(t, taken)
		}
	}

	for _, t := range texts {
		margin := figureMargin * p.scale
		box := pdfBox{t.box.left - margin, t.box.bottom - margin, t.box.right + margin, t.box.top + margin}
		figures = append(figures, pdfFigure{box: p.displayed(box), text: p.textOf(t, words), at: p.placeOf(t)})
	}
	slices.SortStableFunc(figures, func(a, b pdfFigure) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.box.Top, b.box.Top))
	})

	remainingBefore := make([]int, len(p.lines)+1)
	for i, l := range p.lines {
		if !taken[i] {
			rest = append(rest, l)
		}
		remainingBefore[i+1] = len(rest)
	}
	for i := range figures {
		figures[i].at = remainingBefore[figures[i].at]
	}
	return figures, rest
}

// take makes line i a label of a figure if there is room, and reports whether it did.
func (p *figurePage) take(t *figureText, i int, taken []bool) bool {
	if taken[i] || t.bytes+len(p.lines[i].text) > maxFigureBytes {
		return false
	}
	taken[i] = true
	t.labels = append(t.labels, i)
	t.bytes += len(p.lines[i].text)
	return true
}

// takeInnerLines takes a figure's caption, the lines on its shapes, and what OCR found in its pictures.
func (p *figurePage) takeInnerLines(t *figureText, taken []bool) {
	for _, i := range t.caption {
		taken[i] = true
	}

	// A heading on a photo is still a heading, but the labels of a chart only look like one.
	shapes := t.box
	e := p.evidenceOf(t.region)
	isPhoto := t.caption == nil && e.pictureArea > shapes.area()/2
	isChart := e.plotted > 0 || p.hasBars(e.boxes)

	for i, l := range p.lines {
		switch role := p.roles[i]; {
		case l.ocrArea > 0 && l.table == nil && shapes.hasCenterOf(p.ocrAreas[l.ocrArea-1]):
			p.take(t, i, taken)
		case t.hasNoLabels || !l.hasPosition():
		case l.table != nil:
			// Labels that look like a table stay one, next to the figure, unless they are a chart's numbers.
			overlaps := shapes.intersection(p.boxes[i]).area() > p.boxes[i].area()/maxTableGrowth
			if overlaps && !p.swallowsText(t.box, p.boxes[i]) {
				t.box = t.box.union(p.boxes[i])
				if isChart && shapes.hasCenterOf(p.boxes[i]) {
					p.takeChartValues(t, i, taken)
				}
			}
		case !shapes.hasCenterOf(p.boxes[i]):
		case role == roleLabel || role == roleHeading && !isPhoto:
			if p.take(t, i, taken) {
				t.box = t.box.union(p.boxes[i])
			}
		}
	}
}

// takeOuterLines takes the labels around a figure: those of its axes, its legend, and notes.
func (p *figurePage) takeOuterLines(t *figureText, taken []bool) {
	// Each round reaches one line further up, and any number further down.
	const rounds = 4

	for range rounds {
		for i, l := range p.lines {
			isNear := t.box.gapTo(p.boxes[i]) <= maxLabelGap*l.size
			if !isNear || taken[i] || !p.isOuterLabel(i) || p.isInOtherColumn(t, i) ||
				p.swallowsText(t.box, p.boxes[i]) {
				continue
			}
			if p.take(t, i, taken) {
				t.box = t.box.union(p.boxes[i])
			}
		}
	}
}

// isInOtherColumn reports whether line i is beyond the column of a figure, which a wrapped caption fills.
func (p *figurePage) isInOtherColumn(t *figureText, i int) bool {
	return len(t.caption) > 1 && t.box.union(p.boxes[t.caption[0]]).intersection(p.boxes[i]).width() < -touchGap &&
		p.lines[i].size >= minProseSize*p.sizes.body
}

func (p *figurePage) isOuterLabel(i int) bool {
	l := p.lines[i]
	switch {
	case p.roles[i] != roleLabel || isBullet(l.text) || l.notHeading:
		return false
	case l.size < minProseSize*p.sizes.body || l.cells != nil:
		return true
	}
	return len(strings.Fields(l.text)) <= maxLabelWords && !endsSentence(l.text)
}

// takeRotatedLines takes the titles of vertical axes.
func (p *figurePage) takeRotatedLines(t *figureText, taken []bool) {
	for i, l := range p.lines {
		if !l.isRotated() || l.size <= 0 || l.stamp && l.size > p.sizes.body {
			continue
		}
		if box := l.turn.box(l.box()); t.box.gapTo(box) <= maxLabelGap*l.size && p.take(t, i, taken) {
			t.box = t.box.union(box)
		}
	}
}

// findTitle extends a figure's box by a small heading directly above it. The heading stays in the text.
func (p *figurePage) findTitle(t *figureText, taken []bool) {
	for i, l := range slices.Backward(p.lines) {
		isHeading := p.roles[i] == roleHeading || l.level > 0 && l.hasPosition()
		isSmallHeading := isHeading && !taken[i] && l.size < sentenceHeadingFactor*p.sizes.body
		above := p.boxes[i].middle() > t.box.top && t.box.intersection(p.boxes[i]).width() > l.width()/2
		isNear := t.box.gapTo(p.boxes[i]) <= maxLabelGap*l.size
		if !isSmallHeading || !above || !isNear || t.caption != nil {
			continue
		}

		t.box = t.box.union(p.boxes[i])
		t.title = max(t.title, i+1)
		if !p.follows(i) {
			return
		}
	}
}

// placeOf returns the index of the line that a figure precedes in reading order.
func (p *figurePage) placeOf(t *figureText) int {
	if t.title > 0 || t.box == p.bounds {
		return t.title
	}

	lastAbove, firstBelow := -1, -1
	for i, l := range p.lines {
		isOwn := slices.Contains(t.caption, i) || l.hasPosition() && slices.Contains(t.labels, i)
		if isOwn || l.table != nil && l.hasPosition() && t.box.hasCenterOf(p.boxes[i]) {
			return i
		}

		inColumn := l.hasPosition() && t.box.intersection(p.boxes[i]).width() > 0
		switch {
		case !l.hasPosition():
		case p.boxes[i].middle() > t.box.bottom:
			if inColumn || p.boxes[i].middle() < t.box.top {
				lastAbove = i // or beside it
			}
		case inColumn && firstBelow < 0:
			firstBelow = i
		}
	}

	switch {
	case firstBelow >= 0:
		return firstBelow
	case lastAbove >= 0:
		return lastAbove + 1
	}
	return len(p.lines)
}

// textOf returns a figure's caption, and then a line for each label. Wrapped lines are joined.
func (p *figurePage) textOf(t *figureText, words spellingCounts) string {
	var parts, wrapped []string
	endPart := func() {
		if len(wrapped) > 0 {
			parts = append(parts, words.join(wrapped, " "))
		}
		wrapped = nil
	}

	for _, i := range t.caption {
		wrapped = append(wrapped, p.lines[i].text)
	}
	endPart()

	if t.name != "" {
		parts = append(parts, expandLigatures(t.name))
	}

	slices.Sort(t.labels)
	for k, i := range t.labels {
		continues := k > 0 && t.labels[k-1] == i-1 && p.follows(i) && startsLower(p.lines[i].text)
		if !continues {
			endPart()
		}
		wrapped = append(wrapped, p.lines[i].text)
	}
	endPart()

	text := strings.TrimSpace(core.StripControl(strings.Join(parts, "\n")))
	return cmp.Or(text, pipeline.FigureMarker)
}
