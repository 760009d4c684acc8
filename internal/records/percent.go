package records

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/record"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/celltext"
	"granary.dev/granary/internal/pipeline/sheet"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// A record first has a percentage as its file does: 0.15 from a workbook, and 15% from text. Only the import knows
// which table the record joins, and gives it that table's scale with [Entry.Rescale].

// Percent is a cell with a percentage.
type Percent struct {
	Text, Number string // 15% and 15
	IsFraction   bool   // the file has 0.15

	Declared kb.PercentScale // by the type of its column; "": none
}

// PercentColumn describes the percentages of a field in the first records.
type PercentColumn struct {
	HasFractions bool
	Sizes        []float64 // 15 for 15% and -15%; without zeros
}

// describePercents sets [Mapping.Percents], and the scales that also hold for cells without a percent sign.
func (s *sample) describePercents(m *Mapping) {
	m.Percents = make(map[string]PercentColumn)
	for _, row := range s.all {
		for name, value := range row.Fields {
			text, _ := stringOf(value)
			if !strings.Contains(text, "%") && !slices.Contains(row.percents, name) {
				continue
			}

			if p, ok := m.percentOf(row, name, m.value(name, value)); ok {
				m.Percents[row.keyOf(name)] = m.Percents[row.keyOf(name)].With(p)
			}
		}
	}

	m.Reading.Scales = make(map[string]kb.PercentScale)
	for _, row := range s.all {
		for _, name := range row.percentNumbers {
			m.Reading.Scales[row.keyOf(name)] = kb.ScaleNumber
		}
	}

	for _, name := range s.names {
		if m.declaredScale(name) == kb.ScaleFraction {
			m.Reading.Scales[keyOf(name)] = kb.ScaleFraction
		}
	}
}

// With returns the description with one more cell.
func (c PercentColumn) With(p Percent) PercentColumn {
	c.HasFractions = c.HasFractions || p.IsFraction
	if x, _ := strconv.ParseFloat(p.Number, 64); x != 0 {
		c.Sizes = append(c.Sizes, math.Abs(x))
	}
	return c
}

func (m *Mapping) declaredScale(name string) kb.PercentScale {
	switch typ, _, _ := strings.Cut(m.file.layout.TypeOf(name), ":"); typ {
	case "":
		return ""
	case settings.FractionType:
		return kb.ScaleFraction
	case string(sheet.Number):
		return kb.ScaleNumber
	}
	return kb.ScaleText
}

// percentOf returns the percentage in a field, which its notation reads as v.
func (m *Mapping) percentOf(row Row, name string, v *v1.MetadataValue) (p Percent, ok bool) {
	text, _ := stringOf(row.Fields[name])
	if slices.Contains(row.percents, name) {
		x, err := strconv.ParseFloat(text, 64)
		number := celltext.FormatNumber(100 * x)
		return Percent{
			Text:       number + "%",
			Number:     number,
			IsFraction: true,
			Declared:   m.declaredScale(name),
		}, err == nil
	}
	if _, isNumber := v.GetValue().(*v1.MetadataValue_Number); !isNumber || !strings.Contains(text, "%") {
		return p, false
	}

	p = Percent{Text: text, Number: typedmeta.NumberText(v), Declared: m.declaredScale(name)}
	if p.Declared == kb.ScaleFraction { // the notation has divided it
		p.Number = celltext.FormatNumber(100 * v.GetNumber())
	}

	// A filter reads the text without its column, which may have shown that 1,250% is 1.25.
	alone, _ := celltext.LoneNumber(text)
	if plain, _ := kb.ParseNumber(alone.Plain); plain != p.Number {
		p.Text = p.Number + "%"
	}
	return p, true
}

// percentValue adds a percentage to [Entry.Percents], and returns its metadata. It returns nil for any other field.
func (m *Mapping) percentValue(row Row, name string, v *v1.MetadataValue) *v1.MetadataValue {
	p, ok := m.percentOf(row, name, v)
	if !ok {
		return nil
	}

	if m.percents == nil {
		m.percents = make(map[string]Percent)
	}
	m.percents[row.keyOf(name)] = p

	switch {
	case p.IsFraction && m.notations[name] != nil: // it has a decimal point, whatever the other cells have
		v, _ = typedmeta.ParseNumber(textOf(row.Fields[name]))
	case !p.IsFraction && p.Declared == "" && m.file.DecimalSeparator == "":
		v = p.valueOn(kb.ScaleText)
	}
	return v
}

func (p Percent) valueOn(scale kb.PercentScale) *v1.MetadataValue {
	number := p.Number
	if scale == kb.ScaleFraction {
		number = celltext.FractionOf(number)
	}

	if v, err := typedmeta.ParseNumber(number); err == nil && scale != kb.ScaleText {
		return v
	}
	return &v1.MetadataValue{Value: &v1.MetadataValue_Text{Text: p.Text}}
}

// Rescale gives the record's percentages the scales of its table, by metadata key.
func (e Entry) Rescale(scales map[string]kb.PercentScale) {
	r := e.Record
	shown := make(map[string]string) // the fields that become texts

	for _, key := range slices.Sorted(maps.Keys(e.Percents)) {
		p, scale := e.Percents[key], scales[key]
		if p.IsFraction && scale == kb.ScaleFraction {
			continue
		}
		if p.IsFraction {
			shown[key] = p.Text
		}

		// The server derives a text from its field, but a number must be sent beside that.
		v := p.valueOn(scale)
		hasRoom := typedmeta.HasFields(r) && len(r.GetTypedMetadata()) < kb.MaxMetadata && fitsMetadata(key, v)
		if r.GetTypedMetadata()[key] != nil || scale != kb.ScaleText && hasRoom {
			if r.TypedMetadata == nil {
				r.TypedMetadata = make(map[string]*v1.MetadataValue)
			}
			r.TypedMetadata[key] = v
		}
	}

	if len(shown) > 0 && typedmeta.HasFields(r) {
		r.FieldsJson = withTexts(r.GetFieldsJson(), shown)
	}
}

// withTexts replaces some fields of a workbook's row, which has no nested ones.
func withTexts(fields string, texts map[string]string) string {
	object, err := record.Parse(fields)
	if err != nil {
		return fields // the server reports it
	}

	for i, field := range object.Items {
		if text, ok := texts[field.Name]; ok {
			object.Items[i].Kind, object.Items[i].Text = record.String, text
		}
	}
	return object.JSON()
}

// isUnconverted reports whether a value of a typed field is a text that its notation cannot read.
func (m *Mapping) isUnconverted(name string, v *v1.MetadataValue) bool {
	read := m.notations[name]
	return read != nil && v.GetText() != "" && read(v.GetText()) == nil
}
