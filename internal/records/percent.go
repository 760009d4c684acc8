package records

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline/celltext"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// A workbook keeps its fractions, unless its table has texts such as 15% already.

// setPercent writes a fraction of a workbook as the percentage that the sheet shows.
func (t *table) setPercent(row *Row, name string) {
	fraction := textOf(row.Fields[name])
	x, err := strconv.ParseFloat(fraction, 64)
	if err != nil || t.keepsFractions(name) {
		return
	}

	if row.percents == nil {
		row.percents = make(map[string]string)
	}
	row.percents[name] = fraction
	row.Fields[name] = cell(celltext.FormatNumber(100*x) + "%")
}

func (t *table) keepsFractions(name string) bool {
	keeps, isKnown := t.fractional[name]
	if isKnown {
		return keeps
	}

	hasSign := func(d *v1.Document) bool { return strings.HasSuffix(d.GetMetadata()[keyOf(name)], "%") }

	keeps = t.file.layout.TypeOf(name) == "" && !slices.ContainsFunc(t.file.Imported, hasSign)
	t.fractional[name] = keeps
	return keeps
}

// percentValue returns the metadata for a cell such as 15%, which its notation reads as v, or nil for any other cell.
func (m *Mapping) percentValue(row Row, name string, v *v1.MetadataValue) *v1.MetadataValue {
	text, fraction := textOf(row.Fields[name]), row.percents[name]
	if fraction != "" && m.notations[name] != nil { // it has a decimal point, whatever the other cells have
		v, _ = typedmeta.ParseNumber(strings.TrimSuffix(text, "%"))
	}
	if _, isNumber := v.GetValue().(*v1.MetadataValue_Number); !isNumber || !strings.Contains(text, "%") {
		return nil
	}
	if m.file.layout.TypeOf(name) != "" || m.file.DecimalSeparator != "" && fraction == "" {
		return v
	}

	if m.percents == nil {
		m.percents = make(map[string]string)
	}
	m.percents[row.keyOf(name)] = cmp.Or(fraction, typedmeta.NumberText(v))

	// A filter reads the text without its column, which may have shown that 1,250% is 1.25.
	alone, _ := celltext.LoneNumber(text)
	if x, _ := strconv.ParseFloat(alone.Plain, 64); x != v.GetNumber() {
		text = typedmeta.NumberText(v) + "%"
	}
	return &v1.MetadataValue{Value: &v1.MetadataValue_Text{Text: text}}
}

// isUnconverted reports whether a value of a typed field is a text that its notation cannot read.
func (m *Mapping) isUnconverted(name string, v *v1.MetadataValue) bool {
	read := m.notations[name]
	return read != nil && v.GetText() != "" && read(v.GetText()) == nil
}
