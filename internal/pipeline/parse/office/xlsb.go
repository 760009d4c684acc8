package office

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// Record types, named as in [MS-XLSB].
const (
	brtRowHdr            = 0
	brtCellBlank         = 1
	brtCellRk            = 2
	brtCellError         = 3
	brtCellBool          = 4
	brtCellReal          = 5
	brtCellSt            = 6
	brtCellIsst          = 7
	brtFmlaString        = 8
	brtFmlaNum           = 9
	brtFmlaBool          = 10
	brtFmlaError         = 11
	brtShortBlank        = 12 // 12 to 18 are like 1 to 7, for the next column
	brtSSTItem           = 19
	brtFont              = 43
	brtFmt               = 44
	brtXF                = 47
	brtColInfo           = 60
	brtCellRString       = 62
	brtWbProp            = 153
	brtBundleSh          = 156
	brtBeginAFilter      = 161
	brtMergeCell         = 176
	brtBeginHeaderFooter = 479
	brtBeginCellXFs      = 617
	brtEndCellXFs        = 618
	brtCommentAuthor     = 632
	brtBeginComment      = 635
	brtCommentText       = 637
)

// xlsbReader reads Excel's binary workbook, which has the parts of an XLSX file as binary records instead of
// XML.
type xlsbReader struct{ *workbook }

// ParseXLSB reads a binary Excel workbook.
func ParseXLSB(j *core.Job) (*pipeline.Parsed, error) {
	x := xlsbReader{newWorkbook(j)}
	return x.readPacked(core.TypeXLSB, packedParts{x.book, x.cellStyles, x.sharedTexts, x.sheetCells, x.comments})
}

// records calls f for each record of a part.
func (x xlsbReader) records(part string, f func(*sheetRecord) error) (err error) {
	rc, err := x.job.Zip.Open(part)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rc.Close()) }()
	in := bufio.NewReader(rc)
	var body bytes.Buffer
	for {
		kind, err := binary.ReadUvarint(in)
		if errors.Is(err, io.EOF) {
			return nil
		}
		var size uint64
		if err == nil {
			size, err = binary.ReadUvarint(in)
		}
		body.Reset()
		if err == nil {
			_, err = io.CopyN(&body, in, int64(min(size, 1<<40)))
		}
		if _, ok := errors.AsType[*pipeline.Error](err); ok {
			return err
		}
		if err != nil {
			return damagedWorkbook("a part is truncated")
		}
		r := sheetRecord{kind: int(kind), data: body.Bytes()}
		if err := f(&r); err != nil {
			return err
		}
		if r.short {
			return damagedWorkbook("a record is too short")
		}
	}
}

func (x xlsbReader) book(part string) (sheets []packedSheet, err error) {
	err = x.records(part, func(r *sheetRecord) error {
		switch r.kind {
		case brtWbProp:
			x.date1904 = r.u8()&1 != 0
		case brtBundleSh:
			if len(sheets) > x.job.Limits.ArchiveEntries {
				return core.TooManyPages(x.job.Limits)
			}
			hidden := r.i32() != 0
			r.take(4)
			id := r.wide()
			sheets = append(sheets, packedSheet{r.wide(), id, hidden})
		}
		return nil
	})
	return sheets, err
}

func (x xlsbReader) cellStyles(part string) error {
	ofCells := false
	return x.records(part, func(r *sheetRecord) error {
		switch {
		case r.kind == brtFmt:
			x.defineFormat(r.u16(), r.wide())
		case r.kind == brtFont:
			return x.defineFont(r, 0)
		case r.kind == brtBeginCellXFs, r.kind == brtEndCellXFs:
			ofCells = r.kind == brtBeginCellXFs
		case r.kind == brtXF && ofCells:
			shaded := core.Octets(r.data).U16(6) > lastDefaultFill
			r.take(2)
			return appendBounded(&x.styles, cellStyle{format: uint16(r.u16()), font: uint16(r.u16()), shaded: shaded})
		}
		return nil
	})
}

func (x xlsbReader) sharedTexts(part string) error {
	return x.records(part, func(r *sheetRecord) error {
		if r.kind != brtSSTItem {
			return nil
		}
		return appendBounded(&x.shared, x.richText(r))
	})
}

// richText reads a text that may be followed by the fonts of its runs.
func (x xlsbReader) richText(r *sheetRecord) richText {
	flags, text := r.u8(), r.wide()
	if flags&1 == 0 || len(r.data) < 4 {
		return plainText(text)
	}
	count := max(r.i32(), 0)
	return x.withRuns(text, r.take(4*min(count, len(r.data)/4)))
}

func (x xlsbReader) sheetCells(part string) error {
	row, column := 0, -1
	return x.records(part, func(r *sheetRecord) error {
		switch {
		case r.kind == brtRowHdr:
			const fDyZero = 0x10
			isHidden := core.Octets(r.data).U8(11)&fDyZero != 0
			row, column = r.i32(), -1
			if isHidden {
				x.hiddenRows.add(row, row)
			}
		case r.kind == brtColInfo:
			const fHidden = 1
			if columns := core.Octets(r.data); columns.U8(16)&fHidden != 0 {
				x.hiddenColumns.add(columns.I32(0), columns.I32(4))
			}
		case r.kind <= brtFmlaError, r.kind == brtCellRString:
			column = r.i32()
			return x.putCell(row, column, r, r.kind)
		case r.kind < brtSSTItem:
			column++
			return x.putCell(row, column, r, r.kind-brtShortBlank+brtCellBlank)
		case r.kind == brtMergeCell:
			return appendBounded(&x.merges, cellRange{
				top:    int32(r.i32()),
				bottom: int32(r.i32()),
				left:   int32(r.i32()),
				right:  int32(r.i32()),
			})
		case r.kind == brtBeginAFilter:
			x.hasHeader = true
		case r.kind == brtBeginHeaderFooter:
			for r.take(2); len(r.data) >= 4; {
				if err := x.addHeaderFooter(r.wide()); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// putCell reads the part of a cell record after its column.
func (x xlsbReader) putCell(row, column int, r *sheetRecord, kind int) error {
	style := r.i32() & 0xFFFFFF
	return x.put(row, column, x.cell(r, kind, style), x.emphasis(style))
}

func (x xlsbReader) cell(r *sheetRecord, kind, style int) core.Cell {
	switch kind {
	case brtCellRk:
		return x.number(r.rk(), style)
	case brtCellReal, brtFmlaNum:
		return x.number(r.float(), style)
	case brtCellError, brtFmlaError:
		return core.Cell{Text: errorCell(byte(r.u8()))}
	case brtCellBool, brtFmlaBool:
		return core.Cell{Text: boolCell(r.u8() != 0)}
	case brtCellSt, brtFmlaString:
		return core.Cell{Text: x.styled(plainText(r.wide()), style)}
	case brtCellRString:
		return core.Cell{Text: x.styled(x.richText(r), style)}
	case brtCellIsst:
		return core.Cell{Text: x.styled(x.sharedText(r.i32()), style)}
	}
	return core.Cell{}
}

func (x xlsbReader) comments(part string) error {
	var authors []string
	var by, row, column int
	return x.records(part, func(r *sheetRecord) error {
		switch r.kind {
		case brtCommentAuthor:
			return appendBounded(&authors, r.wide())
		case brtBeginComment:
			by, row = r.i32(), r.i32()
			r.take(4)
			column = r.i32()
		case brtCommentText:
			r.take(1)
			return x.listedComment(row, column, authors, by, r.wide())
		}
		return nil
	})
}
