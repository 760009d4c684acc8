package locate

import (
	"slices"
	"strings"
	"testing"
)

// typeset lays out a page in a font in which each character is 1 wide and 2 high.
func typeset(page string) (glyphs []Glyph) {
	for y, line := range strings.Split(page, "\n") {
		for x, r := range []rune(line + "\n") {
			glyphs = append(
				glyphs,
				Glyph{Rune: r, Box: Rect{float32(x), float32(2 * y), float32(x + 1), float32(2*y + 2)}},
			)
		}
	}
	return glyphs
}

func TestK8_FindsPassagesThatExtractionHasChanged(t *testing.T) {
	for name, c := range map[string]struct {
		page, context, passage string
		want                   []string
	}{
		"hyphens, ligatures and case": {
			page:    "Safety\nClean the ﬁlter (monthly) with luke-\nwarm water. Then dry it.",
			context: "Clean the filter (monthly) with lukewarm water.",
			want:    []string{"Clean the ﬁlter (monthly) with luke-", "warm water."},
		},
		"one of two columns": {
			page:    "The left column starts here       The right column is about\nand goes on below that.           something else entirely.",
			context: "The right column is about something else entirely.",
			want:    []string{"The right column is about", "something else entirely."},
		},
		"a repeated phrase, told apart by its context": {
			page:    "For model A, turn the valve to the left.\nFor model B, turn the valve to the right.",
			context: "For model B, turn the valve to the right.",
			passage: "B, turn the valve",
			want:    []string{"B, turn the valve"},
		},
		"rows that name their columns": {
			page:    "Part Price Stock\nNut 12 4\nBolt 12 7\nWasher 3 4",
			context: "Part: Bolt; Price: 12; Stock: 7",
			want:    []string{"Part Price Stock", "Bolt 12 7"},
		},
		"Japanese": {
			page:    "注意事項\nフィルターは毎月、ぬるま湯で\n洗ってください。保証は一年です。",
			context: "フィルターは毎月、ぬるま湯で洗ってください。",
			want:    []string{"フィルターは毎月、ぬるま湯で", "洗ってください。"},
		},
		"text of another page": {page: "Clean the filter with water.", context: "Warranty lasts for two years."},
		"no letters":           {page: "Clean the filter.", context: "* * *"},
	} {
		t.Run(name, func(t *testing.T) {
			start, end := 0, len(c.context)
			if c.passage != "" {
				start = strings.Index(c.context, c.passage)
				end = start + len(c.passage)
			}

			var got []string
			for _, r := range Find(typeset(c.page), c.context, start, end).Lines {
				line := []rune(strings.Split(c.page, "\n")[int(r.MinY)/2])
				got = append(got, string(line[int(r.MinX):int(r.MaxX)]))
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
