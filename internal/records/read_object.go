package records

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The layouts of a file that is one JSON object.
const (
	layoutColumns = "columns" // {"title": {"0": "a", "1": "b"}} or {"title": ["a", "b"]}
	layoutKeys    = "keys"    // {"a1": {"title": "a"}, "b2": {"title": "b"}}
	layoutRecord  = "record"
	layoutSplit   = "split" // {"columns": ["title"], "data": [["a"], ["b"]]}; always detected
)

const (
	maxObjectBytes     = 128 << 20 // such a file cannot be streamed
	maxColumnNameBytes = 1024      // each record repeats it
)

// member is a member of a JSON object, or an item of an array with its position as the name.
type member struct {
	name  string
	value json.RawMessage
}

// keyedRecord is a record with the name under which a file has it.
type keyedRecord struct {
	key    string
	fields map[string]json.RawMessage
}

// readObjectTable reads a table that is written as one object. If the input is not such a table, it returns a
// reader for all of the input instead.
func (f *File) readObjectTable(in io.Reader, yield func(Row) bool) (unread io.Reader, err error) {
	data, err := io.ReadAll(io.LimitReader(in, maxObjectBytes))
	if err != nil {
		return nil, err
	}

	var outer []member
	if object := bytes.TrimSpace(replaceNaN(data)); utf8.Valid(object) && json.Valid(object) && object[0] == '{' {
		outer = membersOf(object)
	}

	layout := f.JSONLayout
	switch {
	case layout == "":
		if layout, err = detectLayout(outer); err != nil {
			return nil, err
		}
	case outer == nil:
		return nil, fmt.Errorf(
			"--json-layout needs a file that is one valid JSON object of up to %d MiB",
			maxObjectBytes>>20,
		)
	}

	var list []keyedRecord
	switch layout {
	case layoutRecord:
		return io.MultiReader(bytes.NewReader(data), in), nil
	case layoutKeys:
		list = recordsByKey(outer)
	case layoutColumns:
		list, err = recordsByColumn(outer)
	case layoutSplit:
		list, err = recordsOfSplit(outer)
	}
	if err != nil {
		return nil, err
	}

	f.Note(fmt.Sprintf("reading the JSON object as a table in the layout %q; line numbers count its records", layout))
	addKeys(list, layout)
	for i, r := range list {
		if !yield(r.row(i + 1)) {
			break
		}
	}
	return nil, nil
}

func (r keyedRecord) row(line int) Row {
	if r.fields == nil {
		return Row{Line: line, Err: fmt.Errorf("the value of %.64q is not a JSON object", r.key)}
	}

	data, err := json.Marshal(r.fields)
	if err != nil {
		return Row{Line: line, Err: err}
	}
	return parseObject(line, data)
}

// membersOf returns the members of a valid object or array in their order, and nil for another value.
func membersOf(value json.RawMessage) (members []member) {
	d := json.NewDecoder(bytes.NewReader(value))
	open, _ := d.Token()
	if _, ok := open.(json.Delim); !ok {
		return nil
	}

	for d.More() {
		m := member{name: strconv.Itoa(len(members))}
		if open == json.Delim('{') {
			name, _ := d.Token()
			m.name, _ = name.(string)
		}
		if d.Decode(&m.value) != nil {
			return nil
		}
		members = append(members, m)
	}
	return members
}

// detectLayout tells columns from keyed records, which have the same shape, by which level has the field names.
func detectLayout(outer []member) (string, error) {
	if isSplit(outer) {
		return layoutSplit, nil
	}

	isOtherKind := func(m member) bool { return m.value[0] != outer[0].value[0] }
	if len(outer) == 0 || slices.ContainsFunc(outer, isOtherKind) {
		return layoutRecord, nil
	}

	first := membersOf(outer[0].value)
	last := membersOf(outer[len(outer)-1].value)
	isArray := outer[0].value[0] == '['
	switch {
	case !shareNames(first, last), isArray && (len(outer) == 1 || len(first) != len(last)):
		return layoutRecord, nil
	case isArray, areNumbered(first) && !areNumbered(outer):
		return layoutColumns, nil
	case areNumbered(outer) && !areNumbered(first):
		return layoutKeys, nil
	case len(outer) == 1:
		return layoutRecord, nil
	case haveFieldNames(outer) && !haveFieldNames(first):
		return layoutColumns, nil
	case haveFieldNames(first) && !haveFieldNames(outer):
		return layoutKeys, nil
	}

	return "", fmt.Errorf("the file is one JSON object, in which %.64q may be a column, a record's key or a field; "+
		"pass --json-layout columns, keys or record", outer[0].name)
}

func isSplit(outer []member) bool {
	isOther := func(m member) bool { return m.name != "columns" && m.name != "index" && m.name != "data" }
	return !slices.ContainsFunc(outer, isOther) && itemsOf(outer, "columns") != nil && itemsOf(outer, "data") != nil
}

// itemsOf returns the members of the member with a name.
func itemsOf(outer []member, name string) []member {
	if i := slices.IndexFunc(outer, func(m member) bool { return m.name == name }); i >= 0 {
		return membersOf(outer[i].value)
	}
	return nil
}

func shareNames(a, b []member) bool {
	names := make(map[string]bool, len(a))
	for _, m := range a {
		names[m.name] = true
	}
	return slices.ContainsFunc(b, func(m member) bool { return names[m.name] })
}

func areNumbered(members []member) bool {
	return !slices.ContainsFunc(members, func(m member) bool { return !isDigits(m.name) })
}

func isDigits(text string) bool { return strings.Trim(text, "0123456789") == "" }

func haveFieldNames(members []member) bool {
	usual := strings.Fields(idNames + " " + titleNames + " " + textNames)
	return slices.ContainsFunc(members, func(m member) bool { return slices.Contains(usual, fold(m.name)) })
}

func recordsByKey(outer []member) []keyedRecord {
	list := make([]keyedRecord, len(outer))
	for i, m := range outer {
		list[i].key = m.name
		_ = json.Unmarshal(m.value, &list[i].fields) // they stay nil unless the value is an object
	}
	return list
}

func recordsByColumn(columns []member) (list []keyedRecord, err error) {
	positions := make(map[string]int)
	for _, column := range columns {
		if len(column.name) > maxColumnNameBytes {
			return nil, errLongColumnName
		}

		for _, m := range membersOf(column.value) {
			at, ok := positions[m.name]
			if !ok {
				at = len(list)
				positions[m.name] = at
				list = append(list, keyedRecord{key: m.name, fields: make(map[string]json.RawMessage)})
			}
			list[at].fields[column.name] = m.value
		}
	}
	return list, nil
}

var errLongColumnName = errors.New("the name of a column is longer than 1 KiB")

func recordsOfSplit(outer []member) (list []keyedRecord, err error) {
	var names []string
	for _, column := range itemsOf(outer, "columns") {
		if len(column.value) > maxColumnNameBytes {
			return nil, errLongColumnName
		}
		names = append(names, label(column.value))
	}

	index := itemsOf(outer, "index")
	for i, row := range itemsOf(outer, "data") {
		r := keyedRecord{key: row.name, fields: make(map[string]json.RawMessage)}
		if i < len(index) {
			r.key = label(index[i].value)
		}

		values := membersOf(row.value)
		if len(values) != len(names) {
			return nil, fmt.Errorf("row %d of data has %d values for %d columns", i+1, len(values), len(names))
		}
		for j, m := range values {
			r.fields[names[j]] = m.value
		}
		list = append(list, r)
	}
	return list, nil
}

// label returns a JSON string without its quotes, and any other value as it is written.
func label(value json.RawMessage) string {
	var text string
	if json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}

// addKeys adds the records' keys as the field "key", which is then inferred as the id. The numbered rows of a
// data frame get the field "index" instead, because their numbers often are only positions.
func addKeys(list []keyedRecord, layout string) {
	isNumbered := layout != layoutKeys
	isPositional := isNumbered
	for i, r := range list {
		isNumbered = isNumbered && isDigits(r.key)
		isPositional = isPositional && r.key == strconv.Itoa(i)
	}
	if isPositional {
		return
	}

	name := "key"
	if isNumbered {
		name = "index"
	}
	for _, r := range list {
		if r.fields != nil && r.fields[name] == nil {
			r.fields[name], _ = json.Marshal(r.key) // a string always can be
		}
	}
}
