package frontmatter

import (
	"cmp"
	"encoding/json"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// value is a node of YAML or TOML.
type value struct {
	kind    kind
	text    string  // of a scalar
	items   []entry // of a list, where they have no names, or of a mapping
	written string  // with its quotation marks or brackets, if it has any
}

type kind uint8

const (
	kindText  kind = iota
	kindPlain      // a scalar whose spelling decides its type
	kindList
	kindMapping
)

type entry struct {
	value
	name         string
	isRepetition bool // see [Field.IsRepetition]
}

// flat returns the value as text. Nested values keep their punctuation, because filters may spell it.
func (v value) flat() string {
	var parts []string
	switch v.kind {
	case kindList:
		for _, item := range v.items {
			parts = append(parts, item.flat())
		}
		return strings.Join(parts, ", ")
	case kindMapping:
		for _, item := range v.items {
			text := cmp.Or(item.written, item.flat())
			if item.kind == kindList && item.written == "" {
				parts = append(parts, item.name+":, "+text)
			} else {
				parts = append(parts, item.name+": "+text)
			}
		}
		return cmp.Or(v.written, strings.Join(parts, " "))
	}
	return v.text
}

// literal returns [Field.Literal].
func (v value) literal() string {
	switch {
	case v.kind == kindList:
		return listLiteral(v.items)
	case v.kind != kindPlain:
		return ""
	case isDate(v.text):
		return v.text
	}
	return numberOrBoolean(v.text)
}

// listLiteral returns a JSON array, or "" if there is no item or one is not a scalar.
func listLiteral(items []entry) string {
	var values []any
	for _, item := range items {
		switch {
		case item.kind == kindList || item.kind == kindMapping:
			return ""
		case item.kind == kindPlain && item.text == "":
		case item.kind == kindPlain && numberOrBoolean(item.text) != "":
			values = append(values, json.RawMessage(numberOrBoolean(item.text)))
		default:
			values = append(values, oneLine(item.text))
		}
	}

	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if len(values) == 0 || e.Encode(values) != nil {
		return ""
	}
	return strings.TrimSpace(b.String())
}

// oneLine replaces white space, and the control characters that escapes can yield, by single spaces.
func oneLine(text string) string {
	isGap := func(r rune) bool { return r == ' ' || unicode.IsControl(r) }
	return strings.Join(strings.FieldsFunc(strings.ToValidUTF8(text, "\uFFFD"), isGap), " ")
}

// numberOrBoolean returns a scalar as JSON, or "". A number that would lose its spelling, such as
// version 1.10 or agent 007, is text.
func numberOrBoolean(scalar string) string {
	if lower := strings.ToLower(scalar); lower == "true" || lower == "false" {
		return lower
	}
	if n, err := strconv.ParseInt(scalar, 10, 64); err == nil && strconv.FormatInt(n, 10) == scalar {
		return scalar
	}
	if x, err := strconv.ParseFloat(scalar, 64); err == nil && math.Abs(x) >= 1e-6 && math.Abs(x) < 1<<53 &&
		strconv.FormatFloat(x, 'f', -1, 64) == scalar {
		return scalar
	}
	return ""
}

func isDate(scalar string) bool {
	_, notDay := time.Parse(time.DateOnly, scalar)
	_, notTime := time.Parse(time.RFC3339, scalar)
	return notDay == nil || notTime == nil
}
