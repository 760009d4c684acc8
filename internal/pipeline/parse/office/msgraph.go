package office

import (
	"maps"
	"math"
	"slices"
	"strconv"

	"golang.org/x/text/encoding/charmap"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// parseWorkbookObject parses an embedded workbook or Microsoft Graph chart. Both use the stream name
// "Workbook".
func parseWorkbookObject(j *core.Job) (*pipeline.Parsed, error) {
	const graphVersion = 0x0680
	var head [6]byte
	if f := j.OLE.Streams["workbook"]; f != nil {
		if _, err := f.ReadAt(head[:], 0); err == nil && core.Octets(head[:]).U16(4) == graphVersion {
			return parseGraph(j)
		}
	}
	return j.Run(core.KindXLS)
}

// parseGraph extracts the titles and the datasheet of a Microsoft Graph chart. See [MS-OGRAPH].
func parseGraph(j *core.Job) (*pipeline.Parsed, error) {
	const number, label, longLabel, caption, maxRows = 0x3, 0x4, 0x204, 0x100D, 4000
	data, err := j.OLE.Read("workbook")
	if err != nil {
		return nil, err
	}
	rows, seen := map[int][]string{}, map[string]bool{}
	var captions []string
	for o := core.Octets(data); len(o) >= 4; o = o.From(4 + o.U16(2)) {
		r, text := o.Part(4, o.U16(2)), ""
		switch o.U16(0) {
		case number:
			value := math.Float64frombits(uint64(uint32(r.I32(11)))<<32 | uint64(uint32(r.I32(7))))
			text = strconv.FormatFloat(value, 'g', 12, 64)
		case label, longLabel:
			text = graphText(r.From(7))
		case caption:
			captions = append(captions, graphText(r.From(2)))
		}
		y, x := r.U16(0), r.U16(2)
		if len(captions) > maxRows || text != "" && (y >= maxRows || x >= core.MaxColumnSpan) {
			return nil, core.Failf(core.ReasonTooLarge, "the chart has more than %d rows or %d columns",
				maxRows, core.MaxColumnSpan)
		}
		if text != "" {
			rows[y] = append(rows[y], make([]string, max(x+1-len(rows[y]), 0))...)
			rows[y][x], seen[text] = text, true
		}
	}
	b := j.NewBuilder()
	for _, text := range captions {
		if !seen[text] {
			if err := b.Paragraph(text); err != nil {
				return nil, err
			}
		}
		seen[text] = true
	}
	var table [][]string
	for _, y := range slices.Sorted(maps.Keys(rows)) {
		table = append(table, rows[y])
	}
	err = b.Table(table, min(len(rows[0]), 1))
	return contentOf(b), err
}

func graphText(o core.Octets) string {
	if o.U8(1)&1 != 0 {
		return o.Part(2, 2*o.U8(0)).Wide()
	}
	text, _ := charmap.ISO8859_1.NewDecoder().Bytes(o.Part(2, o.U8(0))) // cannot fail: every byte is valid
	return string(text)
}
