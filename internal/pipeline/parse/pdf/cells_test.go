package pdf

import (
	"strings"
	"testing"
)

func TestDotsAreALeaderOrABlankToFillIn_K4(t *testing.T) {
	for text, want := range map[string]string{
		"Sales ........ 12":                     "Sales|12",
		"Sales   .   .   .   12":                "Sales|12",
		"Wait . . . and see":                    "Wait . . . and see",
		"Born in ........ on ........ at home.": "Born in … on … at home.",
	} {
		var words []pdfCell
		x := float32(0)
		for word := range strings.SplitSeq(text, " ") {
			if word != "" {
				words = append(words, pdfCell{text: word, left: x, right: x + 3*float32(len(word))})
			}
			x += 3*float32(len(word)) + 4
		}
		l := pdfLine{size: 10}
		l.setWords(words, nil)
		var cells []string
		for _, c := range l.allCells() {
			cells = append(cells, c.text)
		}
		if got := strings.Join(cells, "|"); got != want {
			t.Errorf("%q gives %q", text, got)
		}
	}
}
