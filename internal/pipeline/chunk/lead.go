package chunk

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/pipeline"
)

// A table's lead is the lines above it that say what its numbers mean: its title, period and unit.
const (
	maxLeadBlocks  = 6
	maxTitleWords  = 16
	maxHeaderBytes = 300
)

var (
	unitPhrase = regexp.MustCompile(
		`(?i)\b(thousands|millions|billions|in (thousand|million|billion|percent|tausend|millionen|%|[$€£]|usd|eur|gbp|chf)|` +
			`tsd|mio|mrd|teur|milliers|millones|miles de|000s)\b|[$€£'’]000\b|[$€£] ?(m|bn|k)\)|单位|単位`,
	)
	unitWords = regexp.MustCompile(
		`(?i)\([^()]*\b(thousands|millions|billions)\b[^()]*\)|\bin (thousands|millions|billions)\b`,
	)
	year         = regexp.MustCompile(`\b(19|20)\d\d\b`)
	figure       = regexp.MustCompile(`\d[.,]\d|[|:] \W{0,3}(\d{1,3}|\d{5,})[ )%]*(\||;|\n|$)`)
	captionStart = regexp.MustCompile(
		`^\W*(?i:table|tab\.|tabelle|tableau|tabla|tabella|exhibit|schedule|表) ?[A-Z]{0,2}[-.]?\d`,
	)
	introduction = regexp.MustCompile(
		`(?i)\b(following tables?|tables? below|folgenden? tabelle|tableau suivant|siguiente tabla)\b`,
	)
	// balanceRow matches the label of a row that opens a period, as in a statement of equity.
	balanceRow = regexp.MustCompile(
		`^(?i:balances?|equity|outstanding|as of|as at|at|stand|saldo|solde)\b[^|;]{0,40}\b(19|20)\d\d\b`,
	)
)

// lead is the lead of a table, and what a continuation on the next page is recognized by.
type lead struct {
	lines         []span
	header        string
	labels        []string // of its first rows
	page, section int
}

// leadOf returns the lead of table i, of at most a third of a chunk. Headings that the chunk has in
// its path are left out. A table that continues one of the page before inherits its lead.
func (p *packer) leadOf(blocks []pipeline.Block, i int) []span {
	b, text := blocks[i], p.doc.Text
	lines, followsTable := p.linesAbove(blocks, i)
	labels := rowLabels(text[min(max(b.Start, b.Header), b.End):b.End])
	// One note often covers several tables, such as one for each year.
	related := p.last.section == len(p.paths) && (followsTable || sharesRows(labels, p.last.labels))
	header := text[b.Start:max(b.Start, b.Header)]
	if p.last.header == header && header != "" && p.last.page == b.Page-1 &&
		(len(lines) == 0 || len(lines) == 1 && !p.statesUnit(lines[0])) &&
		p.last.section == len(p.paths) {
		lines = slices.Concat(lines, p.last.lines)
	} else if unit := slices.IndexFunc(
		p.last.lines,
		p.statesUnit,
	); related && unit >= 0 &&
		!slices.ContainsFunc(lines, p.statesUnit) &&
		!slices.ContainsFunc(lines, p.isCaption) &&
		!p.statesUnit(span{b.Start, min(b.End, b.Start+500)}) {
		lines = append(lines, p.last.lines[unit])
	}
	// The unit comes first, then what is nearest.
	var kept []span
	room := p.maxPlain / 3
	for _, unit := range []bool{true, false} {
		for _, line := range lines {
			if unit && cost(text[line.start:line.end]) > room {
				line = p.unitOf(line)
			}
			if size := cost(text[line.start:line.end]); p.statesUnit(line) == unit && size <= room {
				kept, room = append(kept, line), room-size
			}
		}
	}
	slices.SortFunc(kept, func(a, b span) int { return a.start - b.start })
	p.last = lead{kept, header, labels, b.Page, len(p.paths)}
	return kept
}

// linesAbove returns the lines above table i that may be its lead, the nearest first, and whether
// another table is above these.
func (p *packer) linesAbove(blocks []pipeline.Block, i int) (lines []span, followsTable bool) {
	for k := i - 1; k >= max(i-maxLeadBlocks, 0); k-- {
		if blocks[k].Page != blocks[i].Page {
			return append(lines, p.leadBeforePageBreak(blocks[:k+1])...), false
		}
		line, more := p.leadLine(blocks[k], k == i-1)
		inPath := blocks[k].Kind == pipeline.BlockHeading &&
			slices.Contains(p.paths[len(p.paths)-1], headingText(p.doc.Text[blocks[k].Start:blocks[k].End]))
		if line.start < line.end && !inPath {
			lines = append(lines, line)
		}
		if !more {
			return lines, blocks[k].Kind == pipeline.BlockTable
		}
	}
	return lines, false
}

// leadBeforePageBreak returns the sentence at the end of blocks that introduces a table, if there is
// one. A page number may follow it.
func (p *packer) leadBeforePageBreak(blocks []pipeline.Block) []span {
	for _, b := range slices.Backward(blocks[max(len(blocks)-2, 0):]) {
		if !strings.ContainsFunc(p.doc.Text[b.Start:b.End], unicode.IsLetter) {
			continue
		}
		line, _ := p.leadLine(b, true)
		if text := p.doc.Text[line.start:line.end]; strings.HasSuffix(text, ":") || introduction.MatchString(text) {
			return []span{line}
		}
		break
	}
	return nil
}

// unitOf returns the words of a line that state its unit, such as "(in millions of euros)".
func (p *packer) unitOf(line span) span {
	at := unitWords.FindStringIndex(p.doc.Text[line.start:line.end])
	if at == nil {
		return line
	}
	return span{line.start + at[0], line.start + at[1]}
}

// rowLabels returns the first cells of the first rows, without their digits.
func rowLabels(rows string) (labels []string) {
	const most = 30
	for row := range strings.Lines(rows) {
		if end := strings.IndexAny(row, "|;"); end > 0 && end <= maxNameBytes {
			labels = append(
				labels,
				strings.Join(strings.FieldsFunc(row[:end], func(r rune) bool { return !unicode.IsLetter(r) }), " "),
			)
		}
		if len(labels) == most {
			break
		}
	}
	return slices.DeleteFunc(labels, func(label string) bool { return label == "" })
}

// sharesRows reports whether half of the labels of a table are in another one.
func sharesRows(labels, others []string) bool {
	shared := 0
	for _, label := range labels {
		if slices.Contains(others, label) {
			shared++
		}
	}
	return shared > 2 && 2*shared >= len(labels)
}

func (p *packer) statesUnit(s span) bool { return unitPhrase.MatchString(p.doc.Text[s.start:s.end]) }

func (p *packer) isCaption(s span) bool { return captionStart.MatchString(p.doc.Text[s.start:s.end]) }

// leadLine returns the part of a block that belongs to the lead of a table below it, and whether
// the lead may begin further up.
func (p *packer) leadLine(b pipeline.Block, adjacent bool) (line span, more bool) {
	whole := span{b.Start, b.End}
	text := p.doc.Text[b.Start:b.End]
	switch {
	case b.Kind == pipeline.BlockHeading:
		return whole, true
	case b.Kind == pipeline.BlockTable && adjacent && len(text) <= maxHeaderBytes && year.MatchString(text) && !figure.MatchString(text):
		return whole, true // a header that was taken for a table of its own
	case b.Kind != pipeline.BlockParagraph:
		return span{}, false
	case captionStart.MatchString(text) && cost(text) <= p.maxPlain/3:
		return whole, false
	case cost(text) <= maxTitleWords*costWord && !strings.ContainsAny(text[len(text)-1:], ".!?"),
		text[0] == '(' && text[len(text)-1] == ')':
		return whole, true
	}
	all := sentences(p.doc.Text, whole, nil)
	if n := len(all) - 1; n >= 0 && (p.statesUnit(all[n]) || adjacent && strings.HasSuffix(text, ":")) {
		return all[n], false
	}
	for _, s := range slices.Backward(all) {
		if introduction.MatchString(p.doc.Text[s.start:s.end]) {
			return s, false
		}
	}
	return span{}, false
}

// addHead registers the lines of a lead that end before an offset, followed by a header, for repetition.
func (p *packer) addHead(lines []span, before int, header string) int {
	var text strings.Builder
	for _, line := range lines {
		if line.end <= before {
			text.WriteString(p.doc.Text[line.start:line.end] + "\n")
		}
	}
	text.WriteString(header)
	if text.Len() == 0 {
		return 0
	}
	p.heads = append(p.heads, repeatedHeader{text: text.String(), cost: cost(text.String())})
	return len(p.heads) - 1
}

// addWithLead adds a table so that each of its chunks has its lead.
func (p *packer) addWithLead(b pipeline.Block, lines []span) {
	// A chunk that begins within the lead repeats the lines before.
	for i := len(p.units) - 1; i >= 0 && len(lines) > 0 && p.units[i].start > lines[0].start && p.units[i].page == b.Page && p.units[i].kind != pipeline.BlockTable; i-- {
		if id := p.addHead(lines, p.units[i].start, ""); p.heads[id].cost+p.units[i].cost <= p.maxPlain {
			p.units[i].head = id
		}
	}
	id := p.addHead(lines, b.Start, "")
	if size := cost(p.doc.Text[b.Start:b.End]); size+p.heads[id].cost <= p.maxBlock {
		p.addUnit(b, span{b.Start, b.End}, size, false).head = id
		return
	}
	p.addTable(b, lines, id)
}
