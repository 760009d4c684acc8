package kb

import (
	"encoding/json"
	"iter"
	"strings"
)

// The limits of a list in metadata.
const (
	MaxListItems = 100
	MaxListChars = 1024 // of its text, as for every other value
)

// ListItems iterates over the text and type of each item of a [ValueList]. The text of a list is a
// compact JSON array of strings, numbers and booleans. Filters call this for every document, so it
// allocates only for strings with escapes.
func ListItems(list string) iter.Seq2[string, ValueType] {
	return func(yield func(string, ValueType) bool) {
		for rest := strings.TrimSuffix(strings.TrimPrefix(list, "["), "]"); rest != ""; {
			var text string
			var typ ValueType
			if text, typ, rest = cutListItem(rest); !yield(text, typ) {
				return
			}
		}
	}
}

// cutListItem splits off the first of some comma-separated JSON values.
func cutListItem(items string) (text string, typ ValueType, rest string) {
	if items[0] != '"' {
		if text, rest, _ = strings.Cut(items, ","); text == "true" || text == "false" {
			return text, ValueBoolean, rest
		}
		return text, ValueNumber, rest
	}
	escaped := false
	for i := 1; i < len(items); i++ {
		switch items[i] {
		case '\\':
			escaped = true
			i++
		case '"':
			if text = items[1:i]; escaped {
				text = unquoteJSON(items[:i+1])
			}
			return text, ValueText, strings.TrimPrefix(items[i+1:], ",")
		}
	}
	return items, ValueText, ""
}

func unquoteJSON(quoted string) (text string) {
	if json.Unmarshal([]byte(quoted), &text) != nil {
		return quoted
	}
	return text
}

// MetadataValues iterates over the items of a list, or yields any other value once.
func MetadataValues(text string, typ ValueType) iter.Seq2[string, ValueType] {
	return func(yield func(string, ValueType) bool) {
		if typ == ValueList {
			ListItems(text)(yield)
			return
		}
		yield(text, max(typ, ValueText))
	}
}
