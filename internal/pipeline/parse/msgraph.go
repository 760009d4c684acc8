package parse

import (
	"maps"
	"math"
	"slices"
	"strconv"

	"golang.org/x/text/encoding/charmap"

	"granary.dev/granary/internal/pipeline"
)

// parseWorkbookObject parses a sheet, or a chart of Microsoft Graph, whose stream has the same name.
func (j *job) parseWorkbookObject() (*pipeline.Parsed, error) {
	const graphVersion = 0x0680
	var head [6]byte
	if f := j.ole.streams["workbook"]; f != nil {
		if _, err := f.ReadAt(head[:], 0); err == nil && octets(head[:]).u16(4) == graphVersion {
			return j.parseGraph()
		}
	}
	return j.run(kindXLS)
}

// parseGraph gives the titles of a chart and the table that it is drawn from, see [MS-OGRAPH].
func (j *job) parseGraph() (*pipeline.Parsed, error) {
	const number, label, longLabel, caption, most = 0x3, 0x4, 0x204, 0x100D, 4000
	data, err := j.ole.read("workbook")
	if err != nil {
		return nil, err
	}
	rows, seen := map[int][]string{}, map[string]bool{}
	var captions []string
	for o := octets(data); len(o) >= 4; o = o.from(4 + o.u16(2)) {
		r, text := o.part(4, o.u16(2)), ""
		switch o.u16(0) {
		case number:
			value := math.Float64frombits(uint64(uint32(r.i32(11)))<<32 | uint64(uint32(r.i32(7))))
			text = strconv.FormatFloat(value, 'g', 12, 64)
		case label, longLabel:
			text = graphText(r.from(7))
		case caption:
			captions = append(captions, graphText(r.from(2)))
		}
		y, x := r.u16(0), r.u16(2)
		if len(captions) > most || text != "" && (y >= most || x >= maxAcross) {
			return nil, failf(ReasonTooLarge, "the chart has more than %d rows or %d columns", most, maxAcross)
		}
		if text != "" {
			rows[y] = append(rows[y], make([]string, max(x+1-len(rows[y]), 0))...)
			rows[y][x], seen[text] = text, true
		}
	}
	b := j.newBuilder()
	for _, text := range captions {
		if !seen[text] {
			if err := b.paragraph(text); err != nil {
				return nil, err
			}
		}
		seen[text] = true
	}
	var table [][]string
	for _, y := range slices.Sorted(maps.Keys(rows)) {
		table = append(table, rows[y])
	}
	err = b.table(table, min(len(rows[0]), 1))
	return b.gathered(), err
}

func graphText(o octets) string {
	if o.u8(1)&1 != 0 {
		return o.part(2, 2*o.u8(0)).wide()
	}
	text, _ := charmap.ISO8859_1.NewDecoder().Bytes(o.part(2, o.u8(0))) // every byte is a character
	return string(text)
}
