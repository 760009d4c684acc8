package chunk

import (
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// repeatedHeader is the table header that a chunk repeats before its first row.
type repeatedHeader struct {
	text    string
	cost    int
	charged bool // already charged to the repeat budget; used by only one chunk
}

// maxRepeated caps all repeated headers at this multiple of the document's length. Otherwise a
// hostile header could be repeated before each of a million short rows.
const maxRepeated = 4

// maxHeaderLines limits a table header. More lines are not column names, and would be rescanned
// for every row.
const maxHeaderLines = 8

// repeated returns the header text that precedes a chunk starting with u.
func (p *packer) repeated(u unit) string {
	h := p.heads[u.head]
	if !h.charged && !p.chargeRepeat(len(h.text)) {
		return ""
	}
	return h.text
}

func (p *packer) chargeRepeat(size int) bool {
	if size > p.repeatBudget {
		return false
	}
	p.repeatBudget -= size
	return true
}

// addTable adds a table that does not fit whole: the header with the first row, then row by row. A
// header larger than half a chunk becomes its own chunk and is repeated before each row.
func (p *packer) addTable(b pipeline.Block, lead []span, leadID int) {
	text := p.doc.Text
	header := trim(text, span{b.Start, max(b.Start, b.Header)})
	names := lines(text, header)
	if len(names) > maxHeaderLines {
		header, names = span{b.Start, b.Start}, nil
	}
	rows := lines(text, span{header.end, b.End})
	id := leadID
	if len(names) > 0 {
		id = p.addHead(lead, b.Start, p.usedHeader(b, header, names, rows))
	}
	large := cost(text[header.start:header.end]) > p.maxPlain/2
	repeatsLarge := p.heads[id].cost-p.heads[leadID].cost > p.maxPlain/2
	first := len(p.units)
	if large || len(rows) == 0 {
		p.addSpans(b, names, false)
		if first < len(p.units) && p.units[first].cost+p.heads[leadID].cost <= p.maxPlain {
			p.units[first].head = leadID
		}
	} else {
		rows[0].start = header.start
	}
	w := wideRows{packer: p, block: b, header: header, lines: names, lead: p.heads[leadID], above: p.heads[leadID].text}
	if !strings.Contains(text[header.start:header.end], "|") || !strings.Contains(text[header.end:b.End], "|") {
		w.lines = nil // the header is a title, and each row names its columns
		if p.heads[id].cost <= p.maxPlain/3 {
			w.lead = p.heads[id]
		}
	}
	apart := large // start a new chunk, because the previous one lacks the header
	heads := p.headsOfRows(rows, header.end, id)
	for i, row := range rows {
		size, again := cost(text[row.start:row.end]), heads[i]
		if i == 0 && !large {
			again = leadID // the chunk contains the original header
		}
		if p.heads[again].cost+size > p.maxBlock {
			w.add(row)
			apart = true
			continue
		}
		u := p.addUnit(b, row, size, false)
		u.head, u.startsChunk = again, apart
		apart = repeatsLarge
	}
}

// usedHeader returns the header lines without the columns to the right of all values, such as the days of a Gantt chart.
// They would leave no room for rows.
func (p *packer) usedHeader(b pipeline.Block, header span, names, rows []span) string {
	text := p.doc.Text
	bars := 0
	for _, row := range rows {
		bars = max(bars, strings.Count(text[row.start:row.end], "|"))
	}

	// Only recorded cells are known to have one bar between them, and none at the ends of a line.
	if b.Cells == "" || bars == 0 || cost(text[header.start:header.end]) <= p.maxPlain/2 {
		return text[header.start:header.end] + "\n"
	}

	var used strings.Builder
	for _, line := range names {
		cells := strings.SplitN(text[line.start:line.end], "| ", bars+2)
		used.WriteString(strings.TrimSpace(strings.Join(cells[:min(len(cells), bars+1)], "| ")) + "\n")
	}
	return used.String()
}

// headsOfRows returns what a chunk repeats if it begins with each row: the table's head, a unit
// among the first rows, and the last subheading or opening balance with a year. The first row may begin
// with the header, which ends at an offset.
func (p *packer) headsOfRows(rows []span, headerEnd, table int) []int {
	const unitRows = 3
	line := func(i int) string { return strings.TrimSpace(p.doc.Text[max(rows[i].start, headerEnd):rows[i].end]) }
	hasCells := func(s string) bool { return strings.Contains(s, " | ") || strings.Contains(s, "; ") }
	heads, next := make([]int, len(rows)), table
	for i := range rows {
		heads[i] = next
		text := line(i)
		if label := balanceRow.FindString(text); label != "" {
			text = label // counts as a subheading
		}
		switch {
		case i+1 == len(rows) || i >= unitRows && hasCells(text) || len(text) > maxHeaderBytes || p.heads[table].cost+cost(text) > p.maxPlain*2/3:
		case i < unitRows && !strings.Contains(text, ": ") && unitPhrase.MatchString(text) && !figure.MatchString(text):
			table = p.addHead(nil, 0, p.heads[table].text+text+"\n")
			next = p.addHead(nil, 0, p.heads[next].text+text+"\n")
		case len(text) <= maxNameBytes && !hasCells(text) && !strings.Contains(text,
			": ") && hasCells(line(i+1)) && year.MatchString(text):
			if heads[i], next = table, table; p.chargeRepeat(len(p.heads[table].text)) { // each is a copy
				next = p.addHead(nil, 0, p.heads[table].text+text+"\n")
			}
		}
	}
	return heads
}
