package tables

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// drawPage lays out a page from lines of text, in which two spaces separate fragments.
func drawPage(page string) (fragments []Fragment) {
	for i, line := range strings.Split(page, "\n") {
		for _, at := range regexp.MustCompile(`\S+( \S+)*`).FindAllStringIndex(line, -1) {
			fragments = append(fragments, Fragment{
				Text:  line[at[0]:at[1]],
				Left:  5 * float32(at[0]),
				Right: 5 * float32(at[1]),
				Base:  -12 * float32(i),
				Size:  10,
				Line:  i,
			})
		}
	}
	return fragments
}

// renderTables renders tables as text, with their header rows in brackets.
func renderTables(found []Table) string {
	var rows []string
	for _, t := range found {
		for i, cells := range t.Rows {
			row := strings.ReplaceAll(strings.Join(cells, "|"), "\n", " ")
			if i < t.Header {
				row = "[" + row + "]"
			}
			rows = append(rows, row)
		}
	}
	return strings.Join(rows, " / ")
}

func TestTablesWithoutRules_K4(t *testing.T) {
	for page, want := range map[string]string{`
                     2025     2024
Assets:
Cash               $   12   $    9
Loans to farms and
  to bakers           (3)        -`: "[|2025|2024] / Assets:|| / Cash|$ 12|$ 9 / Loans to farms and to bakers|(3)|-", `
           Spring          Autumn
Farm     In     Out      In     Out
Oak       1       2       3       4`: "[|Spring|Spring|Autumn|Autumn] / [Farm|In|Out|In|Out] / Oak|1|2|3|4", `
Rye       2025    2024
Sold        10      11
Oats      2023    2022
Sold        12      13`: "[Rye|2025|2024] / Sold|10|11 / [Oats|2023|2022] / Sold|12|13", `
1.   Open the sluice.
2.   Wait for the wheel.
3.   Lower the stone.`: "", `
1    Q. Who ran the mill?
2    The witness did not know.
3    She was asked again.
4    It was her brother.
5    He left in the spring.
6    Nobody followed him.
7    The wheel stood still.
8    The court adjourned.`: "", `
The wheel is fed by a race that     from there the water falls on it
leaves the river above the weir     and turns the upper of two stones
and runs along the meadow, and      through a pair of wooden gears.`: "",
	} {
		if got := renderTables(findTables(drawPage(page), nil)); got != want {
			t.Errorf("%s\ngives %s\nwant  %s", page, got, want)
		}
	}
}

func TestAHeaderThatIsDrawnLastStaysWithItsTable_K4(t *testing.T) {
	page := drawPage("        First    Second\n        2025     2024\n" + strings.Repeat("Rye        1        2\n", 15))
	found := findTables(slices.Concat(page[4:], page[:4]), nil)
	if got := renderTables(found); len(found) != 1 || !strings.HasPrefix(got, "[|First 2025|Second 2024] / Rye|1|2") {
		t.Error(got)
	}
}

// FuzzFind checks that no text is lost or claimed twice, whatever the layout.
func FuzzFind(f *testing.F) {
	for seed := range uint64(500) {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, seed uint64) {
		fragments, rules := randomPage(rand.New(rand.NewPCG(seed, 0)))
		claimed := map[int]bool{}
		for _, table := range findTables(fragments, rules) {
			text := strings.Join(slices.Concat(table.Rows...), " ")
			for _, i := range table.Fragments {
				for word := range strings.FieldsSeq(fragments[i].Text) {
					if claimed[i] || !strings.Contains(text, word) {
						t.Fatalf("%q is lost or in two tables: %q", word, table.Rows)
					}
				}
				claimed[i] = true
			}
		}
	})
}

func randomPage(r *rand.Rand) (fragments []Fragment, rules []Box) {
	for line, y := 0, float32(0); line < 14; line, y = line+1, y-float32(6+r.IntN(14)) {
		for x := float32(60 * r.IntN(2)); x < 300; x += float32(60 * (1 + r.IntN(2))) {
			f := Fragment{Left: x + float32(r.IntN(25)), Base: y, Size: 10, Bold: r.IntN(5) == 0, Line: line}
			f.Right = f.Left
			for range 1 + r.IntN(2)*r.IntN(4) {
				id := string(rune('a'+len(fragments)%26)) + string(rune('a'+len(fragments)/26))
				w := Word{
					Text: []string{"$", "%", "2024", "1" + strings.Repeat("7", line), id, "A" + id, "•"}[r.IntN(7)],
					Left: f.Right + float32(r.IntN(8)),
				}
				w.Right = w.Left + float32(5+r.IntN(25))
				f.Text, f.Right, f.Words = strings.TrimSpace(f.Text+" "+w.Text), w.Right, append(f.Words, w)
			}
			fragments = append(fragments, f)
		}
		if r.IntN(2) == 0 {
			rules = append(rules, Box{float32(60 * r.IntN(2)), y - 3, 320, y - 3})
		}
	}
	for range r.IntN(2) * 5 {
		x := float32(60 * r.IntN(6))
		rules = append(rules, Box{x, -200, x, float32(10 - 30*r.IntN(2))})
	}
	if r.IntN(3) == 0 {
		r.Shuffle(len(fragments), func(i, k int) { fragments[i], fragments[k] = fragments[k], fragments[i] })
	}
	return fragments, rules
}

func findTables(fragments []Fragment, rules []Box) []Table {
	found, _ := Find(fragments, rules)
	return found
}
