package pdf

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

// pdfSample is a PDF of one page or more with the fonts F1, Helvetica, FB, its bold face, and FU, whose codes
// from 0x41 on stand for letters. Further objects have the numbers from 20 on; the first may be the font FS.
type pdfSample struct {
	pages         []string
	catalog, page string // further entries
	letters       string
	objects       []string
}

func (s pdfSample) bytes() []byte {
	p := &parsetest.PDFBuilder{}
	p.WriteString("%PDF-1.7\n")
	p.Object("<< /Type /Catalog /Pages 2 0 R " + s.catalog + " >>")
	kids, codes := "", ""
	for i := range s.pages {
		kids += fmt.Sprintf("%d 0 R ", 7+2*i)
	}
	for i, r := range []rune(s.letters) {
		codes += fmt.Sprintf("<%02X> <%04X>\n", 0x41+i, r)
	}
	p.Object(fmt.Sprintf("<< /Type /Pages /Count %d /Kids [%s] >>", len(s.pages), kids))
	p.Object("<< /Type /Font /Subtype /Type1 /BaseFont /Helvetica /Encoding /WinAnsiEncoding >>")
	p.Object("<< /Type /Font /Subtype /Type1 /BaseFont /Helvetica-Bold >>")
	p.Object("<< /Type /Font /Subtype /Type1 /BaseFont /Courier /ToUnicode 6 0 R >>")
	p.Stream(
		fmt.Sprintf(
			"begincmap 1 begincodespacerange <00> <FF> endcodespacerange %d beginbfchar\n%sendbfchar endcmap",
			runeCount(s.letters),
			codes,
		),
	)
	for i, c := range s.pages {
		p.Object(
			fmt.Sprintf(
				"<< /Type /Page /Parent 2 0 R /MediaBox [0 0 400 400] /Contents %d 0 R %s /Resources << /Font << /F1 3 0 R /FB 4 0 R /FU 5 0 R /FS 20 0 R >> >> >>",
				8+2*i,
				s.page,
			),
		)
		p.Stream(c)
	}
	for len(p.Offsets) < 19 {
		p.Object("null")
	}
	for _, o := range s.objects {
		p.Object(o)
	}
	return p.Finish("")
}

func pdfAt(font string, x, y int, text string) string {
	return fmt.Sprintf("BT /%s 10 Tf %d %d Td (%s) Tj ET\n", font, x, y, text)
}

// pdfLines draws lines below one another. Those that begin with * are bold.
func pdfLines(y int, lines ...string) (out string) {
	for i, l := range lines {
		if text, bold := strings.CutPrefix(l, "*"); bold {
			out += pdfAt("FB", 20, y-12*i, text)
		} else if l != "" {
			out += pdfAt("F1", 20, y-12*i, l)
		}
	}
	return out
}

// pdfPicture fills the page with a picture.
const pdfPicture = "q 400 0 0 400 0 0 cm BI /W 2 /H 1 /BPC 8 /CS /G /F /AHx ID F0FF> EI Q\n"

func wantPDF(t *testing.T, s pdfSample, want string) {
	t.Helper()
	p := parsetest.MustParse(t, "a.pdf", "", s.bytes())
	if parsetest.WantOutline(t, p, want); len(p.Warnings) > 0 {
		t.Errorf("warnings %q", p.Warnings)
	}
}

func TestPDFRightToLeftLinesAreInReadingOrder_K4(t *testing.T) {
	// The words of each line in visual order. Those marked with > are left-to-right text.
	for want, shown := range map[string]string{
		"הקמח נטחן בבוקר":                 "בבוקר נטחן הקמח",
		"המחיר 12.5% עבור mill 10 בלבד":   "בלבד >mill >10 עבור >12.5% המחיר",
		"the sign says שלום עולם to them": ">the >sign >says עולם שלום >to >them",
		"يطحن القمح (كل يوم) صباحا":       "صباحا يوم) (كل القمح يطحن",
	} {
		var letters, codes []rune
		for word := range strings.FieldsSeq(shown) {
			text, fromLeft := strings.CutPrefix(word, ">")
			runes := []rune(text)
			if !fromLeft {
				slices.Reverse(runes)
			}
			for _, r := range runes {
				if !slices.Contains(letters, r) {
					letters = append(letters, r)
				}
				codes = append(codes, rune(0x41+slices.Index(letters, r)))
			}
			codes = append(codes, ' ')
		}
		wantPDF(
			t,
			pdfSample{letters: string(letters), pages: []string{pdfAt("FU", 20, 300, string(codes))}},
			"p@1 "+want,
		)
	}
}

func TestPDFHyphenatedWordsAreJoined_K4(t *testing.T) {
	wantPDF(t, pdfSample{pages: []string{
		pdfLines(300, "The miller sends a written confir-",
			"mation to the co-op and to Baden-", "Baden, and each year the co-", "op pays him for all of the deliv-") +
			pdfAt("F1", 200, 20, "1"),
		pdfLines(300, "eries of the year before."),
	}}, `
p@1 The miller sends a written confirmation to the co-op and to Baden-Baden, and each year the co-op pays him for all of the deliveries
p@1 1
p@2 of the year before.`)
}

func TestPDFFieldsAndNotesStandWhereTheyBelong_K4(t *testing.T) {
	const widget = "/Type /Annot /Subtype /Widget "
	wantPDF(t, pdfSample{
		catalog: "/AcroForm << /Fields [20 0 R 22 0 R 23 0 R 24 0 R 25 0 R] >>",
		page:    "/Annots [21 0 R 22 0 R 23 0 R 24 0 R 25 0 R 26 0 R 27 0 R]",
		pages: []string{pdfAt("F1", 20, 350, "Order") + pdfAt("F1", 20, 330, "Farm:") + pdfAt("F1", 20, 270, "Grain:") +
			pdfAt("F1", 35, 210, "Ground") + pdfAt("F1", 135, 210, "Whole")},
		objects: []string{
			"<< /FT /Tx /T (farm) /V (Three Oaks) /Kids [21 0 R] >>",
			"<< " + widget + "/Parent 20 0 R /Rect [80 325 200 342] >>",
			"<< " + widget + "/FT /Ch /Ff 131072 /T (grain) /Opt [[(w) (Wheat)] [(r) (Rye)]] /V (r) /Rect [80 265 200 282] >>",
			"<< " + widget + "/FT /Btn /T (ground) /V /Yes /AS /Yes /Rect [20 208 30 218] >>",
			"<< " + widget + "/FT /Btn /T (whole) /V /Off /AS /Off /Rect [120 208 130 218] >>",
			"<< " + widget + "/FT /Tx /Ff 8192 /T (password) /V (unseen) /Rect [20 150 130 165] >>",
			"<< /Type /Annot /Subtype /Text /Contents (Ask for the price) /Rect [300 300 320 320] >>",
			"<< /Type /Annot /Subtype /FreeText /DA (/F1 10 Tf) /Contents (Paid in May) /Rect [20 90 120 110] >>",
		},
	}, `
p@1 Order
p@1 Farm: Three Oaks
p@1 Grain: Rye
p@1 ☒ Ground ☐ Whole
p@1 Paid in May
p@1 Ask for the price`)
}

func TestPDFRowsOfTablesAreALineEach_K4(t *testing.T) {
	row := func(y int, cells ...string) (out string) {
		for i, c := range cells {
			for k, line := range strings.Split(c, "/") {
				out += pdfAt("F1", 20+110*i, y-12*k, line)
			}
		}
		return out
	}
	table := pdfLines(350, "What the mill has in store.") + row(320, "Grain", "Use", "Tons") + row(300, "Winter/wheat",
		"Bread and/rolls", "12") +
		row(268, "Rye", "", "7") + row(248, "Oats", "Feed | bedding", "3") + pdfLines(220, "All of it is dry.")
	const want = `
p@1 What the mill has in store.
table@1 Grain | Use | Tons⏎Winter wheat | Bread and rolls | 12⏎Rye | | 7⏎Oats | Feed|bedding | 3
p@1 All of it is dry.`
	wantPDF(t, pdfSample{pages: []string{table}}, want)
	wantPDF(t, pdfSample{page: "/Rotate 90", pages: []string{"0 1 -1 0 400 0 cm\n" + table}}, want)
	p := parsetest.MustParse(t, "a.pdf", "", pdfSample{pages: []string{table}}.bytes())
	if b := p.Blocks[1]; b.Header == 0 || p.Text[b.Start:b.Header] != "Grain | Use | Tons" {
		t.Errorf("the header ends at %d", b.Header)
	}
}

func TestPDFTableThatIsWrittenColumnByColumnIsReadInRows_K4(t *testing.T) {
	for _, n := range []int{5, 18} {
		wantPDFColumnsInRows(t, make([]string, n))
	}
}

func wantPDFColumnsInRows(t *testing.T, rows []string) {
	t.Helper()
	var content string
	for column, name := range []string{"Farm", "Tons", "Price"} {
		for i := range rows {
			cell := fmt.Sprint(100*column + i)
			if i == 0 {
				cell = name
			}
			content += pdfAt("F1", 20+100*column, 380-15*i, cell)
			rows[i] = strings.TrimPrefix(rows[i]+" | "+cell, " | ")
		}
	}
	wantPDF(t, pdfSample{pages: []string{content}}, "table@1 "+strings.Join(rows, "⏎"))
}

func TestPDFDigitsThatAreSpacedIntoCellsAreNoNumber_K4(t *testing.T) {
	wantPDF(t, pdfSample{pages: []string{"40 Tc " + pdfLines(300, "30", "21")}}, "table@1 3 | 0⏎2 | 1")
}

func TestPDFHeadingsInTheSizeOfTheBody_K4(t *testing.T) {
	const body = "The stones are dressed once in every year."
	wantPDF(t, pdfSample{pages: []string{pdfLines(350, "*Stones", body, "2.1 Dressing",
		body, "", "*Never touch them while they turn.", "", body)}},
		"h1@1 Stones\np@1 "+body+"\nh2@1 2.1 Dressing\np@1 "+body+"\np@1 Never touch them while they turn.\np@1 "+body)
	wantPDF(t, pdfSample{
		catalog: "/Outlines 20 0 R",
		pages:   []string{pdfLines(350, "Stones", body, "Dressing", body)},
		objects: []string{
			"<< /First 21 0 R >>",
			"<< /Title (Stones) /Dest [7 0 R /Fit] /First 22 0 R >>",
			"<< /Title (Dressing) /Dest [7 0 R /Fit] >>",
		},
	}, "h1@1 Stones\np@1 "+body+"\nh2@1 Dressing\np@1 "+body)
	wantPDF(t, pdfSample{catalog: "/Outlines 20 0 R", pages: []string{pdfLines(350, body)}, objects: []string{
		"<< /First 21 0 R >>", "<< /Title (A circle) /Next 22 0 R >>", "<< /Title (of two) /Next 21 0 R >>",
	}}, "p@1 "+body)
	wantPDF(t, pdfSample{
		catalog: "/MarkInfo << /Marked true >> /StructTreeRoot 20 0 R",
		page:    "/StructParents 0",
		pages:   []string{"/H3 << /MCID 0 >> BDC " + pdfLines(350, "Stones") + "EMC " + pdfLines(338, body)},
		objects: []string{
			"<< /Type /StructTreeRoot /K [21 0 R] /ParentTree << /Nums [0 [21 0 R]] >> >>",
			"<< /Type /StructElem /S /H3 /P 20 0 R /Pg 7 0 R /K 0 >>",
		},
	}, "h3@1 Stones\np@1 "+body)
}

func TestPDFSaysWhichPagesLackTheirTextAndWhy_K4(t *testing.T) {
	text := pdfLines(300, "Grain is dry.")
	for _, c := range []struct {
		sample     pdfSample
		text, want string
	}{
		{pdfSample{pages: []string{text, pdfScan(), pdfScan(), "", pdfScan()}}, "Grain is dry.", "no text layer: only images on pages 2-3, 5; OCR is required"},
		{pdfSample{pages: []string{pdfScan() + text}}, "Grain is dry.", "an image covers page 1"},
		{pdfSample{pages: []string{""}}, "", "the file has no text"},
		{pdfSample{letters: "\uE001\uE002\uE003", pages: []string{text, pdfAt("FU", 20, 300,
			"ABC CAB BCA")}}, "Grain is dry.", "the fonts on page 2 have no Unicode mapping"},
	} {
		p := parsetest.MustParse(t, "a.pdf", "", c.sample.bytes())
		if p.Text != c.text || len(p.Warnings) != 1 || !strings.HasPrefix(p.Warnings[0], c.want) {
			t.Errorf("%q with %q, want %q with %q", p.Text, p.Warnings, c.text, c.want)
		}
	}
}

// Text shapers may leave glyphs without a Unicode mapping. Their codes must not be read as letters.
func TestPDFUnmappedGlyphsInRightToLeftLinesCauseAWarning_K4(t *testing.T) {
	const codes = "begincmap 1 begincodespacerange <0000> <FFFF> endcodespacerange 3 beginbfchar <03F2> <> <03A3> <05D7> <03A4> <05DE> endbfchar endcmap"
	s := pdfSample{
		pages: []string{pdfLines(300, "Grain is dry.") + "BT /FS 10 Tf 20 200 Td <03F203A303A4> Tj ET"},
		objects: []string{
			"<< /Type /Font /Subtype /Type0 /BaseFont /Courier /Encoding /Identity-H /ToUnicode 21 0 R /DescendantFonts [<< /Type /Font " +
				"/Subtype /CIDFontType2 /BaseFont /Courier /CIDSystemInfo << /Registry (Adobe) /Ordering (Identity) /Supplement 0 >> >>] >>",
			fmt.Sprintf("<< /Length %d >>\nstream\n%s\nendstream", len(codes), codes),
		},
	}
	p := parsetest.MustParse(t, "a.pdf", "", s.bytes())
	if !strings.HasSuffix(p.Text, "\nמח") || len(p.Warnings) != 1 ||
		!strings.HasPrefix(p.Warnings[0], "the fonts on page 1 have no Unicode mapping") {
		t.Errorf("%q with %q", p.Text, p.Warnings)
	}
}

func FuzzPDFContent(f *testing.F) {
	f.Add(pdfLines(300, "*2.1 Stones",
		"confir-", "mation") + pdfAt("FU", 20, 200, "AB C 12") + pdfAt("F1", 200, 200, "x"))
	f.Add(pdfPicture + "BT /F1 0 Tf 0 1 -1 0 9 9 Tm (a b) Tj ET")
	f.Fuzz(func(t *testing.T, content string) {
		parsetest.WantResultOrClearError(
			t,
			"a.pdf",
			pdfSample{letters: "של\u05B8", pages: []string{content, content}}.bytes(),
		)
	})
}

func TestPDFRulesSeparateAdjacentCells_K4(t *testing.T) {
	page := pdfAt("F1", 20, 300, "Boat") + pdfAt("F1", 45, 300, "Feet") + pdfAt("F1", 70, 300, "Fee") +
		pdfAt("F1", 20, 286, "Yawl") + pdfAt("F1", 45, 286, "3000") + pdfAt("F1", 70, 286, "free")
	for _, x := range []float64{18, 43, 68.5, 92} {
		page += fmt.Sprintf("%g 282 0.5 30 re f\n", x)
	}
	if got := parsetest.MustParse(
		t,
		"a.pdf",
		"",
		pdfSample{pages: []string{page}}.bytes(),
	).Text; got != "Boat | Feet | Fee\nYawl | 3000 | free" {
		t.Errorf("got %q", got)
	}
}

func TestPDFMinusSignWithoutAUnicodeMappingIsKept_K4(t *testing.T) {
	const codes = "begincmap 1 begincodespacerange <00> <FF> endcodespacerange 2 beginbfchar <03> <0003> <04> <0004> endbfchar endcmap"
	page := `BT /F1 10 Tf 20 300 Td (The probe in the silo reads ) Tj /FS 10 Tf (\003) Tj /F1 10 Tf (7 degrees in January, give or take ) Tj ` +
		`/FS 10 Tf (\004) Tj /F1 10 Tf (2.) Tj ET`
	wantPDF(t, pdfSample{pages: []string{page}, objects: []string{
		"<< /Type /Font /Subtype /Type1 /BaseFont /Helvetica /Encoding << /Differences [3 /minus /plusminus] >> /ToUnicode 21 0 R >>",
		fmt.Sprintf("<< /Length %d >>\nstream\n%s\nendstream", len(codes), codes),
	}}, "p@1 The probe in the silo reads −7 degrees in January, give or take \uFFFD2.")
}

func TestPDFLinesThatOnlyResembleRunningHeadersStay_K4(t *testing.T) {
	var pages []string
	want := ""
	for i := 1; i <= 4; i++ {
		pages = append(pages, pdfLines(380, fmt.Sprint("Invoice ",
			i))+pdfLines(300, "Flour was delivered.")+pdfLines(40, fmt.Sprint(7*i)))
		want += fmt.Sprintf("p@%d Invoice %[1]d\np@%[1]d Flour was delivered.\np@%[1]d %d\n", i, 7*i)
	}
	wantPDF(t, pdfSample{pages: pages}, want)
}

func TestPDFTableContinuesBelowAGapAndASubheading_K4(t *testing.T) {
	row := func(y int, label, a, b string) string {
		return pdfAt("F1", 20, y, label) + pdfAt("F1", 200, y, a) + pdfAt("F1", 300, y, b)
	}
	page := row(380, "Item", "2025", "2024") + pdfLines(368, "\\(in millions\\)") + row(356, "Cash", "10", "11") +
		pdfLines(289, "*Liabilities") + row(277, "Loans", "12", "13") + row(265, "Wages", "14", "15")
	p := parsetest.MustParse(t, "a.pdf", "", pdfSample{pages: []string{page}}.bytes())
	parsetest.WantOutline(t, p,
		"table@1 Item | 2025 | 2024⏎(in millions)⏎Cash | 10 | 11⏎Liabilities⏎Loans | 12 | 13⏎Wages | 14 | 15")
	if header := p.Text[:p.Blocks[0].Header]; !strings.HasSuffix(header, "(in millions)") {
		t.Errorf("the header is %q", header)
	}
}
