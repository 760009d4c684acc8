package filter

import (
	"cmp"
	"strconv"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/celltext"
)

// ValueCondition is a node that may depend on nothing but the values of one field. An index can then
// evaluate it on the distinct values, and by binary search if they are sorted by [Position].
type ValueCondition interface {
	// Column returns that field, and false if the node must be evaluated for each document.
	Column() (Field, bool)
	// MatchValue compares a value that is not a list, or one item of a list.
	MatchValue(value string, typ kb.ValueType, inList bool) bool
	// Locate returns -1, 0 or +1, and never less for a later position of one class. Either all or none of the
	// class's values at -1 match, and likewise at +1. Those at 0 must each be tested.
	Locate(Position) int
}

// form says how a text compares with a number.
type form uint8

const (
	formPlain    form = iota // 1250.5
	formAmount               // $1,250.50 or 15%
	formCode                 // 2026-03 or 1.2.3, which people compare with its beginning, as text
	formQuantity             // 5 years
	formWords
)

var codeStart = lazyregexp.New(`^(?:(?:19|20)\d\d(?:[-/ ]?[QWH]|[-/]|\d{4}[-_T])\d|\d+\.\d+\.\d)`)

// quantity matches a number and one word for its unit.
var quantity = lazyregexp.New(`^(\d[\d.,]*)\+?[ -]?[\pL°][\pL²³/.]*$`)

// formOf returns the form of a text, and the number that it stands for, if any.
func formOf(text string) (plain string, _ form) {
	if _, ok := kb.NumberOf(text); ok {
		return text, formPlain
	}
	if n, ok := celltext.LoneNumber(strings.TrimSpace(text)); ok {
		if _, ok := kb.NumberOf(n.Plain); ok {
			return n.Plain, formAmount
		}
	}
	if codeStart.MatchString(text) {
		return "", formCode
	}
	if match := quantity.FindStringSubmatch(text); match != nil {
		if plain, ok := PlainNumber(match[1]); ok {
			return plain, formQuantity
		}
	}
	return "", formWords
}

// PlainNumber returns the number that a text such as 12.5, $1,250.00 or 15% compares as.
func PlainNumber(text string) (plain string, ok bool) {
	plain, form := formOf(text)
	return plain, form <= formAmount
}

// Position orders the values of a field.
type Position struct {
	typ    kb.ValueType
	form   form
	number float64 // orders plain numbers and amounts
	text   string  // orders other values
}

// PositionOf returns the position of a value of a field.
func PositionOf(f Field, value string, typ kb.ValueType) Position {
	switch {
	case typ == kb.ValueTime:
		return Position{typ: typ, form: formWords, text: sortableTime(value)}
	case f.Kind < KindMetadata:
		return Position{typ: typ, form: formWords, text: value}
	}

	plain, form := formOf(value)
	if form > formAmount {
		return Position{typ: typ, form: form, text: value}
	}
	x, _ := strconv.ParseFloat(plain, 64) // formOf has parsed it
	return Position{typ: typ, form: form, number: x}
}

// Class is equal for values that a condition compares in the same way.
func (p Position) Class() int { return int(p.form)<<8 | int(p.typ) }

// Compare orders positions by class, and then by value.
func (p Position) Compare(o Position) int {
	return cmp.Or(p.Class()-o.Class(), cmp.Compare(p.number, o.number), strings.Compare(p.text, o.text))
}

func (t *textComparison) Locate(p Position) int {
	if t.op == opHas {
		return 0
	}
	return strings.Compare(p.text, t.value)
}

func (n *numberComparison) Locate(p Position) int {
	return locate(p.number, float64(n.from), float64(n.to))
}

func (m *metadataComparison) Locate(p Position) int {
	switch {
	case m.op == opHas:
		return 0
	case p.typ == kb.ValueTime:
		return locate(p.text, m.from, m.to)
	case p.form == formPlain && m.percent.decides(p.typ):
		return m.percent.locate(p)
	case p.form == formQuantity && m.isNumber && m.op != opEqual:
		return 0
	case p.form > formAmount:
		return strings.Compare(p.text, m.value)
	case p.form == formAmount && m.plainOnly:
		return 0
	case m.isNumber:
		x, _ := strconv.ParseFloat(m.plain, 64)
		return cmp.Compare(p.number, x)
	case m.op == opEqual:
		return 1
	}
	return 0 // digits are compared as text, which is not their order
}

// locate compares a value with the range [from, to].
func locate[T cmp.Ordered](value, from, to T) int {
	switch {
	case value < from:
		return -1
	case value > to:
		return 1
	}
	return 0
}
