package pdf

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

const (
	// marginLines is the number of lines at the top and at the bottom of a page that may be running headers.
	marginLines = 3
	// A running header must repeat on a quarter of the pages, clamped to this range. The upper end admits
	// headers that change with each chapter of a long document.
	minRepeats, maxRequiredRepeats = 3, 6
	// heightBucket is the step in points to which heights are rounded, so that small shifts still match.
	heightBucket = 8
	// minMarginGap is the distance between baselines, in ems, that sets a running header off from the body.
	minMarginGap = 1.7
	// maxRunningSize is the largest font of a running header, relative to the body. A larger line that
	// repeats is a title that several pages share.
	maxRunningSize = 1.3
	// maxMarginDepth is the share of a page's height, at the top and at the bottom, that counts as its margin.
	maxMarginDepth = 0.16
)

var (
	numerals   = lazyregexp.New(`\d+`)
	pageNumber = lazyregexp.New(
		`^(?i)[-–— ]*((page|seite|p\.|página|pagina) ?)?\d+( ?(of|von|de|di|sur|/) ?\d+)?[-–— ]*$`,
	)
	pageLabel = lazyregexp.New(`(?i)\b(page|seite|p\.|página|pagina) $`)
	pageTotal = lazyregexp.New(`^(?i) ?(of|von|de|di|sur|/) ?\d+( |$)`)
	unitWords = lazyregexp.New(`(?i)thousands|millions|billions`)
)

// marginKey identifies a running header across pages.
type marginKey struct {
	text   string
	height int // in units of heightBucket
}

func heightKey(l *pdfLine) int {
	if l.scanned {
		return 0 // each sheet lies differently on the scanner
	}
	return int(l.base / heightBucket)
}

// keysOf returns the keys under which a line may repeat. The first is its text. In each of the others, a possible
// page number is replaced by its offset from the page's index, which is the same on every page.
func keysOf(l *pdfLine, page int) []marginKey {
	const (
		maxOffset     = 40   // front matter shifts the printed numbers against the index
		maxPageNumber = 1000 // exclusive; for a line that has only a page number, any offset is accepted
		maxNumerals   = 16
	)

	height := heightKey(l)
	keys := []marginKey{{l.text, height}}
	for i, at := range numerals.FindAllStringIndex(l.text, maxNumerals) {
		n, err := strconv.Atoi(l.text[at[0]:at[1]])
		if err != nil {
			continue
		}

		offset := n - page
		plausible := max(offset, -offset) <= maxOffset || n < maxPageNumber && pageNumber.MatchString(l.text)
		if plausible && mayBePageNumber(l, at[0], at[1], i == 0) {
			keys = append(keys, marginKey{l.text[:at[0]] + "#" + strconv.Itoa(offset) + l.text[at[1]:], height})
		}
	}
	return keys
}

// mayBePageNumber reports whether the number l.text[from:to] is placed or labeled like a page number. Other
// numbers count up from page to page too, as in "Exercise 3". isFirst says that it is the line's first number.
func mayBePageNumber(l *pdfLine, from, to int, isFirst bool) bool {
	const maxLabelBytes = 12 // enough for any match of pageLabel
	before, number, after := l.text[:from], l.text[from:to], l.text[to:]

	hasFields := len(l.cells) > 1 || strings.ContainsAny(l.text, "|·•")
	atEdge := before == "" || after == "" && hasFields
	if atEdge || isFirst && pageNumber.MatchString(l.text) {
		return true
	}

	inOwnCell := slices.ContainsFunc(l.cells, func(c pdfCell) bool {
		return strings.Contains(c.text, number) && pageNumber.MatchString(c.text)
	})
	followsLabel := pageLabel.MatchString(before[max(0, len(before)-maxLabelBytes):]) // "Page 3"
	precedesTotal := strings.HasSuffix(before, " ") && pageTotal.MatchString(after)   // "3 of 12"
	return inOwnCell || followsLabel || precedesTotal
}

// measureDepths records how far each line is from the top or the bottom of the page.
func (p *pdfPage) measureDepths(lines []pdfLine) {
	page := p.rot.box(p.bounds)
	for i, l := range lines {
		if l.hasPosition() {
			lines[i].depth = min(page.top-l.base, l.lastBase-page.bottom) / page.height()
		}
	}
}

// pageMargins holds the outermost lines of a page, each list ordered from the edge inwards.
type pageMargins struct{ top, bottom []*pdfLine }

// margins returns the lines that may be running headers and footers. Each list has one more line, to measure
// the gap to the body. On a short page, the lists overlap.
func margins(lines []pdfLine) (m pageMargins) {
	var all []*pdfLine
	for i := range lines {
		// The lines of a scanned page count, but not those of an image on a page, which are notHeading.
		if lines[i].hasPosition() || lines[i].scanned && !lines[i].notHeading {
			all = append(all, &lines[i])
		}
	}
	n := min(len(all), marginLines+1)

	slices.SortStableFunc(all, func(a, b *pdfLine) int { return cmp.Compare(b.base, a.base) })
	m.top = slices.Clone(all[:n])

	slices.SortStableFunc(all, func(a, b *pdfLine) int { return cmp.Compare(a.lastBase, b.lastBase) })
	m.bottom = all[:n]
	return m
}

// marginCounts counts the occurrences of each key in the margins of a document.
type marginCounts map[marginKey]int

// add counts the margin lines of one page, and their fields.
func (c marginCounts) add(m pageMargins, page int) {
	onPage := map[marginKey]bool{}
	for _, l := range slices.Concat(m.top, m.bottom) {
		if l.table != nil {
			continue
		}
		for _, key := range keysOf(l, page) {
			onPage[key] = true
		}
		for _, field := range fieldsOf(l) {
			for _, key := range keysOf(field, page) {
				onPage[key] = true
			}
		}
	}

	for key := range onPage {
		c[key]++
	}
}

// bestKey returns the key under which a line repeats most often.
func (c marginCounts) bestKey(l *pdfLine, page int) marginKey {
	return slices.MaxFunc(keysOf(l, page), func(a, b marginKey) int { return c[a] - c[b] })
}

// runningHeaders is the state of [dropRunningHeaders].
type runningHeaders struct {
	counts          marginCounts
	setOff          marginCounts // of the footers that a gap separates from the body
	seen            map[marginKey]bool
	labels          marginCounts // of the labels that lines begin with
	bodySize        float32
	requiredRepeats int
	page            int // index of the current page
}

// dropRunningHeaders removes page numbers, and running headers and footers. These are lines that repeat at the
// same height in the margins of several pages, and are set off from the body. The first occurrence of a header
// stays, because its text may appear nowhere else. So does a part of it that changes from page to page.
func dropRunningHeaders(pages [][]pdfLine) {
	h := runningHeaders{
		counts:          marginCounts{},
		setOff:          marginCounts{},
		labels:          marginCounts{},
		seen:            map[marginKey]bool{},
		bodySize:        rankFontSizes(pages).body,
		requiredRepeats: max(minRepeats, min(len(pages)/4, maxRequiredRepeats)),
	}
	allMargins := make([]pageMargins, len(pages))
	for i, lines := range pages {
		allMargins[i] = margins(lines)
		h.counts.add(allMargins[i], i)
		h.labels.addLabels(allMargins[i])
	}

	for i, m := range allMargins {
		h.page = i
		for _, l := range h.find(m.bottom) {
			h.setOff[h.counts.bestKey(l, i)]++
		}
	}

	for i, m := range allMargins {
		h.page = i
		for _, l := range slices.Concat(h.find(m.top), h.findFooter(m.bottom)) {
			h.drop(l)
		}
		pages[i] = slices.DeleteFunc(pages[i], pdfLine.isEmpty)
	}
}

// repeats reports whether a line or a field is on enough pages.
func (h *runningHeaders) repeats(l *pdfLine) bool {
	return h.counts[h.counts.bestKey(l, h.page)] >= h.requiredRepeats
}

// find returns the lines of a margin that belong to its running header.
func (h *runningHeaders) find(margin []*pdfLine) []*pdfLine {
	return separatedFromBody(margin, func(l *pdfLine) bool {
		// Only a page number shows that a margin is unusually wide, as that of a book on office paper.
		hasPageNumber := h.counts.bestKey(l, h.page).text != l.text
		if l.depth > maxMarginDepth && !hasPageNumber {
			return false
		}

		// Each table needs its own "in millions", however often that repeats.
		isTitle := !l.scanned && l.size > maxRunningSize*h.bodySize
		if isTitle || l.table != nil || unitWords.MatchString(l.text) {
			return false
		}
		return h.repeats(l) || batesNumber.MatchString(l.text) || h.repeatsInPart(l, margin)
	})
}

// findFooter also finds the footer of a page so full that no gap is left, if other pages have one.
func (h *runningHeaders) findFooter(margin []*pdfLine) []*pdfLine {
	n := len(h.find(margin))
	for n+1 < len(margin) && h.setOff[h.counts.bestKey(margin[n], h.page)] >= h.requiredRepeats {
		n++
	}
	return margin[:n]
}

// drop removes what an earlier page has had of a running header.
func (h *runningHeaders) drop(l *pdfLine) {
	l.notHeading = true
	if h.isData(l) {
		return
	}

	isRedundant := func(part *pdfLine) bool {
		// A number that is the same on every page is no page number, but a year or an account.
		key := h.counts.bestKey(part, h.page)
		isPageNumber := pageNumber.MatchString(part.text) && (key.text != part.text || hasLetter(part.text))
		return h.repeats(part) && (h.seen[key] || isPageNumber)
	}

	fields := fieldsOf(l)
	var rest []string
	for _, field := range fields {
		if !isRedundant(field) {
			rest = append(rest, field.text)
		}
	}
	dropsAll := isRedundant(l)
	dropsFields := !h.repeats(l) && len(rest) < len(fields)

	for _, part := range append(fields, l) {
		h.seen[h.counts.bestKey(part, h.page)] = true
	}
	switch {
	case dropsAll:
		l.text, l.cells = "", nil
	case dropsFields:
		l.text, l.cells = strings.Join(rest, " "), nil
	}
}

// separatedFromBody returns the longest run of a margin's outermost lines that all repeat, and that a gap
// separates from the next line.
func separatedFromBody(margin []*pdfLine, repeats func(*pdfLine) bool) (out []*pdfLine) {
	for i := 0; i+1 < len(margin) && repeats(margin[i]); i++ {
		l, next := margin[i], margin[i+1]
		gap := max(l.lastBase-next.base, next.lastBase-l.base) // next is below a header, and above a footer
		if gap > minMarginGap*l.size {
			out = margin[:i+1]
		}
	}
	return out
}

// dropTableOfContents removes the entries of a table of contents whose titles occur elsewhere in the document.
// They would match a search for a section as well as the section does.
func dropTableOfContents(pages [][]pdfLine) {
	const maxColumns = 3 // section number, title, page number
	isContents := func(l pdfLine) bool { return l.leader && l.table != nil && len(l.table.edges) <= maxColumns }
	if !slices.ContainsFunc(pages, func(lines []pdfLine) bool { return slices.ContainsFunc(lines, isContents) }) {
		return
	}

	titles := possibleTitles(pages)
	isEntry := func(cells []string) bool {
		fields := strings.Fields(strings.Join(cells, " "))
		if len(fields) < 2 {
			return false
		}
		page, err := strconv.Atoi(fields[len(fields)-1])
		if err != nil || page > len(pages) {
			return false
		}
		title := onlyLetters(strings.Join(fields, ""))
		return title != "" && titles[title]
	}

	for _, lines := range pages {
		for i, l := range lines {
			if !isContents(l) {
				continue
			}

			// Other tables have dot leaders too, so at least half of the rows must be entries.
			rest := slices.DeleteFunc(slices.Clone(l.table.rows), isEntry)
			if len(rest) > len(l.table.rows)/2 {
				continue
			}

			l.table.rows = rest
			l.table.header = 0
			if len(rest) == 0 {
				lines[i].text = ""
			}
		}
	}
}

// possibleTitles returns the [onlyLetters] of each short line, both alone and joined with the next line, because
// a title may wrap.
func possibleTitles(pages [][]pdfLine) map[string]bool {
	titles := map[string]bool{}
	for _, lines := range pages {
		for i, l := range lines {
			if l.leader || l.table != nil || len(l.text) >= maxHeading {
				continue
			}
			next := lines[min(i+1, len(lines)-1)]
			titles[onlyLetters(l.text)] = true
			titles[onlyLetters(l.text+next.text)] = true
		}
	}
	return titles
}
