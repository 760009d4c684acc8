package search

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/record"
	"granary.dev/granary/internal/hitfields"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// printFields prints a row for each hit, with a column for each name of --fields.
func printFields(o *output.Printer, names []string, hits []*granaryv1.Hit) {
	header := []string{"DOCUMENT"}
	for _, name := range names {
		_, key := hitfields.Split(name)
		header = append(header, strings.ToUpper(output.OneLine(cmp.Or(key, name))))
	}

	kbOf := func(h *granaryv1.Hit) string { return path.Base(path.Dir(path.Dir(h.GetDocument()))) }
	hasSeveralKBs := slices.ContainsFunc(hits, func(h *granaryv1.Hit) bool { return kbOf(h) != kbOf(hits[0]) })

	var rows [][]output.Cell
	for _, h := range hits {
		// Neither call fails for a message that was just decoded.
		data, _ := protojson.Marshal(h)
		hit, _ := record.Parse(string(data))

		row := output.Cells(resource.DocID(h.GetDocument()))
		if hasSeveralKBs {
			row[0].Text = kbOf(h) + "/" + row[0].Text
		}
		for _, name := range names {
			row = append(row, output.Cell{Text: output.Dash(fieldText(hit, h.GetRecordJson(), name))})
		}
		rows = append(rows, row)
	}
	o.List("no hits", header, rows)
}

// fieldText returns a field of a hit on one line. exactRecord may be empty.
func fieldText(hit record.Value, exactRecord, name string) string {
	field, key := hitfields.Split(name)
	if field == nil { // of a newer server
		return ""
	}

	path := strings.TrimSuffix(field.JSONName()+"."+key, ".")
	if exactRecord != "" && field.Name() == "record" {
		hit, _ = record.Parse(exactRecord)
		path = key
	}
	return output.OneLine(strings.Join(valuesAt(hit, path), ", "))
}

// valuesAt returns the values at a path, of which a list has several. An object is written as JSON.
func valuesAt(v record.Value, path string) (texts []string) {
	switch {
	case path == "" && v.Kind == record.Object:
		return []string{v.JSON()}
	case path == "" && v.Kind != record.Array:
		return []string{v.Text}
	}

	for _, item := range v.Items {
		switch {
		case v.Kind == record.Array:
			texts = append(texts, valuesAt(item, path)...)
		case record.IsWithin(path, item.Name):
			texts = append(texts, valuesAt(item, strings.TrimPrefix(path[len(item.Name):], "."))...)
		case record.IsWithin(item.Name, path): // metadata has nested fields under keys with dots
			texts = append(texts, valuesAt(item, "")...)
		}
	}
	return texts
}
