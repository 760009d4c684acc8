package record

import (
	"errors"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/domain/kb"
)

const (
	// The limits of metadata in the API.
	maxKeyChars   = 64
	maxValueChars = 1024

	// maxProseChars is the length from which a text of several words is not metadata. Metadata is held in
	// memory, and nobody filters by a whole paragraph.
	maxProseChars = 256

	// Each nested field repeats the names of its parents, so a small record could otherwise take gigabytes.
	basePathBytes   = 16 << 10
	pathBytesFactor = 16 // times the size of the record
)

// leaf is a string, number or boolean of a record, or a list of them.
type leaf struct {
	path   string
	values []Value // none is null or blank
	inList bool
}

// text returns the values, separated by commas.
func (l leaf) text() string {
	if len(l.values) == 1 {
		return l.values[0].Text
	}

	texts := make([]string, len(l.values))
	for i, v := range l.values {
		texts[i] = v.Text
	}
	return strings.Join(texts, ", ")
}

// checkPaths rejects an object whose paths are much longer than its JSON, which has size bytes.
func checkPaths(object Value, size int) error {
	if pathBytes(object, 0) > basePathBytes+pathBytesFactor*size {
		return errors.New("has nested fields whose names are too long")
	}
	return nil
}

func pathBytes(v Value, prefix int) (total int) {
	for _, item := range v.Items {
		length := prefix + len(item.Name)
		if v.Kind == Object || item.isContainer() {
			total += length + pathBytes(item, length+1)
		}
	}
	return total
}

// leavesOf lists the leaves of an object in their order. The objects of a list have leaves with the same paths.
func leavesOf(object Value) []leaf {
	return appendLeaves(make([]leaf, 0, len(object.Items)), object, "", false)
}

func appendLeaves(out []leaf, v Value, path string, inList bool) []leaf {
	var listed []Value
	for i, item := range v.Items {
		switch {
		case item.isContainer():
			out = appendLeaves(out, item, v.pathOf(path, item), inList || item.Kind == Array)
		case strings.TrimSpace(item.Text) == "":
		case v.Kind == Array:
			listed = append(listed, item)
		default:
			out = append(out, leaf{v.pathOf(path, item), v.Items[i : i+1 : i+1], inList})
		}
	}

	if len(listed) > 0 {
		out = append(out, leaf{path, listed, true})
	}
	return out
}

// mergeByPath joins the leaves that have the same path.
func mergeByPath(leaves []leaf) []leaf {
	merged := make([]leaf, 0, len(leaves))
	positions := make(map[string]int, len(leaves))
	for _, l := range leaves {
		if at, seen := positions[l.path]; seen {
			merged[at].values = append(merged[at].values, l.values...)
			merged[at].inList = true
			continue
		}

		positions[l.path] = len(merged)
		l.values = slices.Clip(l.values)
		merged = append(merged, l)
	}
	return merged
}

// metadataValue returns the stored form of a merged leaf, and false if metadata cannot hold it.
func (l leaf) metadataValue() (text string, typ kb.ValueType, ok bool) {
	isValidKey := l.path != "" && utf8.RuneCountInString(l.path) <= maxKeyChars &&
		!strings.ContainsFunc(l.path, unicode.IsControl)
	if !isValidKey || len(l.values) > kb.MaxListItems || slices.ContainsFunc(l.values, IsProse) {
		return "", 0, false
	}

	if !l.inList {
		text, typ = scalarOf(l.values[0])
		return text, typ, utf8.RuneCountInString(text) <= maxValueChars
	}

	list := Value{Kind: Array, Items: slices.Clone(l.values)}
	for i, item := range list.Items {
		if item.Kind != Number {
			continue
		}
		if number, err := kb.ParseNumber(item.Text); err == nil {
			list.Items[i].Text = number
		} else {
			list.Items[i].Kind = String
		}
	}
	text = list.JSON()
	return text, kb.ValueList, utf8.RuneCountInString(text) <= kb.MaxListChars
}

// IsProse reports whether a value is a text that is too long for metadata.
func IsProse(v Value) bool {
	if len(v.Text) <= maxProseChars || utf8.RuneCountInString(v.Text) <= maxProseChars {
		return false
	}
	return strings.ContainsFunc(v.Text, func(r rune) bool { return unicode.IsSpace(r) || r > unicode.MaxASCII })
}

// scalarOf returns the stored form of a string, number or boolean. A number that cannot be stored exactly is text.
func scalarOf(v Value) (string, kb.ValueType) {
	switch v.Kind {
	case Boolean:
		return v.Text, kb.ValueBoolean
	case Number:
		if number, err := kb.ParseNumber(v.Text); err == nil {
			return number, kb.ValueNumber
		}
	default:
		if t, ok := ParseTime(v.Text); ok {
			return kb.TimeText(t), kb.ValueTime
		}
	}
	return v.Text, kb.ValueText
}

var timeLayouts = [...]string{time.DateOnly, time.RFC3339, time.DateTime, "2006-01-02T15:04:05"}

// ParseTime reads a day or a time in ISO 8601, which is in UTC unless it has an offset.
func ParseTime(text string) (time.Time, bool) {
	if len(text) < len(time.DateOnly) || text[4] != '-' || text[7] != '-' {
		return time.Time{}, false
	}

	for _, layout := range timeLayouts {
		if t, err := time.Parse(layout, text); err == nil && t.UTC().Year() > 1 && t.UTC().Year() <= 9999 {
			return t.UTC(), true
		}
	}
	return time.Time{}, false
}

// ValueOf converts a metadata value to JSON. A time at midnight becomes a day.
func ValueOf(text string, typ kb.ValueType) Value {
	switch typ.Unmarked() {
	case kb.ValueNumber:
		return Value{Kind: Number, Text: text}
	case kb.ValueBoolean:
		return Value{Kind: Boolean, Text: text}
	case kb.ValueTime:
		return Value{Kind: String, Text: strings.TrimSuffix(text, "T00:00:00Z")}
	case kb.ValueList:
		list := Value{Kind: Array}
		for item, itemType := range kb.ListItems(text) {
			list.Items = append(list.Items, ValueOf(item, itemType))
		}
		return list
	}
	return Value{Kind: String, Text: text}
}
