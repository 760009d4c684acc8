package office

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// Record types, named as in [MS-XLS].
const (
	biffFormula        = 0x06
	biffEOF            = 0x0A
	biffHeader         = 0x14
	biffFooter         = 0x15
	biffNote           = 0x1C
	biffDate1904       = 0x22
	biffFilePass       = 0x2F
	biffFont           = 0x31
	biffContinue       = 0x3C
	biffCodePage       = 0x42
	biffObj            = 0x5D
	biffColInfo        = 0x7D
	biffBoundSheet     = 0x85
	biffAutoFilterInfo = 0x9D
	biffMulRk          = 0xBD
	biffRString        = 0xD6
	biffXF             = 0xE0
	biffMergeCells     = 0xE5
	biffSST            = 0xFC
	biffLabelSst       = 0xFD
	biffTxO            = 0x1B6
	biffNumber         = 0x203
	biffLabel          = 0x204
	biffBoolErr        = 0x205
	biffString         = 0x207
	biffRow            = 0x208
	biffRk             = 0x27E
	biff4Formula       = 0x406
	biffFormat         = 0x41E
	biffBOF            = 0x809
	biffSeriesText     = 0x100D
)

// xlsReader reads the workbooks of Excel 97 to 2003 (BIFF8), and of Excel 5 and 95 (BIFF5).
type xlsReader struct {
	*workbook
	stream    []byte
	left      int // remaining read budget, because all sheets may start at the same offset
	biff5     bool
	decrypted bool // the stream was decrypted
	codePage  int
	pages     codePageDecoder
	sheets    []xlsSheet

	resultAt sheetCell      // the formula cell whose String record follows
	noteID   int            // of the comment whose text follows, -1 for other objects
	notes    map[int]string // texts of comments by id
}

type xlsSheet struct {
	name   string
	at     int
	hidden bool
}

// ParseXLS reads a workbook of Excel 95 to 2003.
func ParseXLS(j *core.Job) (*pipeline.Parsed, error) {
	name := "workbook"
	if !j.OLE.Has(name) {
		name = "book"
	}
	stream, err := j.OLE.Read(name)
	if err != nil {
		return nil, err
	}
	w, err := readBIFF(j, stream)
	if err != nil {
		return nil, err
	}
	objects := storages(j.OLE, "mbd")
	for _, id := range slices.Sorted(maps.Keys(objects)) {
		p, err := parseObject(j, objects[id])
		if err := w.addObject(w.b, p, err); err != nil {
			return nil, err
		}
	}
	return w.done(core.TypeXLS, summary(j.OLE)), nil
}

func readBIFF(j *core.Job, stream []byte) (*workbook, error) {
	x := &xlsReader{workbook: newWorkbook(j), stream: stream, left: 2 * len(stream), codePage: codePageWestern}
	if err := x.substream(0, x.global); err != nil {
		return nil, err
	}
	if len(x.sheets) == 0 {
		return nil, damagedWorkbook("it lists no sheets")
	}
	for _, s := range x.sheets {
		x.noteID, x.notes = -1, map[int]string{}
		if err := x.sheet(s.name, s.hidden, func() error { return x.substream(s.at, x.inSheet) }); err != nil {
			return nil, err
		}
	}
	x.warnings = append(x.warnings, x.pages.warnings()...)
	return x.workbook, nil
}

// next reads the record at an offset together with its Continue records, and returns the offset after them.
func (x *xlsReader) next(at int) (r sheetRecord, end int, ok bool) {
	for at >= 0 && at+4 <= len(x.stream) {
		kind, size := int(binary.LittleEndian.Uint16(x.stream[at:])), int(binary.LittleEndian.Uint16(x.stream[at+2:]))
		if ok && kind != biffContinue || at+4+size > len(x.stream) || len(r.more) > maxCodes {
			break
		}
		data := x.stream[at+4 : at+4+size]
		at += 4 + size
		if ok {
			r.more = append(r.more, data)
		} else {
			r, ok = sheetRecord{kind: kind, data: data}, true
		}
	}
	return r, at, ok
}

// substream calls f for each record of the globals substream or of a sheet. From embedded charts it passes only
// titles and names, because their numbers are copies of cells.
func (x *xlsReader) substream(at int, f func(*sheetRecord) error) error {
	depth, chart := 0, false
	for n := 1; ; n++ {
		r, end, ok := x.next(at)
		x.left -= end - at
		if !ok || x.left < 0 || depth == 0 && r.kind != biffBOF {
			return damagedWorkbook("a sheet is truncated or misplaced")
		}
		var err error
		switch {
		case r.kind == biffBOF:
			version, kind := r.u16(), r.u16()
			if at == 0 {
				x.biff5 = version < 0x600
			}
			chart = chart || depth == 0 && kind == 0x20
			depth++
		case r.kind == biffEOF:
			depth--
			if depth == 0 {
				return nil
			}
		case depth == 1 && !chart, r.kind == biffSeriesText, r.kind == biffTxO:
			if err = f(&r); r.short {
				x.warn("parts of the workbook are corrupt, so text may be missing")
			}
		}
		if at = end; err == nil && n%4096 == 0 {
			err = x.job.CheckContext()
		}
		if err != nil {
			return err
		}
	}
}

// text reads the string after its character count n.
func (x *xlsReader) text(r *sheetRecord, n int) string {
	if !x.biff5 {
		text, _ := r.unicode(n)
		return text
	}
	return x.pages.decode(x.codePage, r.take(n))
}

func (x *xlsReader) global(r *sheetRecord) error {
	switch r.kind {
	case biffFilePass:
		keys := defaultPasswordKeys(r)
		if keys == nil || x.decrypted {
			return core.PasswordNeeded()
		}
		keys.open(x.stream)
		x.decrypted = true
	case biffCodePage:
		page := r.u16()
		x.codePage = cmp.Or(
			map[int]int{0x8000: 10000, 0x8001: codePageWestern, 367: codePageWestern, 1200: codePageWestern}[page],
			page,
		)
	case biffDate1904:
		x.date1904 = r.u16() != 0
	case biffFormat:
		if id := r.u16(); x.biff5 {
			x.defineFormat(id, x.text(r, r.u8()))
		} else {
			x.defineFormat(id, x.text(r, r.u16()))
		}
	case biffFont:
		const unusedID = 4
		if len(x.fonts) == unusedID {
			x.fonts = append(x.fonts, cellFont{})
		}
		return x.defineFont(r, 2)
	case biffXF:
		shaded := !x.biff5 && core.Octets(r.data).U8(17)>>2 != 0 // fls, the fill pattern
		return appendBounded(&x.styles, cellStyle{font: uint16(r.u16()), format: uint16(r.u16()), shaded: shaded})
	case biffBoundSheet:
		const macros = 6
		if at, state, kind := r.i32(), r.u8(), r.u8(); kind != macros {
			x.sheets = append(x.sheets, xlsSheet{x.text(r, r.u8()), at, state&3 != 0})
		}
		if len(x.sheets) > maxCodes {
			return core.TooManyPages(x.job.Limits)
		}
	case biffSST:
		for r.take(8); !r.empty() && !r.short; { // some programs write wrong counts
			if err := appendBounded(&x.shared, x.withRuns(r.unicode(r.u16()))); err != nil {
				return err
			}
		}
	}
	return nil
}

func (x *xlsReader) inSheet(r *sheetRecord) error {
	switch r.kind {
	case biffLabelSst, biffLabel, biffRString, biffNumber, biffRk, biffBoolErr, biffFormula, biff4Formula:
		row, column, style := r.u16(), r.u16(), r.u16()
		x.resultAt = sheetCell{row: int32(row), column: int32(column), emphasis: x.emphasis(style)}
		return x.put(row, column, x.cell(r, style), x.emphasis(style))
	case biffString:
		at := x.resultAt
		return x.put(int(at.row), int(at.column), core.Cell{Text: x.text(r, r.u16())}, at.emphasis)
	case biffMulRk:
		for row, column := r.u16(), r.u16(); len(r.data) >= 6; column++ {
			style := r.u16()
			if err := x.put(row, column, x.number(r.rk(), style), x.emphasis(style)); err != nil {
				return err
			}
		}
	case biffMergeCells:
		for r.take(2); len(r.data) >= 8; {
			if err := appendBounded(
				&x.merges,
				cellRange{top: int32(r.u16()), bottom: int32(r.u16()), left: int32(r.u16()), right: int32(r.u16())},
			); err != nil {
				return err
			}
		}
	case biffRow:
		const fDyZero = 0x20
		if row := core.Octets(r.data); row.U8(12)&fDyZero != 0 {
			x.hiddenRows.add(row.U16(0), row.U16(0))
		}
	case biffColInfo:
		const fHidden = 1
		if columns := core.Octets(r.data); columns.U8(8)&fHidden != 0 {
			x.hiddenColumns.add(columns.U16(0), columns.U16(2))
		}
	case biffAutoFilterInfo:
		x.hasHeader = true
	default:
		return x.nonCellRecord(r)
	}
	return nil
}

// cell reads the part of a cell record after its row, column and style.
func (x *xlsReader) cell(r *sheetRecord, style int) core.Cell {
	switch r.kind {
	case biffLabelSst:
		return core.Cell{Text: x.styled(x.sharedText(r.i32()), style)}
	case biffLabel, biffRString:
		return core.Cell{Text: x.styled(plainText(x.text(r, r.u16())), style)}
	case biffNumber:
		return x.number(r.float(), style)
	case biffRk:
		return x.number(r.rk(), style)
	case biffBoolErr:
		value := r.u8()
		if r.u8() != 0 {
			return core.Cell{Text: errorCell(byte(value))}
		}
		return core.Cell{Text: boolCell(value != 0)}
	}
	// A formula's result is a float64, or a type and a value encoded in a NaN.
	switch result := r.unsigned(8); {
	case result>>48 != 0xFFFF:
		return x.number(math.Float64frombits(result), style)
	case byte(result) == 1:
		return core.Cell{Text: boolCell(byte(result>>16) != 0)}
	case byte(result) == 2:
		return core.Cell{Text: errorCell(byte(result >> 16))}
	}
	return core.Cell{}
}

// nonCellRecord reads comments, text boxes, chart text, headers and footers.
func (x *xlsReader) nonCellRecord(r *sheetRecord) error {
	switch {
	case r.empty():
	case r.kind == biffHeader, r.kind == biffFooter:
		if x.biff5 {
			return x.addHeaderFooter(x.text(r, r.u8()))
		}
		return x.addHeaderFooter(x.text(r, r.u16()))
	case r.kind == biffSeriesText:
		r.take(2)
		if text := x.text(r, r.u8()); x.firstVisit(fmt.Sprint("chart ", x.b.Page, " ", text)) {
			return x.aside(text)
		}
	case x.biff5:
		return x.biff5Object(r)
	case r.kind == biffObj:
		const comment = 0x19
		r.take(4)
		if x.noteID = -1; r.u16() == comment {
			x.noteID = r.u16()
		}
	case r.kind == biffTxO:
		r.take(10)
		n := r.u16()
		r.data = nil // the text is in the next Continue record
		text := r.chars(n, false)
		if x.noteID < 0 {
			return x.aside(text)
		}
		x.notes[x.noteID], x.noteID = text, -1
	case r.kind == biffNote:
		row, column, _, id := r.u16(), r.u16(), r.u16(), r.u16()
		return x.comment(row, column, x.text(r, r.u16()), x.notes[id])
	}
	return nil
}

// biff5Object reads the comments and text boxes of BIFF5, which hold their text themselves.
func (x *xlsReader) biff5Object(r *sheetRecord) error {
	const textBox, continued, fixedBytes = 6, 0xFFFF, 70
	field := func(at int) int { return int(binary.LittleEndian.Uint16(r.data[at:])) }
	switch {
	case r.kind == biffNote:
		row, column, _ := r.u16(), r.u16(), r.u16()
		if row == continued {
			return x.aside(x.text(r, len(r.data)))
		}
		return x.comment(row, column, "", x.text(r, len(r.data)))
	case r.kind == biffObj && len(r.data) > fixedBytes && field(4) == textBox:
		macro, named, n := field(26), field(30) > 0, field(44)
		r.take(fixedBytes)
		if named {
			r.take(r.u8() | 1) // padded to an even offset
		}
		r.take(macro + macro%2)
		return x.aside(x.text(r, n))
	}
	return nil
}
