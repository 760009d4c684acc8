// Package questions parses files of test questions, in the formats that editors, spreadsheets and programs save.
package questions

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"granary.dev/granary/internal/domain/kb"
)

const (
	maxBytes      = 16 << 20
	maxQuestions  = 10_000
	maxQueryBytes = 8192 // the limit of a search query
)

// Read parses plain lines, CSV, TSV or JSON. It leaves document names as the file has them, unresolved.
func Read(name string, from io.Reader) (list []kb.TestQuestion, err error) {
	text, err := readText(from)
	if err != nil {
		return nil, err
	}
	ext, start := strings.ToLower(filepath.Ext(name)), strings.TrimSpace(text)
	if strings.Contains(ext, "json") || strings.HasPrefix(start, "{") ||
		strings.HasPrefix(start, "[") && json.Valid([]byte(start)) {
		list, err = fromJSON(text)
	} else {
		list, err = fromText(text, ext)
	}
	switch {
	case err != nil:
		return nil, err
	case len(list) == 0 || len(list) > maxQuestions:
		return nil, fmt.Errorf("it has %d questions; 1 to %d can be compared", len(list), maxQuestions)
	}
	for i, q := range list {
		if q.Query == "" || len(q.Query) > maxQueryBytes {
			return nil, fmt.Errorf("entry %d has no question, or one of more than %d bytes", i+1, maxQueryBytes)
		}
	}
	return list, nil
}

func readText(from io.Reader) (string, error) {
	data, err := io.ReadAll(io.LimitReader(from, maxBytes+1))
	if err != nil {
		return "", err
	}
	if len(data) > maxBytes {
		return "", fmt.Errorf("it is larger than %d MiB", maxBytes>>20)
	}
	unmarked := encoding.Nop
	if !utf8.Valid(data) {
		unmarked = charmap.Windows1252 // Excel's plain "CSV"
	}
	data, _, err = transform.Bytes(unicode.BOMOverride(unmarked.NewDecoder()), data)
	if err != nil || bytes.IndexByte(data, 0) >= 0 {
		return "", errors.New("it is not text; save a spreadsheet as CSV")
	}
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(data)), nil
}

// set assigns the value of a column or JSON field to q. It ignores unknown fields, such as a user's notes.
func set(q *kb.TestQuestion, field, value string) {
	value = strings.TrimSpace(value)
	switch field = fieldName(field); {
	case value == "":
	case isQuestion(field):
		q.Query = value
	case field == "document" || field == "doc" || field == "file" || field == "expected":
		q.Documents = append(q.Documents, value)
	case field == "phrase":
		q.Phrase = value
	}
}

// fieldName normalizes a column heading, for example "Expected documents" to "document".
func fieldName(heading string) string {
	name := kb.FoldText(strings.ReplaceAll(heading, "_", " "))
	return strings.TrimSuffix(strings.TrimSuffix(strings.TrimPrefix(name, "expected "), "s"), " id")
}

func isQuestion(heading string) bool {
	name := fieldName(heading)
	return name == "question" || name == "query"
}

func table(text string, separator rune) *csv.Reader {
	r := csv.NewReader(strings.NewReader(text))
	r.Comma, r.FieldsPerRecord, r.TrimLeadingSpace = separator, -1, separator != '\t'
	return r
}

func fromText(text, ext string) (list []kb.TestQuestion, err error) {
	if strings.HasPrefix(text, "sep=") { // a hint for Excel
		_, text, _ = strings.Cut(text, "\n")
	}
	if r, heading := findHeading(text); heading != nil {
		return fromTable(r, heading)
	}
	columns := []string{"question", "document", "phrase"}
	switch {
	case ext == ".tsv" || ext == ".csv" && strings.Contains(text, "\t"):
		return fromTable(table(text, '\t'), columns)
	case ext == ".csv" && strings.Count(text, ";") > strings.Count(strings.TrimSpace(text), "\n"):
		return fromTable(table(text, ';'), columns)
	case ext == ".csv":
		return fromTable(table(text, ','), columns)
	}
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "# ") {
			list = append(list, fromRow(strings.Split(line, "\t"), columns))
		}
	}
	return list, nil
}

// maxTitleRows is the maximum number of rows above the header row.
const maxTitleRows = 10

// findHeading returns the first row that names a column of questions, and a reader of the rows below it. Rows
// above it are titles and notes.
func findHeading(text string) (*csv.Reader, []string) {
	var readers []*csv.Reader
	for _, separator := range "\t,;" { // one column matches any separator, so try tabs first: questions have none
		readers = append(readers, table(text, separator))
	}
	for row := range maxTitleRows + 1 {
		for _, r := range readers {
			heading, err := r.Read()
			if err == nil && slices.ContainsFunc(heading, isQuestion) &&
				(row == 0 || !slices.ContainsFunc(heading, endsInQuestionMark)) {
				return r, heading
			}
		}
	}
	return nil, nil
}

// endsInQuestionMark reports whether a cell ends in a question mark, which rules out its row as the header.
func endsInQuestionMark(cell string) bool { return strings.HasSuffix(strings.TrimSpace(cell), "?") }

func fromTable(r *csv.Reader, columns []string) (list []kb.TestQuestion, err error) {
	blank := func(cells []string) bool { return strings.TrimSpace(strings.Join(cells, "")) == "" }
	for {
		row, err := r.Read()
		switch {
		case errors.Is(err, io.EOF):
			return list, nil
		case err != nil:
			return nil, err
		case len(row) > len(columns) && !blank(row[len(columns):]):
			line, _ := r.FieldPos(0)
			return nil, fmt.Errorf("line %d has more than %d columns; put text that has %q in quotation marks",
				line, len(columns), r.Comma)
		case !blank(row):
			list = append(list, fromRow(row, columns))
		}
	}
}

func fromRow(row, columns []string) (q kb.TestQuestion) {
	for i := range min(len(row), len(columns)) {
		set(&q, columns[i], row[i])
	}
	return q
}

// fromJSON parses a JSON array, JSON Lines, or a ListTestQuestions response.
func fromJSON(text string) (list []kb.TestQuestion, err error) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	for {
		var value any
		if err := d.Decode(&value); errors.Is(err, io.EOF) {
			return list, nil
		} else if err != nil {
			return nil, fmt.Errorf("it is not valid JSON after %d questions: %w", len(list), err)
		}
		for _, entry := range asList(unwrapField(value, "questions")) {
			list = append(list, fromEntry(entry))
		}
	}
}

func fromEntry(entry any) (q kb.TestQuestion) {
	fields, ok := entry.(map[string]any)
	if !ok {
		fields = map[string]any{"question": entry}
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		for _, value := range asList(fields[name]) {
			switch value := unwrapField(value, "id").(type) {
			case string, json.Number:
				set(&q, name, fmt.Sprint(value))
			}
		}
	}
	return q
}

// unwrapField returns value[field] if value is an object with that field, and otherwise value itself.
func unwrapField(value any, field string) any {
	if fields, _ := value.(map[string]any); fields[field] != nil {
		return fields[field]
	}
	return value
}

func asList(value any) []any {
	if list, ok := value.([]any); ok {
		return list
	}
	return []any{value}
}
