package pdf

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

// flatText returns the text of pages on one line, without the borders of cells.
func flatText(t *testing.T, pages ...string) string {
	t.Helper()
	doc := parsetest.MustParse(t, "a.pdf", "", pdfSample{pages: pages}.bytes())
	return strings.Join(strings.Fields(strings.ReplaceAll(doc.Text, "|", "")), " ")
}

func wantCount(t *testing.T, text string, want int, phrases ...string) {
	t.Helper()
	for _, phrase := range phrases {
		if got := strings.Count(text, phrase); got != want {
			t.Errorf("%q occurs %d times, want %d, in %q", phrase, got, want, text)
		}
	}
}

// pdfStack draws lines below one another.
func pdfStack(x, y, pitch int, lines ...string) (out string) {
	for i, line := range lines {
		out += pdfAt("F1", x, y-pitch*i, line)
	}
	return out
}

func TestPDFValuesFollowTheirLabelsHoweverTheyAreDrawn_K9(t *testing.T) {
	labels := pdfStack(10, 350, 12, "Farm:", "Grain:", "Sacks:", "Note:") +
		pdfStack(250, 344, 17, "Milling", "Freight") +
		pdfStack(10, 150, 12, "Order date", "Driver", "Plate")
	values := pdfStack(70, 351, 12, "Hillside", "Rye", "40", "Damp at the", "bottom") +
		pdfStack(330, 344, 17, "$80.00", "$12.50") + pdfStack(100, 150, 12, "May 3, 2024", "Jo Mills", "KL 204")

	for _, page := range []string{labels + values, values + labels} {
		wantCount(t, flatText(t, page), 1, "Farm: Hillside", "Grain: Rye", "Sacks: 40", "Note: Damp at the bottom",
			"Milling $80.00", "Freight $12.50", "Order date May 3, 2024", "Driver Jo Mills")
	}
}

func TestPDFFieldsAboveANumberAreNoTableHeader_K9(t *testing.T) {
	var page string
	for i, row := range [][2]string{{"Farm:", "Hillside"}, {"Grain:", "Rye"}, {"Sacks:", "40"}} {
		page += pdfAt("F1", 10, 300-12*i, row[0]) + pdfAt("F1", 90, 300-12*i, row[1])
	}
	wantCount(t, flatText(t, page), 1, "Farm: Hillside Grain: Rye Sacks: 40")
}

func TestPDFAColonDoesNotJoinBlocksSideBySide_K9(t *testing.T) {
	for name, blocks := range map[string][2][]string{
		"addresses": {
			{"Deliver to:", "Hillside Farm", "Upper Lane", "Highfield"},
			{"The Old Mill", "2 Weir Road", "Millbrook", "Wales"},
		},
		"columns": {
			append(wrap(firstStory, 36), "Zutaten:", "Mehl:"),
			append(wrap(secondStory, 36), "Zweiter Teil", "Ende"),
		},
	} {
		t.Run(name, func(t *testing.T) {
			text := flatText(t, pdfStack(10, 300, 12, blocks[0]...)+pdfStack(210, 300, 12, blocks[1]...))
			wantCount(t, text, 1, strings.Join(blocks[0], " "), strings.Join(blocks[1], " "))
		})
	}
}

func TestPDFItemsWithAYearAreNoAddress_K9(t *testing.T) {
	var page string
	for i, item := range []string{"Millstone", "Water wheel", "1998 Tractor"} {
		page += pdfAt("F1", 10, 300-12*i, item) + pdfAt("F1", 150, 300-12*i, fmt.Sprintf("$%d00 a year", i+1))
	}
	wantCount(t, flatText(t, page), 1, "Millstone $100 a year Water wheel $200")
}

func TestPDFTypedValuesFillTheirBlanks_K9(t *testing.T) {
	form := pdfStack(10, 300, 40, "Sold to ______________ on ____________ at noon.", "Thank you.")
	text := flatText(t, form+pdfAt("F1", 55, 302, "Jo Mills")+pdfAt("F1", 150, 302, "Friday"))
	wantCount(t, text, 1, "Sold to Jo Mills on Friday at noon.")
}

// receipts returns four pages with different texts, to which more adds.
func receipts(more func(page int) string) (pages []string) {
	for i, grain := range []string{"rye", "oats", "spelt", "barley"} {
		pages = append(pages, pdfLines(300, "We have milled all of your "+grain+" today.")+more(i))
	}
	return pages
}

func TestPDFOnlyRunningHeadersInTheMarginAreRemoved_K9(t *testing.T) {
	for _, c := range []struct {
		text    string
		y, want int
	}{
		{"Collected in person", 20, 1},
		{"Collected in person", 200, 4},
		{"To pay 18.00 GBP", 20, 4},
		{"Phone: 555 0100", 20, 1},
		{"70412", 380, 1},
	} {
		wantCount(t, flatText(t, receipts(func(int) string { return pdfLines(c.y, c.text) })...), c.want, c.text)
	}

	farms := []string{"Hillside", "Hillside", "Brookside", "Hillside"}
	text := flatText(t, receipts(func(i int) string { return pdfLines(380, "Farm: "+farms[i]) })...)
	wantCount(t, text, 3, "Farm: Hillside")
}

func TestPDFStampsStayOnTheirPages_K9(t *testing.T) {
	for _, c := range []struct {
		text       string
		from, want int
	}{{"URGENT", 1, 3}, {"URGENT", 0, 1}, {"VOID", 0, 4}} {
		pages := receipts(func(i int) string {
			if i < c.from {
				return ""
			}
			return "BT /F1 40 Tf .8 .6 -.6 .8 100 80 Tm (" + c.text + ") Tj ET\n"
		})
		wantCount(t, flatText(t, pages...), c.want, c.text)
	}
}

func TestPDFCountingValuesOfATableAreNoLineNumbers_K9(t *testing.T) {
	var rows, rules string
	for i, line := range wrap(firstStory+" "+secondStory, 48) {
		rows += pdfAt("F1", 20, 300-14*i, line) + pdfAt("F1", 290, 300-14*i, strconv.Itoa(41+i))
		rules += fmt.Sprintf("10 %d 310 .5 re f\n", 296-14*i)
	}

	wantCount(t, flatText(t, rows), 0, "41", "44")
	wantCount(t, flatText(t, rules+rows), 1, "41", "44")
	wantCount(t, flatText(t, pdfAt("F1", 285, 314, "Sacks")+rows), 1, "41", "44")
}

func TestPDFTurnedColumnNamesAreTheHeader_K9(t *testing.T) {
	for _, c := range []struct {
		matrix   string
		y, pitch int
	}{{"0 1 -1 0", 300, 11}, {"0 -1 1 0", 360, -11}} {
		turned := func(x int, text string) string {
			return fmt.Sprintf("BT /F1 10 Tf %s %d %d Tm (%s) Tj ET\n", c.matrix, x, c.y, text)
		}
		page := pdfAt("F1", 20, 300, "Grain") + turned(105, "Stone ground") + turned(155, "Sifted") +
			turned(155+c.pitch, "twice") + turned(205, "Sold in sacks")
		for i, grain := range []string{"Rye", "Oats", "Spelt"} {
			y := 284 - 14*i
			page += pdfAt("F1", 20, y, grain) + pdfAt("F1", 100, y, "12") + pdfAt("F1", 150, y, "7") +
				pdfAt("F1", 200, y, "30")
		}

		doc := parsetest.MustParse(t, "a.pdf", "", onePage(page).bytes())
		wantCount(t, doc.Text, 1, "Grain | Stone ground | Sifted twice | Sold in sacks\nRye | 12 | 7 | 30")
	}
}

func TestPDFPrintedCheckboxesKeepTheirTicks_K9(t *testing.T) {
	options := pdfAt("F1", 34, 300, "Coarse") + pdfAt("F1", 134, 300, "Fine") + pdfLines(200, "End")
	boxes := "20 299 9 9 re S 120 299 9 9 re S\n"

	for mark, want := range map[string]string{
		"121 303 m 124 300 l 128 307 l S":             "☐ Coarse ☒ Fine End",
		"20 299 m 29 308 l S 20 308 m 29 299 l S":     "☒ Coarse ☐ Fine End",
		"122 301 5 5 re f":                            "☐ Coarse ☒ Fine End",
		pdfAt("F1", 121, 300, "X"):                    "☐ Coarse X Fine End",
		"1 0 0 rg 20 299 9 9 re f 120 299 9 9 re f\n": "Coarse Fine End", // the keys of a chart
	} {
		wantWords(t, options+boxes+mark, want)
	}

	s := onePage(pdfAt("FS", 20, 300, `\250`) + pdfAt("FS", 120, 300, `\376`) + options)
	s.objects = []string{"<< /Type /Font /Subtype /TrueType /BaseFont /Wingdings-Regular /Encoding /WinAnsiEncoding >>"}
	wantCount(t, parsetest.MustParse(t, "a.pdf", "", s.bytes()).Text, 1, "☐ Coarse ☒ Fine")
}

// pdfRow draws cells 60 points apart.
func pdfRow(y int, cells ...string) (out string) {
	for i, cell := range cells {
		out += pdfAt("F1", 20+60*i, y, cell)
	}
	return out
}

func textOfPage(t *testing.T, page string, objects ...string) string {
	t.Helper()
	return parsetest.MustParse(t, "a.pdf", "", pdfSample{pages: []string{page}, objects: objects}.bytes()).Text
}

func TestPDFSlantedColumnNamesAreTheHeader_K9(t *testing.T) {
	rows := pdfRow(284, "Rye", "12", "7", "30") + pdfRow(270, "Oats", "14", "8", "31") +
		pdfRow(256, "Spelt", "16", "9", "32")

	for _, matrix := range []string{".8 .6 -.6 .8", ".6 .8 -.8 .6"} {
		slanted := func(x, y int, text string) string {
			return fmt.Sprintf("BT /F1 10 Tf %s %d %d Tm (%s) Tj ET\n", matrix, x, y, text)
		}
		names := slanted(85, 300, "90 days") + slanted(138, 309, "Sifted") + slanted(147, 300, "twice") +
			slanted(205, 300, "Sold in large sacks")

		wantCount(t, textOfPage(t, names+rows), 1, "| 90 days | Sifted twice | Sold in large sacks\nRye | 12 | 7 | 30")

		// The labels of an axis.
		wantCount(t, textOfPage(t, names+pdfLines(280, wrap(firstStory, 60)...)), 0, "|", "^")
	}
}

func TestPDFTransactionsBelowASummaryKeepTheirColumns_K9(t *testing.T) {
	summary := pdfRow(370, "Owner", "", "Opening balance", "", "80.00") +
		pdfRow(356, "Branch", "", "Interest and fees", "", "1.50") +
		pdfRow(342, "Period", "", "Closing balance", "", "90.00")
	title := "BT /F1 14 Tf 20 326 Td (Items) Tj ET\n"
	transactions := pdfRow(314, "Day", "Item", "Credit", "Debit", "Left") +
		pdfRow(300, "Monday", "Rye", "12.00", "", "92.00") + pdfRow(286, "Tuesday", "Oil", "", "4.00", "88.00") +
		pdfRow(272, "Friday", "Oats", "5.00", "", "93.00") + pdfRow(258, "Sunday", "Salt", "", "3.00", "90.00")

	for _, page := range []string{summary + title + transactions, summary + transactions} {
		wantCount(t, textOfPage(t, page), 1, "Rye | 12.00 | | 92.00", "Oil | | 4.00 | 88.00")
	}
	wantCount(t, textOfPage(t, summary+title+transactions), 1, "\n\nDay | Item")
}

func TestPDFFramesAndBarsStrikeNothing_K9(t *testing.T) {
	tallFont := "<< /Type /Font /Subtype /Type1 /BaseFont /Tall /FirstChar 48 /LastChar 57 /Widths [" +
		strings.Repeat("556 ", 10) + "] /FontDescriptor << /Type /FontDescriptor /FontName /Tall /Flags 32 " +
		"/Ascent 2500 /Descent -2500 /FontBBox [0 -2500 1000 2500] >> >>"

	for drawing, want := range map[string]string{
		"20 303 m 48 303 l S":                   "~~70412~~",
		"20 303 m 48 303 l 20 200 m 48 200 l S": "~~70412~~",
		"20 312 m 48 312 l S":                   "70412",
		"20 289 28 14 re S":                     "70412",
		".8 G 14 w 20 303 m 48 303 l S":         "70412",
	} {
		for _, font := range []string{"F1", "FS"} {
			if got := textOfPage(t, drawing+"\n"+pdfAt(font, 20, 300, "70412"), tallFont); got != want {
				t.Errorf("%s with %q: got %q, want %q", font, drawing, got, want)
			}
		}
	}
}

func TestPDFHyphensInFormsJoinOnlyTheHalvesOfAWord_K9(t *testing.T) {
	grid := "10 250 300 90 re S 10 280 300 30 re S 200 250 m 200 340 l S\n" +
		pdfAt("F1", 20, 328, "SUN-") + pdfAt("F1", 20, 317, "DRIED") + pdfAt("F1", 210, 328, "12") +
		pdfAt("F1", 20, 298, "BAR-") + pdfAt("F1", 20, 287, "LEY") + pdfAt("F1", 210, 298, "14") +
		pdfAt("F1", 70, 268, "SEMI-") + pdfAt("F1", 20, 257, "OATS") + pdfAt("F1", 210, 268, "16")
	prose := pdfLines(200,
		"The customer signs the agreement in writing, under the heading CUSTOMER-",
		"AGREEMENT, for sun-dried grain, and takes it to the door marked UNDER-",
		"WRITING.")

	wantCount(t, flatText(t, grid+prose), 1, "SUN-DRIED", "BARLEY", "SEMI- OATS", "CUSTOMER-AGREEMENT", "UNDERWRITING")
}

func TestPDFItemsWithPricesAreNoAddress_K9(t *testing.T) {
	items := pdfRow(300, "Item", "", "Plate", "", "Premium") + pdfRow(288, "Towing", "", "", "", "$12.00") +
		pdfRow(276, "2019 Ford Transit", "", "KL 204", "", "$480.00") + pdfRow(264, "Road tax", "", "", "", "$31.00")
	wantCount(t, flatText(t, items), 1, "Towing $12.00", "Road tax $31.00")

	address := pdfRow(300, "Hillside Farm", "", "Milling", "", "$12.00") +
		pdfRow(288, "Upper Lane", "", "Freight", "", "$48.00") + pdfRow(276, "8001 Zurich", "", "Tax", "", "$3.00")
	wantCount(t, flatText(t, address), 1, "Hillside Farm Upper Lane 8001 Zurich", "Freight $48.00")
}
