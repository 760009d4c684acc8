package chunk

import "granary.dev/granary/internal/pipeline"

// head is what a chunk repeats before the rows that it begins with.
type head struct {
	text string
	cost int
	paid bool // taken off packer.spare: only one chunk has it
}

// maxRepeated bounds what all heads of a document add to it, in lengths of its
// text: else a hostile header could stand before each of a million short rows.
const maxRepeated = 4

// maxHeaderLines is how long a header may be: more lines are no names of columns,
// and would be read again for every row.
const maxHeaderLines = 8

// repeated is the text before a chunk that begins with u.
func (p *packer) repeated(u unit) string {
	h := p.heads[u.head]
	if !h.paid && !p.pay(len(h.text)) {
		return ""
	}
	return h.text
}

func (p *packer) pay(size int) bool {
	if size > p.spare {
		return false
	}
	p.spare -= size
	return true
}

// addTable adds a table that does not fit whole: its header with the first row,
// then row by row. Where the header fills more than half of a chunk, it stands
// alone, and then again before each row.
func (p *packer) addTable(b pipeline.Block) {
	text := p.doc.Text
	header := trim(text, span{b.Start, max(b.Start, b.Header)})
	names := lines(text, header, nil)
	if len(names) > maxHeaderLines {
		header, names = span{b.Start, b.Start}, nil
	}
	rows := lines(text, span{header.end, b.End}, nil)
	id := 0
	if len(names) > 0 {
		id = len(p.heads)
		again := text[header.start:header.end] + "\n"
		p.heads = append(p.heads, head{text: again, cost: cost(again)})
	}
	large := p.heads[id].cost > p.maxPlain/2
	if large || len(rows) == 0 {
		p.addSpans(b, names, false)
	} else {
		rows[0].start = header.start
	}
	w := wideRows{packer: p, block: b, header: header, lines: names}
	apart := large // from the row before, whose chunk does not have the header
	for i, row := range rows {
		size, again := cost(text[row.start:row.end]), id
		if i == 0 && !large {
			again = 0 // the header itself is there
		}
		if p.heads[again].cost+size > p.maxBlock {
			w.add(row)
			apart = true
			continue
		}
		u := p.addUnit(b, row, size, false)
		u.head, u.apart = again, apart
		apart = large
	}
}
