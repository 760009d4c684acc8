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
