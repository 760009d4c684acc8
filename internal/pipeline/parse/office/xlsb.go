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
	brtRow           = 0
	brtBlank         = 1
	brtRk            = 2
	brtError         = 3
	brtBool          = 4
	brtReal          = 5
	brtText          = 6
	brtSharedText    = 7
	brtFormulaText   = 8
	brtFormulaNumber = 9
	brtFormulaBool   = 10
	brtFormulaError  = 11
	brtShortBlank    = 12 // 12 to 18 are like 1 to 7, for the next column
	brtSharedItem    = 19
	brtFont          = 43
	brtFormat        = 44
	brtStyle         = 47
	brtRichText      = 62
	brtBookFlags     = 153
	brtSheet         = 156
	brtFilter        = 161
	brtMerge         = 176
	brtHeaderFooter  = 479
	brtCellStyles    = 617
	brtCellStylesEnd = 618
	brtAuthor        = 632
	brtComment       = 635
	brtCommentText   = 637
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
		case brtBookFlags:
			x.date1904 = r.u8()&1 != 0
		case brtSheet:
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
		case r.kind == brtFormat:
			x.defineFormat(r.u16(), r.wide())
		case r.kind == brtFont:
			return x.defineFont(r, 2)
		case r.kind == brtCellStyles, r.kind == brtCellStylesEnd:
			ofCells = r.kind == brtCellStyles
		case r.kind == brtStyle && ofCells:
			r.take(2)
			return appendBounded(&x.styles, cellStyle{format: uint16(r.u16()), font: uint16(r.u16())})
		}
		return nil
	})
}

func (x xlsbReader) sharedTexts(part string) error {
	return x.records(part, func(r *sheetRecord) error {
		if r.kind != brtSharedItem {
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
		case r.kind == brtRow:
			row, column = r.i32(), -1
		case r.kind <= brtFormulaError, r.kind == brtRichText:
			column = r.i32()
			return x.put(row, column, x.cell(r, r.kind))
		case r.kind < brtSharedItem:
			column++
			return x.put(row, column, x.cell(r, r.kind-brtShortBlank+brtBlank))
		case r.kind == brtMerge:
			return appendBounded(&x.merges, cellRange{
				top:    int32(r.i32()),
				bottom: int32(r.i32()),
				left:   int32(r.i32()),
				right:  int32(r.i32()),
			})
		case r.kind == brtFilter:
			x.listed = true
		case r.kind == brtHeaderFooter:
			for r.take(2); len(r.data) >= 4; {
				if err := x.printed(r.wide()); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// cell reads the part of a cell record after its column.
func (x xlsbReader) cell(r *sheetRecord, kind int) string {
	style := r.i32() & 0xFFFFFF
	switch kind {
	case brtRk:
		return x.number(r.rk(), style)
	case brtReal, brtFormulaNumber:
		return x.number(r.float(), style)
	case brtError, brtFormulaError:
		return errorCell(byte(r.u8()))
	case brtBool, brtFormulaBool:
		return truthCell(r.u8() != 0)
	case brtText, brtFormulaText:
		return x.styled(plainText(r.wide()), style)
	case brtRichText:
		return x.styled(x.richText(r), style)
	case brtSharedText:
		return x.styled(x.sharedText(r.i32()), style)
	}
	return ""
}

func (x xlsbReader) comments(part string) error {
	var authors []string
	var by, row, column int
	return x.records(part, func(r *sheetRecord) error {
		switch r.kind {
		case brtAuthor:
			return appendBounded(&authors, r.wide())
		case brtComment:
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
