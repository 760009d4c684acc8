package parse

import (
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

// wantLinks compares the text of a file, with each link marked as «text→URL».
func wantLinks(t *testing.T, name, source, want string) {
	t.Helper()
	p := parsetest.MustParse(t, name, "", []byte(source))

	got := p.Text
	for _, b := range slices.Backward(p.Blocks) {
		for _, l := range slices.Backward(b.Links) {
			start, end := b.Start+l.Start, b.Start+l.End
			got = got[:start] + "«" + got[start:end] + "→" + l.URL + "»" + got[end:]
		}
	}
	if got != want {
		t.Errorf("%s:\n%s\nwant:\n%s", name, got, want)
	}
}

func zipOf(t *testing.T, namesAndContents ...string) string {
	var entries []parsetest.Entry
	for pair := range slices.Chunk(namesAndContents, 2) {
		entries = append(entries, parsetest.Entry{Name: pair[0], Data: pair[1]})
	}
	return string(parsetest.MakeZip(t, entries...))
}

func TestL3_LinksOfWebPagesAndMail(t *testing.T) {
	wantLinks(t, "list.html",
		`<a href="h"><h2>Forms</h2></a><ol><li>Not here, but <a href="a"> he<b>re</b></a> or <a href="#b">here</a>`,
		"«Forms→h»\n\n1. Not here, but «here→a» or here")
	wantLinks(t, "base.html", `<base href="../"><p>See <a href="a">this</a>.`, "See «this→../a».")
	wantLinks(t, "table.html", `<table><tr><th>Name<th>Form
		<tr><td>Car<td>Form<tr><td>Bike<td><a href="b">Form</a><tr><td>Bus<td><a href="c">Form</a></table>`,
		"Name: Car; Form: Form\nName: Bike; Form: «Form→b»\nName: Bus; Form: «Form→c»")
	wantLinks(t, "a.eml", "From: a@a.example\nContent-Type: text/html\n\n<p>See <a href=a>this</a>.",
		"From: a@a.example\n\nSee «this→a».")
}

func TestL3_LinksOfMarkdown(t *testing.T) {
	const unlinked = " `[x](y)` ![x](y) [x]\n\n    [x](y)\n\n[ref]: <r> \"Title\""
	wantLinks(t, "a.md", `[one](a_(1) "T") [two][Ref] [ref] <a href="h">tag</a>`+unlinked,
		`[«one→a_(1)»](a_(1) "T") [«two→r»][Ref] [«ref→r»] «tag→h»`+unlinked)
}

func TestL3_LinksOfOfficeFiles(t *testing.T) {
	const rels = `<Relationships><Relationship Id="1" Type="x/hyperlink" Target="u" TargetMode="External"/>
		<Relationship Id="2" Type="x/slide" Target="slide.xml"/></Relationships>`

	wantLinks(t, "a.docx", zipOf(t, "word/_rels/document.xml.rels", rels, "word/document.xml", `<document><body>
		<p><hyperlink id="1" anchor="top"><r><t>Fo</t></r><r><t>rm</t></r></hyperlink><r><t>s</t></r></p>
		<tbl><tr><tc><p><r><t>Bike</t></r></p></tc><tc><p><r><fldChar fldCharType="begin"/>
		<instrText>HYPERLINK </instrText><instrText>"f" \l "x"</instrText><fldChar fldCharType="separate"/>
		<t>form</t><fldChar fldCharType="end"/><t>.</t></r></p></tc></tr></tbl></body></document>`),
		"«Form→u#top»s\n\nBike | «form→f#x».")

	wantLinks(t, "a.pptx", zipOf(t, "ppt/_rels/presentation.xml.rels", rels, "ppt/_rels/slide.xml.rels", rels,
		"ppt/presentation.xml", `<presentation xmlns:r="r"><sldIdLst><sldId r:id="2"/></sldIdLst></presentation>`,
		"ppt/slide.xml", `<sld><sp><txBody><p><r><t>form, </t></r>
		<r><rPr><hlinkClick id="1"/></rPr><t>form</t></r></p></txBody></sp></sld>`),
		"form, «form→u»")

	wantLinks(t, "a.odt", zipOf(t, "mimetype", "application/vnd.oasis.opendocument.text", "content.xml",
		`<document-content><body><text><p>See <a href="u">this</a>.</p></text></body></document-content>`),
		"See «this→u».")

	wantLinks(t, "a.rtf", `{\rtf1 See {\field{\*\fldinst HYPERLINK "u"}{\fldrslt this}}.\par}`, "See «this→u».")
}

func TestL3_LinksOfPDFs(t *testing.T) {
	var p parsetest.PDFBuilder
	p.WriteString("%PDF-1.4\n")
	p.Object("<< /Type /Catalog /Pages 2 0 R >>")
	p.Object("<< /Type /Pages /Count 1 /Kids [3 0 R] >>")
	p.Object(`<< /Type /Page /Parent 2 0 R /MediaBox [0 0 612 792] /Contents 4 0 R
		/Resources << /Font << /F1 << /Type /Font /Subtype /Type1 /BaseFont /Courier >> >> >> /Annots [
		<< /Subtype /Link /Rect [124 497 148 510] /Dest [3 0 R /Fit] >>
		<< /Subtype /Link /Rect [184 497 208 510] /A << /S /URI /URI (u) >> >>] >>`)
	p.Stream("BT /F1 10 Tf 100 500 Td (Not here, but here.) Tj ET")

	wantLinks(t, "a.pdf", string(p.Finish("")), "Not here, but «here→u».")
}

func TestL3_LinksAreBounded(t *testing.T) {
	const uses = 3000
	source := strings.Repeat("[a] ", uses) + "\n\n[a]: " + strings.Repeat("u", pipeline.MaxURLBytes)

	p := parsetest.MustParse(t, "a.md", "", []byte(source))
	if n := len(p.Blocks[0].Links); n != pipeline.MaxLinksBytes/pipeline.MaxURLBytes || len(p.Warnings) != 1 {
		t.Errorf("%d of %d links were kept, with the warnings %q", n, uses, p.Warnings)
	}
}
