package filter

import (
	"strings"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// metadataComparison compares a metadata value according to its type.
type metadataComparison struct {
	key   string
	op    operator
	value string
	like  pattern // for opHas

	frontMatter bool // the key is one of front matter
	plainOnly   bool // only plain numbers compare as numbers, and any other text by its bytes
	readsUnits  bool // "15%" equals 15, and "5 years" is more than 3

	number   kb.Number
	plain    string // the text of number
	isNumber bool
	percent  *percentage // nil for any other value
	from, to string      // range of a time or a date, see sortableTime
}

func newMetadataComparison(key string, op operator, value string) *metadataComparison {
	m := &metadataComparison{
		key:         key,
		op:          op,
		value:       value,
		like:        newPattern(value),
		frontMatter: strings.HasPrefix(key, kb.FrontMatterPrefix),
	}
	if m.plain, m.isNumber = PlainNumber(value); m.isNumber {
		m.number, _ = kb.NumberOf(m.plain)
	}
	if from, to, ok := parseTimeRange(value); ok {
		m.from, m.to = sortableTime(kb.TimeText(from)), sortableTime(kb.TimeText(to))
	}
	return m
}

func (m *metadataComparison) Match(d *Document, _ uint32) bool {
	v := d.lookup(m.key)
	switch {
	case v == nil:
		return false
	case m.frontMatter:
		return m.matchFrontMatter(v)
	case v.Type != kb.ValueList:
		return m.MatchValue(v.Value, v.Type, false)
	}
	for item, typ := range kb.ListItems(v.Value) {
		if m.MatchValue(item, typ, true) {
			return true
		}
	}
	return false
}

// matchFrontMatter compares a value by its type, and as the text that earlier releases stored for it.
func (m *metadataComparison) matchFrontMatter(v *Entry) bool {
	values, isList := kb.FieldValues(v.Key, v.Value, v.Type)
	var items []string
	for item, typ := range values {
		if m.MatchValue(item, typ, isList) {
			return true
		}
		items = append(items, item)
	}
	switch v.Type {
	case kb.ValueList:
		return m.MatchValue(strings.Join(items,
			", "), kb.ValueText, false) || m.MatchValue(strings.Join(items, ","), kb.ValueText, false)
	case kb.ValueTime:
		return m.MatchValue(strings.TrimSuffix(v.Value, "T00:00:00Z"), kb.ValueText, false)
	case kb.ValueBoolean:
		return m.op == opEqual && strings.EqualFold(v.Value, m.value)
	}
	return m.MatchValue(v.Value, kb.ValueText, false)
}

func (m *metadataComparison) Column() (Field, bool) {
	return Field{KindMetadata, m.key}, !m.frontMatter
}

func (m *metadataComparison) MatchValue(value string, typ kb.ValueType, inList bool) bool {
	switch {
	case m.op == opHas && inList && m.like.literal:
		return strings.EqualFold(value, m.value)
	case m.op == opHas:
		return m.like.match(value)
	}
	if m.percent.decides(typ) {
		if _, isPlain := kb.NumberOf(value); isPlain {
			return m.percent.match(m.op, value, typ)
		}
	}

	switch typ.Unmarked() {
	case kb.ValueNumber:
		x, ok := kb.NumberOf(value)
		return ok && m.isNumber && m.op.holds(x.Compare(m.number))
	case kb.ValueTime:
		return m.from != "" && m.op.holds(locate(sortableTime(value), m.from, m.to))
	case kb.ValueBoolean:
		return (m.value == "true" || m.value == "false") && m.op.holds(strings.Compare(value, m.value))
	}
	return m.matchText(value)
}

// matchText compares a text value. Ordering operators compare numerically if both sides are numbers. Words are
// neither less nor greater than a number.
func (m *metadataComparison) matchText(value string) bool {
	isPercentage := m.readsUnits && strings.HasSuffix(value, "%") && m.isPlainOrPercentage()
	if m.op == opEqual && !isPercentage || !m.isNumber {
		return m.op.holds(strings.Compare(value, m.value))
	}

	plain, form := formOf(value)
	if form == formPlain || form == formAmount && !m.plainOnly || form == formQuantity && m.readsUnits {
		x, _ := kb.NumberOf(plain)
		return m.op.holds(x.Compare(m.number))
	}
	return (m.plainOnly || form == formCode) && m.op.holds(strings.Compare(value, m.value))
}

func (m *metadataComparison) isPlainOrPercentage() bool {
	return m.isNumber && (m.plain == m.value || strings.HasSuffix(m.value, "%"))
}

// sortableTime makes a UTC timestamp sort chronologically as text: 12:00:00 sorts before
// 12:00:00.5, but 12:00:00Z sorts after it.
func sortableTime(text string) string { return strings.TrimSuffix(text, "Z") }

// parseTimeRange parses a timestamp, or a date, which stands for the whole day in UTC.
func parseTimeRange(value string) (from, to time.Time, ok bool) {
	if t, err := time.Parse(time.RFC3339Nano, value); err == nil {
		return t, t, true
	}
	if t, err := time.Parse(time.DateOnly, value); err == nil {
		return t, t.AddDate(0, 0, 1).Add(-1), true
	}
	return time.Time{}, time.Time{}, false
}
