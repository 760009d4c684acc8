package filter

import (
	"strings"
	"unicode"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/analysis"
)

// itemCondition holds if the value of a field, or any one item of its list, passes a test.
type itemCondition struct {
	field  Field
	match  func(value string, typ kb.ValueType, inList bool) bool
	locate func(Position) int // nil: each value is tested
}

func (c *itemCondition) Match(d *Document, _ uint32) bool {
	text, typ, ok := d.Value(c.field)
	if !ok {
		return false
	}

	items, isList := kb.FieldValues(c.field.Key, text, typ)
	for item, typ := range items {
		if c.match(item, typ, isList) {
			return true
		}
	}
	return false
}

func (c *itemCondition) Column() (Field, bool) { return c.field, true }

func (c *itemCondition) MatchValue(value string, typ kb.ValueType, inList bool) bool {
	return c.match(value, typ, inList)
}

func (c *itemCondition) Locate(p Position) int {
	if c.locate == nil {
		return 0
	}
	return c.locate(p)
}

// rangeNode returns the condition of RANGE. Two comparisons with AND could be met by different items of a list.
func (e effect) rangeNode(key string, from, to lexeme) Node {
	low, high := e.comparison(key, opGreaterEqual, from), e.comparison(key, opLess, to)
	within := &itemCondition{
		field: Field{KindMetadata, key},
		match: func(value string, typ kb.ValueType, inList bool) bool {
			return low.MatchValue(value, typ, inList) && high.MatchValue(value, typ, inList)
		},
		locate: func(p Position) int {
			// Below both bounds and above both, each comparison has one result.
			if side := low.Locate(p); side == high.Locate(p) {
				return side
			}
			return 0
		},
	}
	return e.withVersionOrder(within, low, high)
}

// anySpelling returns the condition of IS.
func (e effect) anySpelling(f Field, value lexeme) Node {
	folded := FoldValue(value.text)
	spellings := &itemCondition{
		field: f,
		match: func(value string, _ kb.ValueType, _ bool) bool { return FoldValue(value) == folded },
	}
	if f.Kind != KindMetadata {
		return spellings
	}

	// 5.0 is the number 5. Imports have stored a percentage as 15 and as 15%, so either selects both.
	equal := e.comparison(f.Key, opEqual, value)
	if e == admits || !equal.isPlainOrPercentage() {
		equal = equal.underEarlierRules()
	}
	return AnyOf{equal, spellings}
}

// FoldValue returns a key that is equal for values that differ only in case, or in the spaces around their words.
func FoldValue(value string) string {
	if strings.ContainsFunc(value, unicode.IsSpace) {
		value = strings.Join(strings.Fields(value), " ")
	}
	return analysis.FoldCase(value)
}
