package pdf

import (
	"fmt"
	"strings"
	"testing"
)

// printerFont returns the objects of a Type 3 font whose digits are 5 points wide at size 100. Its glyphs are
// rectangles from the given height upwards.
func printerFont(bottom int) []string {
	const digits = "/zero /one /two /three /four /five /six /seven /eight /nine "

	glyph := fmt.Sprintf("50 0 5 %d 45 %d d1 5 %[1]d 40 70 re f", bottom, bottom+70)
	return []string{
		"<< /Type /Font /Subtype /Type3 /FontMatrix [.001 0 0 .001 0 0] /FontBBox [0 0 0 0] " +
			"/FirstChar 48 /LastChar 57 /Widths [" + strings.Repeat("50 ", 10) + "] " +
			"/Encoding << /Differences [48 " + digits + "] >> " +
			"/CharProcs << " + strings.ReplaceAll(digits, " ", " 21 0 R ") + ">> >>",
		fmt.Sprintf("<< /Length %d >>\nstream\n%s\nendstream", len(glyph), glyph),
	}
}

func TestPDFPrinterFontsKeepEveryCharacter_K9(t *testing.T) {
	for _, c := range []struct {
		name, text string
		bottom     int
		want       string
	}{
		{"doubled digits", "20 300 Td (1000) Tj 23 0 Td (4477) Tj", 0, "1000 4477"},
		{"a number in parts", "20 300 Td (12) Tj 10 0 Td (23) Tj", 0, "1223"},
		{"overprinted", "20 300 Td (1223) Tj .2 0 Td (1223) Tj", 0, "1223"},
		{"set backwards", "-1 0 0 -1 200 300 Tm (0051) Tj", -70, "1500"},
		{"upside down", "-1 0 0 -1 200 300 Tm (1500) Tj", 0, "1500"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := textOfPage(t, "BT /FS 100 Tf "+c.text+" ET", printerFont(c.bottom)...); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
