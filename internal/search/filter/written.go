package filter

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/celltext"
	"granary.dev/granary/internal/search/analysis"
)

// An import turns "$5.00" into a number, "3/25/26" into a time and "kitchen, sale" into a list. Release 0.4.0 kept
// them as text in documents of the type text/plain. The conditions in this file let filters that spell values as
// the file does go on matching.

// plainTextType is the media type that records had before they had fields.
const plainTextType = "text/plain"

func newRecordCondition() Node {
	return &textComparison{field: KindType, op: opEqual, value: kb.RecordType}
}

// withRecords extends a comparison of the media type to records, if it selects plain text.
func (t *textComparison) withRecords() Node {
	if t.field == KindType && (t.op == opEqual || t.op == opHas) && t.matchText(plainTextType) {
		return AnyOf{t, newRecordCondition()}
	}
	return t
}

// writtenDates returns a comparison of times for each reading of a date such as 3/25/26. An order needs a date that
// has only one.
func (m *metadataComparison) writtenDates() (readings []Node) {
	if m.from != "" || m.op == opHas {
		return nil
	}

	var days []string
	for _, order := range celltext.DateOrders {
		if t, ok := order.Read(m.value); ok {
			days = append(days, strings.TrimSuffix(kb.TimeText(t), "T00:00:00Z"))
		}
	}
	if days = sortedSet(days); len(days) > 1 && m.op != opEqual {
		return nil
	}

	for _, day := range days {
		compare := newMetadataComparison(m.key, m.op, day)
		readings = append(readings, &itemCondition{
			field:  Field{KindMetadata, m.key},
			locate: compare.Locate,
			match: func(value string, typ kb.ValueType, inList bool) bool {
				return typ == kb.ValueTime && compare.MatchValue(value, typ, inList)
			},
		})
	}
	return readings
}

// listSeparator matches what an import splits a cell at.
var listSeparator = lazyregexp.New(`\s*[,;|\n，、][\s,;|，、]*`)

// splitKeys are the columns that an import splits into lists without being asked to.
var splitKeys = []string{"tags", "labels", "keywords"}

// joinWithCommas gives all ways to write a list one form.
func joinWithCommas(text string) string {
	return strings.Trim(listSeparator.ReplaceAllString(text, ","), ",")
}

// writtenList returns a comparison with the text of a record's list, or nil if the items alone decide. With anyPart,
// the operator : also matches inside a word, as it does in a text.
func (m *metadataComparison) writtenList(anyPart bool) Node {
	spansItems := listSeparator.MatchString(m.value)
	needsText := m.op == opEqual && spansItems || m.op == opHas && (spansItems || m.like.literal)
	if !needsText {
		return nil
	}

	value := joinWithCommas(m.value)
	like := newPattern(value)
	text := &listText{key: m.key, match: like.match}
	switch {
	case m.op == opEqual:
		text.match = func(list string) bool { return list == value }
	case like.literal && !anyPart:
		isPrefix := slices.Contains(splitKeys, strings.ToLower(m.key))
		text.match = func(list string) bool { return containsWords(analysis.FoldCase(list), like.text, isPrefix) }
	}

	// The column finds the few documents whose lists are worth reading.
	first, _, _ := strings.Cut(like.text, ",")
	mentions := &itemCondition{
		field: Field{KindMetadata, m.key},
		match: func(item string, _ kb.ValueType, inList bool) bool {
			return inList && strings.Contains(analysis.FoldCase(item), first)
		},
	}
	return AllOf{mentions, newRecordCondition(), text}
}

// listText tests the items of a list as one text.
type listText struct {
	key   string
	match func(list string) bool
}

func (l *listText) Match(d *Document, _ uint32) bool {
	e := d.lookup(l.key)
	if e == nil || e.Type != kb.ValueList {
		return false
	}

	var items []string
	for item := range kb.ListItems(e.Value) {
		items = append(items, item)
	}
	return l.match(joinWithCommas(strings.Join(items, ",")))
}

// containsWords reports whether a text contains a part that does not begin inside a word. Only a prefix may end
// inside one.
func containsWords(text, part string, isPrefix bool) bool {
	isInWord := func(r rune, _ int) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

	for from := 0; part != ""; from++ {
		at := strings.Index(text[from:], part)
		if at < 0 {
			break
		}

		from += at
		before, after := text[:from], text[from+len(part):]
		if !isInWord(utf8.DecodeLastRuneInString(before)) && (isPrefix || !isInWord(utf8.DecodeRuneInString(after))) {
			return true
		}
	}
	return false
}
