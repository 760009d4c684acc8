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
	names := lines(text, header, nil)
	if len(names) > maxHeaderLines {
		header, names = span{b.Start, b.Start}, nil
	}
	rows := lines(text, span{header.end, b.End}, nil)
	id := leadID
	if len(names) > 0 {
		id = p.addHead(lead, b.Start, text[header.start:header.end]+"\n")
	}
	large := p.heads[id].cost-p.heads[leadID].cost > p.maxPlain/2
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
	period := id
	for i, row := range rows {
		if i+1 < len(rows) && namesPeriod(text, row, rows[i+1], header.end) {
			period = id // a chunk that begins here has the row itself
		}
		if i > 0 && namesPeriod(text, rows[i-1], row, header.end) {
			period = p.addHead(nil, 0, p.heads[id].text+strings.TrimSpace(text[max(rows[i-1].start, header.end):rows[i-1].end])+"\n")
		}
		size, again := cost(text[row.start:row.end]), period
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
		apart = large
	}
}

// namesPeriod reports whether a row is a subheading with a year, above a row with several cells. It
// may begin with the table's header, which ends at an offset.
func namesPeriod(text string, row, next span, headerEnd int) bool {
	hasCells := func(s string) bool { return strings.Contains(s, " | ") || strings.Contains(s, "; ") }
	line := text[max(row.start, headerEnd):row.end]
	return len(line) <= maxNameBytes && !hasCells(line) && !strings.Contains(line, ": ") && hasCells(text[next.start:next.end]) && year.MatchString(line)
}
