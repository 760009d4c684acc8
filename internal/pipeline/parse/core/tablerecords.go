package core

import "granary.dev/granary/internal/pipeline/grid"

// Pair is a value with the name of its column, which may be empty.
type Pair struct {
	Name, Value string
	Column      int
}

// Records adds a table whose values the file itself names, as it does those of a chart.
func (b *Builder) Records(records [][]Pair) error {
	var t TableText
	for _, record := range records {
		t.beginRow(grid.NamedRow)
		for _, p := range record {
			name, value := cleanCell(p.Name), cleanCell(p.Value)
			if name != "" {
				name += ": "
			}
			if value != "" {
				t.writeCell("; ", name, value, p.Column)
			}
			if err := t.checkSize(b.Job.Limits); err != nil {
				return err
			}
		}
	}
	return b.addTableBlocks(&t)
}
