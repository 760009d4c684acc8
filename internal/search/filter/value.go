package filter

import (
	"cmp"
	"strconv"
	"strings"

	"granary.dev/granary/internal/domain/kb"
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

// Position orders the values of a field.
type Position struct {
	typ     kb.ValueType
	numeric bool // ordered by number, and otherwise by text
	number  float64
	text    string
}

// PositionOf returns the position of a value of a field.
func PositionOf(f Field, value string, typ kb.ValueType) Position {
	if typ == kb.ValueTime {
		return Position{typ: typ, text: sortableTime(value)}
	}
	if f.Kind >= KindMetadata {
		if x, err := strconv.ParseFloat(value, 64); err == nil {
			return Position{typ: typ, numeric: true, number: x}
		}
	}
	return Position{typ: typ, text: value}
}

// Class is equal for values that a condition compares in the same way.
func (p Position) Class() int {
	if p.numeric {
		return -1 - int(p.typ)
	}
	return int(p.typ)
}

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
	case !p.numeric:
		return strings.Compare(p.text, m.value)
	case m.isNumber:
		x, _ := strconv.ParseFloat(m.value, 64)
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
