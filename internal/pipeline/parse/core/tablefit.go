package core

// UnevenTable is the warning for a header that its rows do not fit.
const UnevenTable = "a table has an irregular layout, so values may be matched to the wrong headers; give it one header row and one value in each column"

// fitRows is the number of rows below a header that are checked.
const fitRows = 64

// tableFit checks whether the rows below a header are records. In a form, labels and values are scattered over
// the grid, and only the visual layout shows which belong together.
type tableFit struct {
	rows    int
	unnamed int   // rows with a value in a column that has no name
	numbers []int // by column
	words   []int
}

func (f *tableFit) observe(header, cells []string) {
	if f.rows == fitRows || Filled(cells) < 2 {
		return
	}
	f.rows++
	if f.rows == 1 {
		f.numbers = make([]int, min(len(header), HeaderScanColumns))
		f.words = make([]int, min(len(header), HeaderScanColumns))
	}
	unnamed, first := 0, firstFilled(header)
	for i, cell := range cells {
		switch {
		case !HasText(cell) || i < first:
		case i >= len(header) || header[i] == "":
			unnamed = 1
		case i >= len(f.words):
		case shapeOf(cell) >= shapeAddress:
			f.numbers[i]++
		case shapeOf(cell) == shapeWords && len(cell) > 3:
			f.words[i]++
		}
	}
	f.unnamed += unnamed
}

// uneven reports whether many rows have values without a name, or columns mix words with numbers. A column may
// do so under a name such as "Value".
func (f *tableFit) uneven(header []string) bool {
	for i := range f.words {
		if less := min(f.words[i], f.numbers[i]); less > 1 && less*8 >= f.rows && !isLabel(header[i]) {
			return true
		}
	}
	return f.unnamed*5 > f.rows
}
