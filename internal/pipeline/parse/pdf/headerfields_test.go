package pdf

import (
	"fmt"
	"strings"
	"testing"
)

var grains = []string{"Rye", "Oats", "Spelt"}

// pagesWith returns a page for each grain, with one sentence between what margins draws before and after it.
func pagesWith(margins func(page int, grain string) (before, after string)) (s pdfSample) {
	for i, grain := range grains {
		before, after := margins(i+1, grain)
		s.pages = append(s.pages, before+pdfLines(300, grain+" is ground.")+after)
	}
	return s
}

func pdfHeader(left, right string) string {
	return pdfAt("F1", 20, 385, left) + pdfAt("F1", 310, 385, right)
}

func TestPDFHeadersLoseOnlyTheFieldsThatRepeat_K4(t *testing.T) {
	for name, c := range map[string]struct {
		margins func(page int, grain string) (before, after string)
		want    [3]string // what remains of each page's header
	}{
		"serial number": {
			func(page int, _ string) (string, string) {
				return pdfHeader("Mill handbook", fmt.Sprintf("MILL-%06d", 870+page)), ""
			},
			[3]string{"Mill handbook MILL-000871", "MILL-000872", "MILL-000873"},
		},
		"section on alternating sides": {
			func(page int, grain string) (string, string) {
				if page%2 == 0 {
					return pdfHeader("On "+grain, "Mill handbook"), ""
				}
				return pdfHeader("Mill handbook", "On "+grain), ""
			},
			[3]string{"Mill handbook On Rye", "On Oats", "On Spelt"},
		},
		"separators and a page number": {
			func(page int, grain string) (string, string) {
				return pdfLines(385, fmt.Sprintf("Mill handbook | On %s | Page %d", grain, page)), ""
			},
			[3]string{"Mill handbook On Rye", "On Oats", "On Spelt"},
		},
		"label with a colon": {
			func(_ int, grain string) (string, string) { return pdfHeader("Grain:", grain), "" },
			[3]string{"Grain: Rye", "Grain: Oats", "Grain: Spelt"},
		},
		"label near its value": {
			func(_ int, grain string) (string, string) {
				return pdfAt("F1", 20, 385, "Grain") + pdfAt("F1", 100, 385, grain), ""
			},
			[3]string{"Grain Rye", "Grain Oats", "Grain Spelt"},
		},
		"label of an amount": {
			func(page int, _ string) (string, string) {
				return pdfHeader("Carried over", fmt.Sprintf("EUR %d.50", 70*page)), ""
			},
			[3]string{"Carried over EUR 70.50", "Carried over EUR 140.50", "Carried over EUR 210.50"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			want := ""
			for i, grain := range grains {
				want += fmt.Sprintf("p@%d %s\np@%[1]d %[3]s is ground.\n", i+1, c.want[i], grain)
			}
			wantPDF(t, pagesWith(c.margins), want)
		})
	}
}

func TestPDFStampsDoNotHideARunningFooter_K4(t *testing.T) {
	for name, stampY := range map[string]int{"beside": 30, "below": 10} {
		t.Run(name, func(t *testing.T) {
			sample := pagesWith(func(page int, _ string) (string, string) {
				return pdfLines(
						30,
						fmt.Sprintf("Page %d of 3", page),
					), pdfAt(
						"F1",
						310,
						stampY,
						fmt.Sprint("M00041", page),
					)
			})
			want := ""
			for i, grain := range grains {
				want += fmt.Sprintf("p@%d %s is ground.\np@%[1]d M00041%[1]d\n", i+1, grain)
			}
			wantPDF(t, sample, want)
		})
	}
}

func TestPDFTheRestOfAHeaderDoesNotSplitASentence_K4(t *testing.T) {
	var s pdfSample
	for i, text := range []string{"Rye is weighed/before it is", "ground./Oats are rolled.", "Spelt is hulled."} {
		s.pages = append(
			s.pages,
			pdfHeader("Mill handbook", "On "+grains[i])+pdfLines(300, strings.Split(text, "/")...),
		)
	}
	wantPDF(t, s, `
p@1 Mill handbook On Rye
p@1 Rye is weighed before it is ground.
p@2 On Oats
p@2 Oats are rolled.
p@3 On Spelt
p@3 Spelt is hulled.`)
}
