package office

import (
	"crypto/md5"
	"encoding/binary"
	"math"
	"os"
	"strings"
	"testing"
	"unicode/utf16"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func TestNumbersOfSheetsKeepTheirDigitsAndDatesAreISO_K4(t *testing.T) {
	for _, c := range []struct{ code, value, want string }{
		{"General", "4006381333931", "4006381333931"},
		{"General", "4.006381333931E+12", "4006381333931"},
		{"0.00E+00", "4006381333931", "4006381333931"},
		{"#,##0", "4006381333931", "4006381333931"},
		{"0", "12345678901234567891", "12345678901234567891"},
		{`#,##0,"k"`, "1234567", "1234567"},
		{"@", "0.30000000000000004", "0.3"},
		{"# ?/?", "1.5", "1.5"},
		{"00000", "815", "00815"},
		{`[<=9999999]###-####;(###) ###-####`, "5551234567", "(555) 123-4567"},
		{"0.00", "1.005", "1.01"},
		{"0.0%", "0.9996", "100.0%"},
		{`#,##0.00\ [$€-407]`, "-1234.5", "-1,234.50 €"},
		{`_("$"* #,##0_);_("$"* \(#,##0\);_("$"* "-"_)`, "-12", "$(12)"},
		{`_("$"* #,##0_);_("$"* \(#,##0\);_("$"* "-"_)`, "0", "0"},
		{"0.0;[Red]0.0", "-2", "-2.0"},
		{`0 "days"`, "3", "3 days"},
		{`"yes";;"no"`, "0", "no"},
		{"d/m/yy", "45323", "2024-02-01"},
		{"[$-409]mmm-yy", "45323", "2024-02"},
		{"m/d/yy h:mm AM/PM", "45323.75", "2024-02-01 18:00"},
		{"mm:ss", "0.00104166666666", "00:01:30"},
		{"[h]:mm", "1.5", "36:00"},
		{"yyyy-mm-dd", "59", "1900-02-28"},
		{"yyyy-mm-dd", "4006381333931", "4006381333931"},
	} {
		if got := new(workbook).writtenNumber(c.value, parseNumberFormat(c.code)).Text; got != c.want {
			t.Errorf("%s as %s is %s, want %s", c.value, c.code, got, c.want)
		}
	}
}

func sheetRelations(kindsAndTargets ...string) string {
	all := ""
	for i := 0; i < len(kindsAndTargets); i += 2 {
		all += `<Relationship Id="` + kindsAndTargets[i] + `" Type="http://purl.oclc.org/ooxml/officeDocument/relationships/` + kindsAndTargets[i] + `" Target="` + kindsAndTargets[i+1] + `"/>`
	}
	return "<Relationships>" + all + "</Relationships>"
}

// strictXLSX builds a workbook whose parts have unconventional names, and that uses the 1904 date system.
func strictXLSX(t testing.TB, sheet string) []byte {
	const ns = ` xmlns="http://purl.oclc.org/ooxml/spreadsheetml/main" xmlns:r="http://purl.oclc.org/ooxml/officeDocument/relationships"`
	return parsetest.MakeZip(
		t,
		parsetest.Entry{"_rels/.rels", sheetRelations("officeDocument", "b/main.xml")},
		parsetest.Entry{
			"b/main.xml",
			`<workbook` + ns + `><workbookPr date1904="true"/><sheets><sheet name="Stock" r:id="worksheet"/><sheet name="Old" state="hidden"/></sheets></workbook>`,
		},
		parsetest.Entry{
			"b/_rels/main.xml.rels",
			sheetRelations("worksheet", "one.xml", "styles", "looks.xml", "sharedStrings", "/texts.xml"),
		},
		parsetest.Entry{
			"b/looks.xml",
			`<styleSheet><cellStyleXfs><xf numFmtId="9"/></cellStyleXfs><cellXfs><xf/><xf numFmtId="14"/></cellXfs></styleSheet>`,
		},
		parsetest.Entry{
			"texts.xml",
			`<sst><si><r><t>It</t></r><r><t>em</t></r><rPh><t>spoken</t></rPh></si><si><t>From</t></si><si><t>To</t></si><si><t>Rye,_x000D_dark</t></si></sst>`,
		},
		parsetest.Entry{"b/one.xml", `<worksheet` + ns + `>` + sheet + `</worksheet>`},
		parsetest.Entry{"b/_rels/one.xml.rels", sheetRelations("comments", "notes.xml", "drawing", "boxes.xml")},
		parsetest.Entry{
			"b/notes.xml",
			`<comments><authors><author>Mill</author></authors><commentList><comment ref="B3" authorId="0"><text><t>Ask first.</t></text></comment></commentList></comments>`,
		},
		parsetest.Entry{"b/boxes.xml", `<wsDr><sp><txBody><p><r><t>Keep it dry.</t></r></p></txBody></sp></wsDr>`},
	)
}

const strictSheet = `<sheetData><row r="2"><c r="B2" t="s"><v>0</v></c><c t="s"><v>1</v></c><c t="s"><v>2</v></c></row>
<row><c r="B3" t="s"><v>3</v></c><c s="1"><v>43861</v></c><c t="d"><v>2024-03-01T00:00:00</v></c><c><f>1+1</f></c></row>
<row><c r="C4" t="inlineStr"><is><t>sold</t></is></c></row></sheetData><mergeCells><mergeCell ref="C4:D4"/><mergeCell ref="B3:B4"/></mergeCells>`

func TestAStrictXLSXGivesCellsCommentsAndBoxes_K4(t *testing.T) {
	p := parsetest.MustParse(t, "a.xlsx", "", strictXLSX(t, strictSheet))
	parsetest.WantOutline(t, p, `
h1@1 Stock
table@1 Item | From | To⏎Rye, dark | 2024-02-01 | 2024-03-01⏎Rye, dark | sold | sold
p@1 Comment on B3 (Mill): Ask first.
p@1 Keep it dry.`)
	if got := strings.Join(p.Warnings, "\n"); !strings.Contains(got,
		`hidden sheet "Old"`) || !strings.Contains(got, warnNoResults) {
		t.Error(got)
	}
}

func TestCellsFarApartCostNoMoreThanOthers_K4(t *testing.T) {
	p := parsetest.MustParse(
		t,
		"a.xlsx",
		"",
		strictXLSX(
			t,
			`<c r="A1"><v>1</v></c><c r="XFD1048576"><v>2</v></c>`+strings.Repeat(
				`<mergeCell ref="A2:XFD1048575"/>`,
				1000,
			),
		),
	)
	if !strings.HasPrefix(p.Text, "Stock\n\n1\n2\n") {
		t.Errorf("%.100q", p.Text)
	}
}

func TestXLSOfLibreOfficeGivesItsText_K4(t *testing.T) {
	data, err := os.ReadFile("testdata/stock.xls")
	if err != nil {
		t.Fatal(err)
	}
	p := parsetest.MustParse(t, "a.xls", "", data)
	parsetest.WantOutline(t, p, `
h1@1 Stock
table@1 Item: Żyto; Code: 4006381333931; Due: 2024-02-01⏎Item: Żyto; Code: 42; Due: soon
p@1 Keep it dry.
p@1 Comment on B2: New code.`)
}

// sheetFields packs ints in two bytes and all else in its own size.
func sheetFields(fields ...any) (out []byte) {
	for _, f := range fields {
		switch f := f.(type) {
		case int:
			out = binary.LittleEndian.AppendUint16(out, uint16(f))
		case string:
			out = append(out, f...)
		default:
			out, _ = binary.Append(out, binary.LittleEndian, f)
		}
	}
	return out
}

func biffRecord(kind int, fields ...any) string {
	data := sheetFields(fields...)
	return string(sheetFields(kind, len(data), data))
}

func biffBook(version int, name, globals, cells string) []byte {
	head := func(at int) string {
		return biffRecord(
			biffBOF,
			version,
			5,
		) + globals + biffRecord(
			biffBoundSheet,
			int32(at),
			0,
			name,
		) + biffRecord(
			biffEOF,
		)
	}
	return []byte(head(len(head(0))) + biffRecord(biffBOF, version, 0x10) + cells + biffRecord(biffEOF))
}

func biff5Sample() []byte {
	return biffBook(
		0x500,
		"\x01S",
		biffRecord(
			biffCodePage,
			1251,
		)+biffRecord(
			biffDate1904,
			1,
		)+biffRecord(
			biffFormat,
			170,
			"\x05d.m.y",
		)+biffRecord(
			biffXF,
			0,
			170,
		),
		biffRecord(
			biffLabel,
			0,
			0,
			0,
			4,
			"\xD0\xEE\xE6\xFC",
		)+biffRecord(
			biffNumber,
			0,
			1,
			0,
			43861.0,
		)+biffRecord(
			biffNote,
			0,
			1,
			4,
			"soon",
		),
	)
}

// biff8Sample has a string that switches to two-byte characters in a Continue record.
func biff8Sample() []byte {
	return biffBook(
		0x600,
		"\x01\x00S",
		biffRecord(biffSST, int32(1), int32(1), 4, "\x00\xC4h")+biffRecord(biffContinue, "\x01", 0x159, int('e')),
		biffRecord(
			biffLabelSst,
			0,
			0,
			0,
			int32(0),
		)+biffRecord(
			biffMulRk,
			0,
			1,
			0,
			int32(-1250<<2|3),
			0,
			uint32(math.Float64bits(2)>>32),
			2,
		)+biffRecord(
			biffBoolErr,
			0,
			3,
			0,
			"\x07\x01",
		),
	)
}

func readTestBIFF(t *testing.T, stream []byte) (*pipeline.Parsed, error) {
	w, err := readBIFF((&core.Job{Ctx: t.Context(), Limits: core.DefaultLimits(), Uneven: new(bool)}), stream)
	if err != nil {
		return nil, err
	}
	return w.done(core.TypeXLS, nil), nil
}

func TestBIFF5AndBIFF8AreReadOrRejectedWithAReason_K4(t *testing.T) {
	for want, stream := range map[string][]byte{
		"S\n\nРожь | 2024-02-01\n\nComment on B1: soon": biff5Sample(),
		"S\n\nÄhře | -12.5 | 2 | #DIV/0!":               biff8Sample(),
		core.ReasonEncrypted:                            biffBook(0x600, "", biffRecord(biffFilePass, 1), ""),
		core.ReasonMalformed:                            biff8Sample()[:80],
	} {
		if p, err := readTestBIFF(t, stream); err != nil && pipeline.ReasonOf(err) != want ||
			err == nil && p.Text != want {
			t.Errorf("%v %v, want %q", p, err, want)
		}
	}
}

func TestWriteProtectedXLSIsRead_K4(t *testing.T) {
	salt, verifier := strings.Repeat("s", 16), []byte(strings.Repeat("v", 16))
	first := md5.Sum(sheetFields(utf16.Encode([]rune(xlsDefaultPassword))))
	secret := md5.Sum([]byte(strings.Repeat(string(first[:5])+salt, 16)))
	keys := xlsKeys(func(block uint32) []byte {
		key := md5.Sum(sheetFields(secret[:5], block))
		return key[:]
	})
	verifier = sheetFields(verifier, md5.Sum(verifier))
	keys.decipher(verifier, 0)
	long := strings.Repeat("rye ", 300) + "oats"
	stream := biffBook(
		0x600,
		"\x01\x00S",
		biffRecord(biffFilePass, 1, 1, 1, salt, verifier),
		biffRecord(biffLabel, 0, 0, 0, len(long), "\x00"+long),
	)
	keys.open(stream) // the cipher is its own inverse
	if p, err := readTestBIFF(t, stream); err != nil || p.Text != "S\n\n"+long {
		t.Error(p, err)
	}
}

func xlsbRecord(kind int, fields ...any) string {
	for i, f := range fields {
		if text, ok := f.(string); ok {
			units := utf16.Encode([]rune(text))
			fields[i] = sheetFields(int32(len(units)), units)
		}
	}
	data := sheetFields(fields...)
	return string(binary.AppendUvarint(binary.AppendUvarint(nil, uint64(kind)), uint64(len(data)))) + string(data)
}

func xlsbWith(t testing.TB, sheet string) []byte {
	return parsetest.MakeZip(
		t,
		parsetest.Entry{"xl/workbook.bin", xlsbRecord(brtBundleSh, int64(0), "worksheet", "Stock")},
		parsetest.Entry{"xl/_rels/workbook.bin.rels", sheetRelations("worksheet", "one.bin")},
		parsetest.Entry{
			"xl/styles.bin",
			xlsbRecord(brtFmt, 170, "d/m/y") + xlsbRecord(brtBeginCellXFs) + xlsbRecord(brtXF, 0, 170, 0),
		},
		parsetest.Entry{"xl/sharedStrings.bin", xlsbRecord(brtSSTItem, byte(0), "Item")},
		parsetest.Entry{"xl/one.bin", sheet},
	)
}

func xlsbSheet() string {
	return xlsbRecord(
		brtRowHdr,
		int32(0),
	) + xlsbRecord(
		brtCellIsst,
		int64(0),
		int32(0),
	) + xlsbRecord(
		brtCellSt,
		int64(1),
		"Due",
	) +
		xlsbRecord(
			brtRowHdr,
			int32(1),
		) + xlsbRecord(
		brtFmlaString,
		int64(0),
		"Żyto",
	) + xlsbRecord(
		brtCellReal,
		int64(1),
		45323.0,
	)
}

func TestXLSBGivesItsCells_K4(t *testing.T) {
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.xlsb", "", xlsbWith(t, xlsbSheet())),
		"h1@1 Stock\ntable@1 Item: Żyto; Due: 2024-02-01")
	parsetest.WantReason(t, core.FromBytes("a.xlsb", "", xlsbWith(t, xlsbSheet()[:17])), core.ReasonMalformed)
}

func TestXLSBMarksStruckTextAndExponents_K4(t *testing.T) {
	font := func(flags, script int) string { return xlsbRecord(brtFont, 220, flags, 400, script) }
	book := parsetest.MakeZip(
		t,
		parsetest.Entry{"xl/workbook.bin", xlsbRecord(brtBundleSh, int64(0), "worksheet", "Stock")},
		parsetest.Entry{"xl/_rels/workbook.bin.rels", sheetRelations("worksheet", "one.bin")},
		parsetest.Entry{
			"xl/styles.bin",
			font(
				0,
				0,
			) + font(
				8,
				0,
			) + font(
				0,
				1,
			) + xlsbRecord(
				brtBeginCellXFs,
			) + xlsbRecord(
				brtXF,
				0,
				0,
				0,
			) + xlsbRecord(
				brtXF,
				0,
				0,
				1,
			),
		},
		parsetest.Entry{"xl/sharedStrings.bin", xlsbRecord(brtSSTItem, byte(1), "9070", int32(1), 2, 0)},
		parsetest.Entry{
			"xl/one.bin",
			xlsbRecord(brtRowHdr, int32(0)) + xlsbRecord(brtCellIsst, int32(0), int32(1), int32(0)) +
				xlsbRecord(
					brtCellRString,
					int64(1),
					byte(1),
					"106",
					int32(1),
					2,
					2,
				) + xlsbRecord(brtCellReal, int32(2), int32(1), 5.0),
		},
	)
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.xlsb", "", book), "h1@1 Stock\ntable@1 ~~90~~ 70 | 10^6 | ~~5~~")
}

const sheetMLSample = `<?xml version="1.0"?><Workbook xmlns="urn:schemas-microsoft-com:office:spreadsheet" xmlns:ss="urn:schemas-microsoft-com:office:spreadsheet">
<Styles><Style ss:ID="p"><NumberFormat ss:Format="0%"/></Style></Styles><Worksheet ss:Name="Stock"><Table>
<Row><Cell><Data ss:Type="String">Item</Data></Cell><Cell><Data ss:Type="String">Share</Data></Cell><Cell><Data ss:Type="String">Due</Data></Cell></Row>
<Row><Cell ss:MergeDown="1"><Data ss:Type="String"><B>Rye</B></Data></Cell><Cell ss:StyleID="p"><Data ss:Type="Number">0.25</Data></Cell></Row>
<Row><Cell ss:Index="3"><Data ss:Type="DateTime">2024-02-01T00:00:00.000</Data><Comment><Data>Ask first.</Data></Comment></Cell></Row></Table></Worksheet></Workbook>`

func readTestSheetML(t *testing.T, text string) (*pipeline.Parsed, error) {
	return ParseSpreadsheetML(
		(&core.Job{Ctx: t.Context(), Limits: core.DefaultLimits(), Uneven: new(bool)}),
		core.Decoded{Text: text},
	)
}

func TestXMLSpreadsheetGivesItsCells_K4(t *testing.T) {
	p, err := readTestSheetML(t, sheetMLSample)
	if err != nil {
		t.Fatal(err)
	}
	parsetest.WantOutline(t, p,
		"h1@1 Stock\ntable@1 Item: Rye; Share: 25%⏎Item: Rye; Due: 2024-02-01\np@1 Comment on C3: Ask first.")
}

func checkWorkbook(t *testing.T, p *pipeline.Parsed, err error) {
	if err == nil {
		err = core.Check(p)
	}
	if err != nil && !parsetest.IsPipelineError(err) {
		t.Error(err)
	}
}

func FuzzXLSRecords(f *testing.F) {
	f.Add(biff5Sample())
	f.Add(biff8Sample())
	f.Fuzz(func(t *testing.T, stream []byte) {
		p, err := readTestBIFF(t, stream)
		checkWorkbook(t, p, err)
	})
}

func FuzzXLSBSheet(f *testing.F) {
	f.Add(xlsbSheet())
	f.Fuzz(func(t *testing.T, sheet string) { parsetest.WantResultOrClearError(t, "a.xlsb", xlsbWith(t, sheet)) })
}

func FuzzXLSXSheet(f *testing.F) {
	f.Add(strictSheet)
	f.Fuzz(func(t *testing.T, sheet string) { parsetest.WantResultOrClearError(t, "a.xlsx", strictXLSX(t, sheet)) })
}

func FuzzXMLSpreadsheet(f *testing.F) {
	f.Add(sheetMLSample)
	f.Fuzz(func(t *testing.T, text string) {
		p, err := readTestSheetML(t, text)
		checkWorkbook(t, p, err)
	})
}

func FuzzNumberFormat(f *testing.F) {
	f.Add(`[>5]#,##0.0#%" x";\(0\);[h]:mm:ss.0`, -1234.5)
	f.Add("d/m/y h", 45323.5)
	f.Fuzz(func(t *testing.T, code string, v float64) {
		if parseNumberFormat(code).show(v, plainNumber(v), false) == "" {
			t.Error("the number is lost")
		}
	})
}
