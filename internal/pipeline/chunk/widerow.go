package chunk

import (
	"slices"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline"
)

// maxNameBytes limits a column name or row key that is repeated before a part of a row.
const maxNameBytes = 100

// wideRows splits oversized rows of one table between cells. Each part repeats its column names
// and the first cell, which usually identifies the row, so that it reads as a small table.
type wideRows struct {
	*packer
	block  pipeline.Block
	lead   repeatedHeader // the table's title and unit
	above  string         // the part of the lead that is not in the table
	header span
	lines  []span   // header lines; empty if each row names its columns
	names  [][]name // their cells, parsed lazily
}

// name is a column name from one header line.
type name struct {
	text string
	cost int
}

// add cuts a row. The first one may begin with the header.
func (w *wideRows) add(row span) {
	opening := row.start
	if len(w.lines) > 0 && opening == w.header.start {
		row = trim(w.doc.Text, span{w.header.end, row.end})
	}
	text := w.doc.Text
	for _, line := range w.lines[len(w.names):] {
		w.names = append(w.names, w.namesIn(line))
	}
	parts := w.cellsOf(row)
	key := newName(text[parts[0].start:parts[0].end], len(w.lines) > 0)
	parts[0].start = opening
	for from := 0; from < len(parts); {
		size := w.lead.cost + len(w.lines)*costWord // with the bars that close the names
		if from > 0 {
			size += key.cost + w.nameCost(0)
		}
		to := from
		for ; to < len(parts); to++ {
			more := cost(text[parts[to].start:parts[to].end]) + w.nameCost(to)
			if size+more > w.maxPlain {
				break
			}
			size += more
		}
		if to < len(parts) && cost(text[parts[to].start:parts[to].end]) > w.maxPlain/2 {
			w.addLongCell(key, parts, from, to, w.maxPlain-size-w.nameCost(to))
			to++
		} else {
			to = max(to, from+1)
			w.part(span{parts[from].start, parts[to-1].end}, w.context(key, from, to))
		}
		from = to
	}
}

// addLongCell adds the cells [from, at) and the long cell at, which is split between sentences.
// room is the space left for it in the first part.
func (w *wideRows) addLongCell(key name, parts []span, from, at, room int) {
	label := w.label(parts[at])
	again := w.context(key, at, at+1) + label
	if cost(again) > w.maxPlain/2 {
		again = ""
	}
	var first []span
	if from < at {
		first = []span{{parts[from].start, parts[at-1].end}}
	}
	context := w.context(key, from, at+1)
	for _, s := range w.packSentences(parts[at], room, w.maxPlain-cost(again), first) {
		w.part(s, context)
		context = again
	}
}

// label returns the prefix for the continuation of a split cell.
func (w *wideRows) label(cell span) string {
	if len(w.lines) > 0 {
		return "| "
	}
	start := w.doc.Text[cell.start:min(cell.end, cell.start+maxNameBytes)]
	name, _, ok := strings.Cut(start, ": ")
	if !ok {
		return ""
	}
	return name + ": "
}

// packSentences splits at into runs of whole sentences of at most limit quarter words, and appends
// them to out. room is the space left in the last run of out.
func (w *wideRows) packSentences(at span, room, limit int, out []span) []span {
	for _, s := range sentences(w.doc.Text, at, nil) {
		size := cost(w.doc.Text[s.start:s.end])
		switch {
		case len(out) > 0 && size <= room:
			out[len(out)-1].end = s.end
			room -= size
		case size <= limit:
			out = append(out, s)
			room = limit - size
		default:
			out = pieces(w.doc.Text, s, limit, out)
			room = 0
		}
	}
	return out
}

// part adds one part of a row as a chunk of its own.
func (w *wideRows) part(at span, context string) {
	at = trim(w.doc.Text, at)
	if at.start == at.end {
		return
	}
	size := cost(w.doc.Text[at.start:at.end])
	u := w.addUnit(w.block, at, size, false)
	if at.start == w.header.start && w.header.end > at.start { // it has the original header
		context = w.above
	} else {
		u.startsChunk = true
	}
	if size+cost(context) <= w.maxPlain && context != "" && w.chargeRepeat(len(context)) {
		w.heads = append(w.heads, repeatedHeader{text: context, cost: cost(context), charged: true})
		u.head = len(w.heads) - 1
	}
}

// context returns the prefix for the cells [from, to) of a row with the given key.
func (w *wideRows) context(key name, from, to int) string {
	var b strings.Builder
	b.WriteString(w.lead.text)
	for _, names := range w.names {
		if from > 0 && len(names) > 0 {
			b.WriteString(names[0].text)
		}
		for i := from; i < min(to, len(names)); i++ {
			b.WriteString(names[i].text)
		}
		b.WriteString("|\n")
	}
	if from > 0 {
		b.WriteString(key.text)
	}
	return strings.TrimLeft(b.String(), " ") // the first name may be empty
}

// nameCost returns the total size of a column's names.
func (w *wideRows) nameCost(column int) int {
	sum := 0
	for _, names := range w.names {
		if column < len(names) {
			sum += names[column].cost
		}
	}
	return sum
}

// cellsOf splits a row or a header line. Only in Markdown does a bar at its start open the first cell. Otherwise it ends
// an empty one.
func (w *wideRows) cellsOf(row span) []span {
	parts := cells(w.doc.Text, row, len(w.lines) > 0)
	if len(w.lines) > 0 && w.block.Cells != "" && w.doc.Text[row.start] == '|' {
		return slices.Insert(parts, 0, span{row.start, row.start})
	}
	return parts
}

func (w *wideRows) namesIn(line span) []name {
	text, parts := w.doc.Text, w.cellsOf(line)
	names := make([]name, len(parts))
	for i, c := range parts {
		names[i] = newName(text[c.start:c.end], true)
	}
	return names
}

// newName makes a name of a cell, with one space after it.
func newName(cell string, barred bool) name {
	cell = strings.TrimRight(cell, " \t")
	if barred {
		cell = strings.TrimRight(strings.TrimSuffix(cell, "|"), " \t")
	}
	if len(cell) > maxNameBytes {
		cut := maxNameBytes
		for !utf8.RuneStart(cell[cut]) {
			cut--
		}
		cell = cell[:cut] + "…"
	}
	cell += " "
	return name{text: cell, cost: cost(cell)}
}

// cells splits a row into contiguous cells. In a barred (Markdown) row, each cell but the first
// starts with its bar, and a backslash escapes a bar. In other rows, "; " or " | " follows a cell.
func cells(text string, row span, barred bool) []span {
	var out []span
	start := row.start
	for i := row.start + 1; i < row.end; i++ {
		switch {
		case barred && text[i] == '|' && text[i-1] != '\\' && i+1 < row.end,
			!barred && text[i-1] == ' ' && i-2 > start && (text[i-2] == ';' || text[i-2] == '|'):
			out = append(out, span{start, i})
			start = i
		}
	}
	return append(out, span{start, row.end})
}
