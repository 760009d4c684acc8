package pdf

import (
	"fmt"
	"strings"
	"testing"
)

// pdfRows draws rows across the page, as report generators do. Columns are 180 points apart.
func pdfRows(y int, rows ...string) (out string) {
	for i, row := range rows {
		for k, cell := range strings.Split(row, "|") {
			out += pdfAt("F1", 20+180*k, y-12*i, cell)
		}
	}
	return out
}

func TestPDFAddressesSideBySideAreReadDownwards_K4(t *testing.T) {
	wantPDF(t, pdfSample{pages: []string{pdfRows(300, "From|To", "Upper Mill|Town Bakery",
		"Sales Office|Markt 3", "Wehrstr. 1|10115 Berlin", "04109 Leipzig")}}, `
p@1 From⏎Upper Mill⏎Sales Office⏎Wehrstr. 1⏎04109 Leipzig
p@1 To⏎Town Bakery⏎Markt 3⏎10115 Berlin`)
	wantPDF(t, pdfSample{pages: []string{pdfRows(300, "Upper Mill|Invoice: 17",
		"Sales Office|Date: 4 May", "1 Weir Road|Terms: net", "Salem, OR 97301|Order: 9")}}, `
p@1 Upper Mill⏎Sales Office⏎1 Weir Road⏎Salem, OR 97301
p@1 Invoice: 17⏎Date: 4 May⏎Terms: net⏎Order: 9`)
	wantPDF(t, pdfSample{pages: []string{pdfRows(300, "Name|Town Bakery",
		"Contact|Front desk", "Street|Markt 3", "Town|10115 Berlin")}},
		"table@1 Name | Town Bakery⏎Contact | Front desk⏎Street | Markt 3⏎Town | 10115 Berlin")
}

func TestPDFFootnotesDoNotSplitASentence_K4(t *testing.T) {
	const note = "BT /F1 7 Tf 20 30 Td (1 Weighed dry.) Tj ET\n"
	next := pdfLines(380, "paid within a week of the day on which they", "were weighed. Oats are paid at once.")
	wantPDF(t, pdfSample{pages: []string{pdfLines(72, "The mill buys rye and wheat from the farms of",
		"the valley, and all of these deliveries are") + note, next}}, `
p@1 The mill buys rye and wheat from the farms of the valley, and all of these deliveries are paid within a week of the day on which they were weighed.
p@1 1 Weighed dry.
p@2 Oats are paid at once.`)
}

func TestPDFTightlySetWordsKeepTheirSpaces_K4(t *testing.T) {
	const spaced = "BT /F1 10 Tf 20 200 Td 1.3 Tc (counterrevolutionaries) Tj ET\n"
	wantPDF(
		t,
		pdfSample{
			pages: []string{
				"BT /F1 10 Tf 20 300 Td [(When)-135(the)-135(wheel)-135(stops,)-135(open)-135(the)-135(w)15(ooden)-135(gate.)] TJ ET\n" +
					"BT /F1 10 Tf 20 288 Td (Then wait.) Tj ET\nBT /F1 10 Tf 20 276 Td (Then oil it.) Tj ET\n" + spaced,
			},
		},
		"p@1 When the wheel stops, open the wooden gate. Then wait. Then oil it.\np@1 counterrevolutionaries",
	)
}

func TestPDFRunningLinesOfABrowserAppearOnce_K4(t *testing.T) {
	var s pdfSample
	for i, text := range []string{"Rye is dark.", "Oats are soft.", "Spelt is old."} {
		s.pages = append(s.pages, pdfRows(385,
			"3/4/27, 9:30 AM|Grains")+pdfLines(300, text)+pdfRows(15, fmt.Sprintf("https://example.com/a|%d/3", i+1)))
	}
	wantPDF(
		t,
		s,
		"p@1 3/4/27, 9:30 AM Grains\np@1 Rye is dark.\np@1 https://example.com/a 1/3\np@2 Oats are soft.\np@3 Spelt is old.",
	)
}
