package pdf

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"unicode"

	"github.com/klippa-app/go-pdfium/references"
	"github.com/klippa-app/go-pdfium/requests"
	"github.com/klippa-app/go-pdfium/responses"
)

const (
	headingFactor = 1.15   // headings are at least so much larger than the body
	maxHeading    = 200    // characters; longer large text is a poster, not a heading
	maxBookmarks  = 20_000 // bookmarks of a document and tags of a page, which may run in a circle
)

// fontSizes are the sizes of text of a document.
type fontSizes struct {
	body     float32
	bodyBold bool
	headings []float32 // descending, larger than body
}

// rankFontSizes takes the size of most characters as that of the body, and ranks
// the larger ones.
func rankFontSizes(pages [][]pdfLine) fontSizes {
	weight, bold := map[float32]int{}, map[float32]int{}
	for _, lines := range pages {
		for _, l := range lines {
			if l.size <= 0 || l.scanned || !hasLetter(l.text) {
				continue
			}
			weight[roundSize(l.size)] += len(l.text)
			if l.bold {
				bold[roundSize(l.size)] += len(l.text)
			}
		}
	}
	var s fontSizes
	for size, w := range weight {
		if w > weight[s.body] || w == weight[s.body] && size < s.body {
			s.body = size
		}
	}
	s.bodyBold = bold[s.body]*2 > weight[s.body]
	for size := range weight {
		if s.body > 0 && size >= s.body*headingFactor {
			s.headings = append(s.headings, size)
		}
	}
	slices.Sort(s.headings)
	slices.Reverse(s.headings)
	s.headings = s.headings[:min(len(s.headings), 5)]
	return s
}

func roundSize(v float32) float32 { return float32(math.Round(float64(v)*2) / 2) }

// level is the heading level that a line has by what the file says, or by its size; 0 for the body.
func (s fontSizes) level(l pdfLine) int {
	size := roundSize(l.size)
	switch {
	case l.notHeading || l.leader:
		return 0
	case l.level > 0:
		return int(l.level)
	case l.scanned || s.body <= 0 || size < s.body*headingFactor:
		return 0
	}
	if i := slices.Index(s.headings, size); i >= 0 {
		return i + 1
	}
	return 6
}

// levelOf is the heading level of lines that stand by themselves. In the size of the body they
// are a heading if they are bold, or have the number of a section, and are no sentence.
func (s fontSizes) levelOf(lines []pdfLine, text string) int {
	first := lines[0]
	if first.notHeading || lines[len(lines)-1].leader || !hasLetter(text) || runeCount(text) > maxHeading ||
		first.level == 0 && (isUnitLine(text) || pageNumber.MatchString(text)) {
		return 0
	}
	if level := s.level(first); level > 0 {
		// What is filled into a form is often somewhat larger than the form.
		sentence := startsLower(text) ||
			(strings.HasSuffix(text, ".") || strings.HasSuffix(text, "。")) && sectionDepth(text) == 0
		if first.level == 0 && (len(first.cells) > 2 || sentence && first.size < 1.4*s.body) {
			return 0
		}
		return level
	}
	const short = 100
	if len(lines) > 2 || runeCount(text) > short || first.size <= 0 || roundSize(first.size) < s.body ||
		startsLower(text) ||
		strings.TrimRight(text, ".,;。") != text ||
		strings.Contains(text, "...") ||
		strings.Contains(text, ". . .") {
		return 0
	}
	depth := sectionDepth(text)
	_, title, _ := strings.Cut(text, " ")
	numbered := depth > 1 && len(lines) == 1 && strings.IndexFunc(title, unicode.IsUpper) == 0 &&
		!unicode.IsDigit(rune(text[len(text)-1]))
	bold := first.bold && lines[len(lines)-1].bold && !s.bodyBold && (depth > 0 || !isBullet(text))
	if numbered && first.cells == nil || bold && (first.cells == nil || depth > 0 && len(first.cells) == 2) {
		return min(len(s.headings)+max(depth, 1), 6)
	}
	return 0
}

// isUnitLine reports whether a line is in parentheses, like "(in millions)" below the title of a table.
func isUnitLine(text string) bool {
	return strings.HasPrefix(text, "(") && strings.IndexByte(text, ')') == len(text)-1
}

// sectionDepth is 2 for a text that opens with "3.1 ", and 0 for one without such a number.
func sectionDepth(text string) int {
	number, _, found := strings.Cut(text, " ")
	if !found {
		return 0
	}
	depth := 0
	for part := range strings.SplitSeq(strings.TrimSuffix(number, "."), ".") {
		if part == "" || len(part) > 2 || strings.Trim(part, "0123456789") != "" || len(part) == 2 && part[0] == '0' {
			return 0
		}
		depth++
	}
	return depth
}

// readTags records the marked content that the page's structure tree tags as headings.
func (p *pdfPage) readTags() {
	tree, err := p.inst.FPDF_StructTree_GetForPage(&requests.FPDF_StructTree_GetForPage{Page: p.page})
	if err != nil {
		return
	}
	defer func() {
		_, _ = p.inst.FPDF_StructTree_Close(&requests.FPDF_StructTree_Close{StructTree: tree.StructTree})
	}()
	n, err := p.inst.FPDF_StructTree_CountChildren(&requests.FPDF_StructTree_CountChildren{StructTree: tree.StructTree})
	if err != nil {
		return
	}
	p.tags = map[int]int{}
	left := maxBookmarks
	for i := range min(n.Count, maxBookmarks) {
		if c, err := p.inst.FPDF_StructTree_GetChildAtIndex(
			&requests.FPDF_StructTree_GetChildAtIndex{StructTree: tree.StructTree, Index: i},
		); err == nil {
			p.readTag(c.StructElement, 0, 0, &left)
		}
	}
}

func (p *pdfPage) readTag(e references.FPDF_STRUCTELEMENT, level, depth int, left *int) {
	const maxDepth = 32
	t, err := p.inst.FPDF_StructElement_GetType(&requests.FPDF_StructElement_GetType{StructElement: e})
	switch {
	case err != nil || depth > maxDepth || t.Type == "Table" || t.Type == "TOC" || level == 0 && t.Type == "P":
		return
	case len(t.Type) == 2 && t.Type[0] == 'H' && t.Type[1] >= '1' && t.Type[1] <= '6':
		level = int(t.Type[1] - '0')
	case t.Type == "H" || t.Type == "Title":
		level = 1
	}
	n, err := p.inst.FPDF_StructElement_CountChildren(&requests.FPDF_StructElement_CountChildren{StructElement: e})
	for i := 0; err == nil && i < n.Count && *left > 0; i++ {
		*left--
		if c, err := p.inst.FPDF_StructElement_GetChildAtIndex(
			&requests.FPDF_StructElement_GetChildAtIndex{StructElement: e, Index: i},
		); err == nil {
			p.readTag(c.StructElement, level, depth+1, left)
		} else if level > 0 {
			id, err := p.inst.FPDF_StructElement_GetChildMarkedContentID(
				&requests.FPDF_StructElement_GetChildMarkedContentID{StructElement: e, Index: i},
			)
			if err == nil && id.ChildMarkedContentID >= 0 {
				p.tags[id.ChildMarkedContentID] = level
			}
		}
	}
}

func (p *pdfPage) taggedLevel(i int) int8 {
	if len(p.tags) == 0 {
		return 0
	}
	o, err := p.inst.FPDFText_GetTextObject(&requests.FPDFText_GetTextObject{TextPage: p.text, Index: i})
	if err != nil {
		return 0
	}
	id, err := p.inst.FPDFPageObj_GetMarkedContentID(&requests.FPDFPageObj_GetMarkedContentID{PageObject: o.TextObject})
	if err != nil {
		return 0
	}
	return int8(p.tags[id.MarkedContentID])
}

// markBookmarks marks the lines that match the titles of bookmarks as headings.
func (d *pdfDoc) markBookmarks() {
	if left := maxBookmarks; !d.isOutlineFinite(nil, 0, &left) {
		return
	}
	all, err := d.inst.GetBookmarks(&requests.GetBookmarks{Document: d.ref})
	if err != nil {
		return
	}
	titles := map[int]map[string]int8{}
	collectBookmarks(all.Bookmarks, 1, titles)
	for page, levels := range titles {
		if page >= 0 && page < len(d.pages) {
			markTitles(d.pages[page], levels)
		}
	}
}

// isOutlineFinite reports whether the outline below parent is finite, so that GetBookmarks can load all of it.
// That call would follow a cycle forever, and the library's call for the page of a single bookmark does not
// work.
func (d *pdfDoc) isOutlineFinite(parent *references.FPDF_BOOKMARK, depth int, left *int) bool {
	first, err := d.inst.FPDFBookmark_GetFirstChild(&requests.FPDFBookmark_GetFirstChild{
		Document: d.ref,
		Bookmark: parent,
	})
	if err != nil || depth > d.job.Limits.Depth {
		return false
	}
	for b := first.Bookmark; b != nil; {
		*left--
		if *left < 0 || !d.isOutlineFinite(b, depth+1, left) {
			return false
		}
		next, err := d.inst.FPDFBookmark_GetNextSibling(&requests.FPDFBookmark_GetNextSibling{
			Document: d.ref,
			Bookmark: *b,
		})
		if err != nil {
			return false
		}
		b = next.Bookmark
	}
	return true
}

// collectBookmarks records the levels of bookmarks by page and title.
func collectBookmarks(marks []responses.GetBookmarksBookmark, level int8, titles map[int]map[string]int8) {
	for _, b := range marks {
		dest := b.DestInfo
		if dest == nil && b.ActionInfo != nil {
			dest = b.ActionInfo.DestInfo
		}
		if title := onlyLetters(b.Title); dest != nil && title != "" {
			if titles[dest.PageIndex] == nil {
				titles[dest.PageIndex] = map[string]int8{}
			}
			titles[dest.PageIndex][title] = cmp.Or(titles[dest.PageIndex][title], level)
		}
		collectBookmarks(b.Children, min(level+1, 6), titles)
	}
}

// markTitles looks for each title in up to three lines in a row. Of several places, the one in
// the largest type is the heading, and the others are running titles.
func markTitles(lines []pdfLine, levels map[string]int8) {
	found := map[string][]pdfLine{}
	for i := range lines {
		title := ""
		for end := i + 1; end <= min(i+3, len(lines)) && lines[end-1].table == nil && hasLetter(lines[end-1].text); end++ {
			title += onlyLetters(lines[end-1].text)
			if levels[title] > 0 && (found[title] == nil || lines[i].size > found[title][0].size) {
				found[title] = lines[i:end]
			}
		}
	}
	for title, lines := range found {
		for i := range lines {
			if lines[i].level == 0 || lines[i].level > levels[title] {
				lines[i].level = levels[title]
			}
		}
		lines[0].startsParagraph = true
	}
}

// onlyLetters reduces a title to its lowercase letters, so that it matches with or without a section number.
func onlyLetters(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, s)
}
