package office

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

// opcRels builds a relationships part from pairs of a kind and a target. The targets are also the ids.
func opcRels(name string, pairs ...string) parsetest.Entry {
	var all strings.Builder
	for pair := range slices.Chunk(pairs, 2) {
		fmt.Fprintf(&all,
			`<Relationship Id="%s" Type="http://purl.oclc.org/ooxml/officeDocument/relationships/%s" Target="%[1]s"/>`,
			pair[1], pair[0])
	}
	return parsetest.Entry{name, "<Relationships>" + all.String() + "</Relationships>"}
}

// docxWith makes a strict document with an unusual name. Each part is related by the kind that
// its name begins with.
func docxWith(t testing.TB, body string, parts ...parsetest.Entry) []byte {
	entries := []parsetest.Entry{
		opcRels("_rels/.rels", "officeDocument", "/Text/main%202.xml"),
		{
			"text/main 2.xml",
			`<w:document xmlns:w="http://purl.oclc.org/ooxml/wordprocessingml/main"><w:body>` + body + `</w:body></w:document>`,
		},
	}
	var pairs []string
	for _, p := range parts {
		pairs = append(pairs, p.Name[:strings.IndexAny(p.Name, ".0123456789")], p.Name)
		entries = append(entries, parsetest.Entry{"text/" + p.Name, p.Data})
	}
	return parsetest.MakeZip(t, append(entries, opcRels("text/_rels/main 2.xml.rels", pairs...))...)
}

func docxRun(props, text string) string {
	return `<w:r><w:rPr>` + props + `</w:rPr><w:t>` + text + `</w:t></w:r>`
}

func docxItem(list, level int, text string) string {
	return fmt.Sprintf(`<w:p><w:pPr><w:numPr><w:ilvl w:val="%d"/><w:numId w:val="%d"/></w:numPr></w:pPr>%s</w:p>`,
		level, list, docxRun("", text))
}

func docxLvl(level int, format, pattern, more string) string {
	return fmt.Sprintf(`<w:lvl w:ilvl="%d"><w:start w:val="1"/><w:numFmt w:val="%s"/><w:lvlText w:val="%s"/>%s</w:lvl>`,
		level, format, pattern, more)
}

func wantOfficeWarnings(t *testing.T, p *pipeline.Parsed, want ...string) {
	t.Helper()
	if !slices.EqualFunc(p.Warnings, want, strings.Contains) {
		t.Errorf("warnings %q, want %q", p.Warnings, want)
	}
}

func TestDOCXMainPartMayHaveAnyName_K4(t *testing.T) {
	p := parsetest.MustParse(t, "a", "", docxWith(t, parsetest.Para("", "The doors open.")))
	parsetest.WantOutline(t, p, "p The doors open.")
	if p.MediaType != core.TypeDOCX {
		t.Error(p.MediaType)
	}
}

func docxSampleNumbering() string {
	return `<w:numbering><w:abstractNum w:abstractNumId="1">` +
		docxLvl(0, "upperRoman", "%1.", "") + docxLvl(1, "lowerLetter", "(%2)", "") + docxLvl(2, "decimal", "%1.%2.%3",
		`<w:isLgl/><w:lvlRestart w:val="1"/>`) +
		`</w:abstractNum><w:abstractNum w:abstractNumId="2">` +
		docxLvl(0, "decimal", "§ %1",
			`<w:pStyle w:val="H1"/>`) + docxLvl(1, "decimal", "%1.%2", `<w:pStyle w:val="H2"/>`) +
		`</w:abstractNum><w:abstractNum w:abstractNumId="3">` + docxLvl(0, "bullet", "o", "") + `</w:abstractNum>
		<w:num w:numId="1"><w:abstractNumId w:val="1"/></w:num><w:num w:numId="2"><w:abstractNumId w:val="2"/></w:num>
		<w:num w:numId="3"><w:abstractNumId w:val="3"/></w:num>
		<w:num w:numId="4"><w:abstractNumId w:val="1"/><w:lvlOverride w:ilvl="0"><w:startOverride w:val="9"/></w:lvlOverride></w:num></w:numbering>`
}

func TestDOCXKeepsTheNumbersOfListsAndSections_K4(t *testing.T) {
	body := parsetest.Para(
		"H1",
		"Start",
	) + docxItem(
		1,
		0,
		"Press",
	) + docxItem(
		1,
		1,
		"hard",
	) + docxItem(
		1,
		2,
		"once",
	) + docxItem(
		1,
		1,
		"long",
	) +
		docxItem(
			1,
			2,
			"twice",
		) + docxItem(
		3,
		0,
		"mind",
	) + parsetest.Para(
		"H2",
		"Then",
	) + docxItem(
		1,
		0,
		"Wait",
	) + docxItem(
		4,
		0,
		"Anew",
	) + docxItem(
		4,
		0,
		"On",
	) +
		docxItem(
			0,
			0,
			"None",
		) + parsetest.Para(
		"H1",
		"End",
	)
	p := parsetest.MustParse(
		t,
		"a.docx",
		"",
		docxWith(
			t,
			body,
			parsetest.Entry{"numbering.xml", docxSampleNumbering()},
			parsetest.Entry{"styles.xml", `<w:styles>
		<w:style w:styleId="H1"><w:name w:val="heading 1"/><w:pPr><w:numPr><w:numId w:val="2"/></w:numPr></w:pPr></w:style>
		<w:style w:styleId="H2"><w:name w:val="heading 2"/><w:basedOn w:val="H1"/></w:style></w:styles>`},
		),
	)
	parsetest.WantOutline(t, p, `
h1 § 1 Start
li I. Press
li (a) hard
li 1.1.1 once
li (b) long
li 1.2.2 twice
li mind
h2 1.1 Then
li II. Wait
li IX. Anew
li X. On
p None
h1 § 2 End`)
	if p.Title != "Start" {
		t.Errorf("title %q", p.Title)
	}
}

func docxFieldRuns(instruction, result string) string {
	return `<w:r><w:fldChar w:fldCharType="begin"/></w:r>` + instruction + `<w:r><w:fldChar w:fldCharType="separate"/></w:r>` +
		docxRun(
			"",
			result,
		) + `<w:r><w:fldChar w:fldCharType="end"/></w:r>`
}

func TestDOCXGivesTheTextThatWordShows_K4(t *testing.T) {
	m := func(text string) string { return `<m:r><m:t>` + text + `</m:t></m:r>` }
	for name, c := range map[string]struct{ runs, want, warning string }{
		"changes": {`<w:del><w:r><w:delText>six</w:delText></w:r></w:del><w:ins>` + docxRun("", "eight") + `</w:ins>`, "eight", "tracked changes"},
		"joined": {`<w:pPr><w:rPr><w:del/></w:rPr></w:pPr>` + docxRun("",
			"one ") + `</w:p><w:p>` + docxRun("", "line"), "one line", ""},
		"hidden":  {docxRun("<w:vanish/>", "not ") + docxRun(`<w:vanish w:val="0"/>`, "shown"), "shown", "hidden text"},
		"fields":  {docxFieldRuns(`<w:r><w:instrText>IF </w:instrText></w:r>`+docxFieldRuns("", "inner"), "result"), "result", ""},
		"unended": {`<w:r><w:fldChar w:fldCharType="begin"/></w:r></w:p><w:p>` + docxRun("", "rest"), "rest", ""},
		"ticked": {`<w:r><w:fldChar w:fldCharType="begin"><w:ffData><w:checkBox><w:default w:val="0"/><w:checked/></w:checkBox></w:ffData></w:fldChar>` +
			`<w:fldChar w:fldCharType="end"/></w:r>` + docxRun("", " agreed"), "☒ agreed", ""},
		"symbols": {docxRun("", "5 ") + `<w:r><w:sym w:font="Symbol" w:char="F06D"/><w:t>m </w:t><w:sym w:font="Symbol" w:char="F0B1"/></w:r>`, "5 μm ±", ""},
		"power":   {docxRun("", "10") + docxRun(`<w:vertAlign w:val="superscript"/>`, "6"), "10^6", ""},
		"formula": {`<m:oMath>` + m("x=") + `<m:f><m:num>` + m("a+1") + `</m:num><m:den><m:sSup><m:e>` + m("b") + `</m:e><m:sup>` + m("2") +
			`</m:sup></m:sSup></m:den></m:f></m:oMath>`, "x=(a+1)/(b^2)", ""},
		"box": {docxRun("", "Anchor") + `<w:r><mc:AlternateContent><mc:Choice><w:drawing><w:txbxContent>` + parsetest.Para("", "Boxed") +
			`</w:txbxContent></w:drawing></mc:Choice><mc:Fallback><w:pict><w:txbxContent>` + parsetest.Para("", "Boxed") +
			`</w:txbxContent></w:pict></mc:Fallback></mc:AlternateContent></w:r>`, "Anchor\n\nBoxed", ""},
		"ruby":       {`<w:r><w:ruby><w:rt>` + docxRun("", "こむぎ") + `</w:rt><w:rubyBase>` + docxRun("", "小麦") + `</w:rubyBase></w:ruby></w:r>`, "小麦", "phonetic guides"},
		"lost chart": {docxRun("", "See") + `<w:r><w:drawing><c:chart r:id="gone"/></w:drawing></w:r>`, "See", "a chart was skipped"},
	} {
		p := parsetest.MustParse(t, "a.docx", "", docxWith(t, "<w:p>"+c.runs+"</w:p>"))
		if warnings := strings.Join(p.Warnings, "\n"); p.Text != c.want || !strings.Contains(warnings, c.warning) ||
			c.warning == "" && warnings != "" {
			t.Errorf("%s: %q with %q, want %q with %q", name, p.Text, warnings, c.want, c.warning)
		}
	}
}

func TestDOCXNotesCommentsHeadersAndFootersFollowTheText_K4(t *testing.T) {
	body := `<w:p>` + docxRun(
		"",
		"Dry",
	) + `<w:r><w:footnoteReference w:id="7"/><w:endnoteReference w:id="7"/></w:r></w:p><w:sectPr>
		<w:headerReference w:type="default" r:id="header1.xml"/><w:headerReference w:type="first" r:id="header2.xml"/>
		<w:footerReference w:type="default" r:id="footer1.xml"/></w:sectPr>`
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.docx", "", docxWith(
		t,
		body,
		parsetest.Entry{"footnotes.xml", `<w:footnotes><w:footnote w:id="7">` + parsetest.Para("",
			"Below 14 %.") + `</w:footnote></w:footnotes>`},
		parsetest.Entry{"endnotes.xml", `<w:endnotes><w:endnote w:id="7">` + parsetest.Para("",
			"See the log.") + `</w:endnote></w:endnotes>`},
		parsetest.Entry{
			"comments.xml",
			`<w:comments><w:comment w:id="1" w:author="Desk">` + parsetest.Para(
				"",
				"Sure?",
			) + `</w:comment></w:comments>`,
		},
		parsetest.Entry{"header1.xml", `<w:hdr>` + parsetest.Para("Heading1", "Mill rules") + `</w:hdr>`},
		parsetest.Entry{"header2.xml", `<w:hdr>` + parsetest.Para("", "Never shown") + `</w:hdr>`},
		parsetest.Entry{"footer1.xml", `<w:ftr>` + parsetest.Para("",
			"- 2 -") + parsetest.Para("", "Mill rules") + `</w:ftr>`},
	)), "p Dry[1][i]\np [1] Below 14 %.\np [i] See the log.\np Comment (Desk): Sure?\np Mill rules")
}

func TestDOCXReadsEmbeddedBodiesAndFiles_K4(t *testing.T) {
	body := `<w:altChunk r:id="aFChunk1.htm"/><w:altChunk r:id="aFChunk2.rtf"/><w:p><w:r><w:object>
		<o:OLEObject r:id="package1.docx"/><o:OLEObject ProgID="Paint" r:id="oleObject1.bin"/></w:object></w:r></w:p>`
	p := parsetest.MustParse(t, "a.docx", "", docxWith(t, body,
		parsetest.Entry{"aFChunk1.htm", `<html><body><h2>Hours</h2><p>Eight to six.</p></body></html>`},
		parsetest.Entry{"aFChunk2.rtf", `{\rtf1\ansi Closed on Sundays.\par}`},
		parsetest.Entry{"package1.docx", string(docxWith(t, parsetest.Para("Heading1", "Inside")))},
		parsetest.Entry{"oleObject1.bin", strings.Repeat("\x01\x02\x03", 99)},
	))
	parsetest.WantOutline(t, p, "h2 Hours\np Eight to six.\np Closed on Sundays.\np Inside")
	wantOfficeWarnings(t, p, "an embedded object (Paint) was skipped")
}

func TestFileThatWasDroppedIntoADocumentIsUnpacked_K4(t *testing.T) {
	native := []byte("....\x02\x00a.txt\x00C:\\a.txt\x00\x00\x00\x03\x00")
	for _, field := range []string{"C:\\t\x00", "words"} {
		native = append(binary.LittleEndian.AppendUint32(native, uint32(len(field))), field...)
	}
	if name, file, _ := packagedFile(native); name != `C:\a.txt` || string(file) != "words" {
		t.Errorf("%q %q", name, file)
	}
	for n := range native {
		if _, _, ok := packagedFile(native[:n]); ok {
			t.Errorf("%d bytes were taken as whole", n)
		}
	}
}

// docxGrid builds a table from rows whose cells are separated by "|". A "*" prefix makes a cell bold, ">" spans
// two columns, and "^" merges with the cell above. A row that starts with "-" skips a column.
func docxGrid(rows ...string) string {
	var all strings.Builder
	for _, row := range rows {
		all.WriteString("<w:tr>")
		if row[0] == '-' {
			all.WriteString(`<w:trPr><w:gridBefore w:val="1"/></w:trPr>`)
		}
		for cell := range strings.SplitSeq(strings.TrimPrefix(row, "-"), "|") {
			mark := cell[:min(len(cell), 1)]
			fmt.Fprintf(
				&all,
				`<w:tc><w:tcPr>%s</w:tcPr><w:p>%s</w:p></w:tc>`,
				map[string]string{">": `<w:gridSpan w:val="2"/>`, "^": `<w:vMerge/>`}[mark],
				docxRun(map[string]string{"*": "<w:b/>"}[mark], strings.TrimLeft(cell, "*>^")),
			)
		}
		all.WriteString("</w:tr>")
	}
	return "<w:tbl>" + all.String() + "</w:tbl>"
}

func TestDOCXTablesKeepValuesUnderTheirColumns_K4(t *testing.T) {
	for table, want := range map[string]string{
		docxGrid("Item|Small|Medium|Large",
			"Tea|>2 euros|3 euros"): "table Item | Small | Medium | Large⏎Tea | 2 euros | 2 euros | 3 euros",
		docxGrid("*Who|*Day|*Task", "Ann||sweep", "^|Monday|", "-Friday|cook"): "table Who: Ann; Task: sweep⏎Who: Ann; Day: Monday⏎Day: Friday; Task: cook",
		docxGrid("*Owner|Name", "*Place|Hill", "*Kind|Wind", "Note|none"):      "table Owner | Name⏎Place | Hill⏎Kind | Wind⏎Note | none",
		docxGrid("Visitor|Host|Signature", "||", "||"):                         "table Visitor | Host | Signature",
		"<w:tbl><w:tr><w:tc>" + parsetest.Para("Heading2", "Mind") + parsetest.Para("",
			"the step") + "</w:tc></w:tr></w:tbl>": "h2 Mind\np the step",
	} {
		parsetest.WantOutline(t, parsetest.MustParse(t, "a.docx", "", docxWith(t, table)), want)
	}
}

func FuzzDOCXLists(f *testing.F) {
	f.Add(docxItem(1, 2, "a")+docxItem(4, 0, "b")+docxGrid("*a|>b", "^|c"), docxSampleNumbering())
	f.Add("<w:p>"+docxFieldRuns("", "x")+"<m:oMath><m:d><m:e/></m:d></m:oMath></w:p>", "<a><num/></a>")
	f.Fuzz(func(t *testing.T, body, numbering string) {
		parsetest.WantResultOrClearError(t, "a.docx", docxWith(t, body, parsetest.Entry{"numbering.xml", numbering}))
	})
}

func TestTheDefaultStyleNumbersClauses_K4(t *testing.T) {
	styles := `<w:styles><w:style w:type="paragraph" w:default="1" w:styleId="Normal">
		<w:pPr><w:numPr><w:numId w:val="1"/></w:numPr></w:pPr></w:style>
		<w:style w:type="paragraph" w:styleId="Aside"/></w:styles>`
	numbering := `<w:numbering><w:abstractNum w:abstractNumId="0">` + docxLvl(0, "decimal", "%1.", "") +
		`</w:abstractNum><w:num w:numId="1"><w:abstractNumId w:val="0"/></w:num></w:numbering>`
	clause := func(text string) string { return "<w:p>" + docxRun("", text) + "</w:p>" }
	body := clause("Rent") + parsetest.Para("Aside", "Styled") + docxItem(0, 0, "Exempt") + clause("Notice")

	file := docxWith(t, body, parsetest.Entry{"styles.xml", styles}, parsetest.Entry{"numbering.xml", numbering})
	if doc := parsetest.MustParse(t, "a.docx", "", file); doc.Text != "1. Rent\n\nStyled\n\nExempt\n\n2. Notice" {
		t.Errorf("%q", doc.Text)
	}
}
