package grid_test

import (
	"slices"
	"testing"

	"granary.dev/granary/internal/pipeline/grid"
)

func all(encoded string, offset int) (cells []grid.Cell) {
	r := grid.NewReader(encoded, offset)
	for c, ok := r.Next(); ok; c, ok = r.Next() {
		cells = append(cells, c)
	}
	return cells
}

// Chunks are stored with this encoding.
func TestTheEncodingStaysReadable_K10(t *testing.T) {
	const encoded = "N6.4c9.2+2h1.5+1t1.9p1.3"
	want := []grid.Cell{
		{Start: 106, End: 110, Role: grid.NamedRow, BeginsTable: true},
		{Start: 119, End: 121, Column: 3, Role: grid.Next},
		{Start: 122, End: 127, Column: 1, Role: grid.HeaderRow},
		{Start: 128, End: 137, Role: grid.TextRow},
		{Start: 138, End: 141, Role: grid.PlainRow},
	}
	if got := all(encoded, 100); !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}

	var part grid.Writer
	r := grid.NewReader(encoded, 100)
	if r.CopyTo(&part, 115, 128); part.String() != "c4.2+3h1.5+1" {
		t.Errorf("the part is %q", part.String())
	}
}

func FuzzReader(f *testing.F) {
	f.Add("N6.4c9.2+2h1.5")
	f.Add("c99999999999999999999.1+x")
	f.Fuzz(func(t *testing.T, encoded string) {
		cells := all(encoded, 0)

		var w grid.Writer
		for _, c := range cells {
			w.Add(c)
		}
		if again := all(w.String(), 0); !slices.Equal(again, cells) {
			t.Errorf("%+v became %+v", cells, again)
		}
	})
}
