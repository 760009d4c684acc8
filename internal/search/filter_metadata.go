package search

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// metadataIs compares a metadata value as what it is.
type metadataIs struct {
	key   string
	op    operator
	value string
	like  pattern // for opHas

	number   float64
	isNumber bool
	from, to string // of a time or a day, see sortable
}

func newMetadataIs(key string, op operator, value string) *metadataIs {
	m := &metadataIs{key: key, op: op, value: value, like: newPattern(value)}
	number, err := strconv.ParseFloat(value, 64)
	m.number, m.isNumber = number, err == nil
	if from, to, ok := parseMoment(value); ok {
		m.from, m.to = sortable(kb.TimeText(from)), sortable(kb.TimeText(to))
	}
	return m
}

func (m *metadataIs) match(d *filtered, _ uint32) bool {
	v := d.lookup(m.key)
	switch {
	case v == nil:
		return false
	case m.op == opHas:
		return m.like.match(v.value)
	}
	switch v.typ {
	case kb.ValueNumber:
		x, err := strconv.ParseFloat(v.value, 64)
		return err == nil && m.isNumber && m.op.holds(cmp.Compare(x, m.number))
	case kb.ValueTime:
		return m.from != "" && m.inTime(sortable(v.value))
	case kb.ValueBoolean:
		return (m.value == "true" || m.value == "false") && m.op.holds(strings.Compare(v.value, m.value))
	}
	return m.inText(v.value)
}

// inText compares text, which by its order may be a number too.
func (m *metadataIs) inText(value string) bool {
	if m.op != opEqual && m.isNumber {
		if x, err := strconv.ParseFloat(value, 64); err == nil {
			return m.op.holds(cmp.Compare(x, m.number))
		}
	}
	return m.op.holds(strings.Compare(value, m.value))
}

func (m *metadataIs) inTime(value string) bool {
	switch {
	case value < m.from:
		return m.op.holds(-1)
	case value > m.to:
		return m.op.holds(1)
	}
	return m.op.holds(0)
}

// sortable makes the text of a time in UTC one that sorts as times do: 12:00:00 stands
// before 12:00:00.5, but 12:00:00Z behind it.
func sortable(text string) string { return strings.TrimSuffix(text, "Z") }

// parseMoment reads a time, or a date: then it is the whole day in UTC.
func parseMoment(value string) (from, to time.Time, ok bool) {
	if t, err := time.Parse(time.RFC3339Nano, value); err == nil {
		return t, t, true
	}
	if t, err := time.Parse(time.DateOnly, value); err == nil {
		return t, t.AddDate(0, 0, 1).Add(-1), true
	}
	return time.Time{}, time.Time{}, false
}
