package slacktext

import (
	"cmp"
	"maps"
	"strings"
)

// Table has the rows of a table block. An empty cell keeps its place.
type Table [][]string

func (o object) table() (t Table) {
	rows, _ := o["rows"].([]any)
	for _, row := range rows {
		cells, _ := row.([]any)

		texts := make([]string, len(cells))
		for i, cell := range cells {
			texts[i] = textOfCell(cell)
		}
		t = append(t, texts)
	}
	return t
}

func textOfCell(cell any) string {
	fields, _ := cell.(map[string]any)
	if o := object(fields); strings.HasPrefix(o.str("type"), "raw_") { // a number has both a text and a value
		return Escape(strings.TrimSpace(cmp.Or(o.str("text"), o.str("value"))))
	}
	return strings.Join(AppendLines(nil, cell), " ")
}

// CutTables returns some blocks, or an attachment, without their tables, and those tables.
func CutTables(value any) (rest any, tables []Table) {
	switch v := value.(type) {
	case []any:
		var others []any
		for _, element := range v {
			other, found := CutTables(element)
			others, tables = append(others, other), append(tables, found...)
		}
		return others, tables

	case map[string]any:
		if object(v).str("type") == "table" {
			return nil, []Table{object(v).table()}
		}

		other := maps.Clone(v)
		if other["blocks"], tables = CutTables(v["blocks"]); len(tables) > 0 {
			delete(other, "fallback") // it stands for the table
		}
		return other, tables
	}
	return value, nil
}
