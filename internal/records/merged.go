package records

import (
	"fmt"
	"slices"

	"granary.dev/granary/internal/pipeline/celltext"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/office"
	"granary.dev/granary/internal/pipeline/sheet"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// repeatsMerged reports whether a row gets the text of a cell above that is merged over it. As in SQL, an amount
// counts once, but a number in the first column labels its rows.
func (t *table) repeatsMerged(row *Row, column int, text string) bool {
	name := t.file.columns[column]
	declaredType := t.file.layout.TypeOf(name)

	isFirst := column == 0 || column == slices.IndexFunc(t.header, core.HasText)
	isID := fold(name) == "id" || idSuffix.MatchString(name)
	if isFirst || isID || declaredType == string(sheet.Text) || !office.IsAmount(text) {
		return true
	}
	if repeats, isKnown := t.repeats[name]; isKnown || declaredType != "" {
		return repeats
	}

	// The filter of a key may hide records by this field, so those of earlier imports must not lose it.
	note := "a merged number in the field %.64q goes only to its first record, so that it counts once; " +
		"to repeat it, declare the column as text"
	if t.repeats[name] = t.file.hasImportedField(row, name); t.repeats[name] {
		note = "a merged number in the field %.64q goes to each of its records, as in earlier imports; " +
			"to count it once, declare the column as a number"
	}
	t.file.Note(fmt.Sprintf(note, name))
	return t.repeats[name]
}

// hasImportedField reports whether earlier imports gave a field to the record of a row, or to all records.
func (f *File) hasImportedField(row *Row, name string) bool {
	having := slices.DeleteFunc(slices.Clone(f.Imported), func(d *v1.Document) bool {
		return d.GetMetadata()[keyOf(name)] == ""
	})
	return len(having) > 0 && (len(having) == len(f.Imported) || slices.ContainsFunc(having, row.resembles))
}

// resembles reports whether a document has the row's words and whole numbers, which metadata keeps as written.
func (r Row) resembles(d *v1.Document) (found bool) {
	for name, value := range r.Fields {
		text, stored := textOf(value), d.GetMetadata()[keyOf(name)]
		if stored == "" || slices.Contains(r.derived, name) || sheet.IsFigure(text) && !celltext.IsDigits(text) {
			continue
		}
		if found = stored == text; !found {
			break
		}
	}
	return found
}
