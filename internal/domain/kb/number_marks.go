package kb

import (
	"cmp"
	"maps"
)

// The type of a number can have marks for what its workbook knew about it. As part of the value, they are versioned,
// exported, hidden and erased with it. They need [FeatureTableReadings].
const (
	markFraction ValueType = 8 << iota
	markPercent
	markMerged

	scaleMarks = markFraction | markPercent
)

// PercentScale says how a percentage is stored.
type PercentScale string

// The ways to store 15%.
const (
	ScaleFraction PercentScale = "fraction" // 0.15
	ScaleNumber   PercentScale = "number"   // 15
	ScaleText     PercentScale = "text"     // "15%"
)

// IsNumber reports whether the type is [ValueNumber], with or without marks.
func (t ValueType) IsNumber() bool { return t&^(scaleMarks|markMerged) == ValueNumber }

// Unmarked returns the type without its marks.
func (t ValueType) Unmarked() ValueType {
	if t.IsNumber() {
		return ValueNumber
	}
	return t
}

// Scale returns the scale of a number that is known to be a percentage, or "".
func (t ValueType) Scale() PercentScale {
	switch t &^ markMerged {
	case ValueNumber | markFraction:
		return ScaleFraction
	case ValueNumber | markPercent:
		return ScaleNumber
	}
	return ""
}

// WithScale marks a number that has no scale yet. One among texts such as 15% may be on either scale, so it gets none.
func (t ValueType) WithScale(scale PercentScale) ValueType {
	switch {
	case !t.IsNumber(), t.Scale() != "", scale == "", scale == ScaleText:
		return t
	case scale == ScaleFraction:
		return t | markFraction
	}
	return t | markPercent
}

// IsMerged reports whether a number repeats that of the record before, because their cells were merged.
func (t ValueType) IsMerged() bool { return t.IsNumber() && t&markMerged != 0 }

// AsMerged marks a number as merged.
func (t ValueType) AsMerged() ValueType {
	if t.IsNumber() {
		return t | markMerged
	}
	return t
}

// Unmarked returns the types without their marks.
func (types ValueTypes) Unmarked() ValueTypes {
	return types.mapped(func(_ string, t ValueType) ValueType { return t.Unmarked() })
}

// WithScales gives numbers the scales of their table, or else of the values that they replace. A client that knows
// nothing of scales would otherwise change which filters match. old may be nil.
func (types ValueTypes) WithScales(ofTable map[string]PercentScale, old *Document) ValueTypes {
	var replaced ValueTypes
	if old != nil {
		replaced = old.Types
	}
	return types.mapped(func(key string, t ValueType) ValueType {
		return t.WithScale(cmp.Or(ofTable[key], replaced[key].Scale()))
	})
}

// mapped copies the types only if one changes, which for most documents none does.
func (types ValueTypes) mapped(change func(key string, t ValueType) ValueType) ValueTypes {
	out, isCopy := types, false
	for key, t := range types {
		changed := change(key, t)
		if changed == t {
			continue
		}

		if !isCopy {
			out, isCopy = maps.Clone(types), true
		}
		out[key] = changed
	}
	return out
}

// dropMarks leaves plain numbers in an event, because earlier releases would take marked ones for text.
func dropMarks(e Event) {
	switch e := e.(type) {
	case *DocumentAdded:
		e.Types = e.Types.Unmarked()
	case *DocumentUpdated:
		e.Types = e.Types.Unmarked()
	}
}
