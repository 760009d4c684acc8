package textdoc

import (
	"encoding/json"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// frontMatterLiterals returns the values of front matter that are not plain text, as
// [pipeline.Parsed.MetadataLiterals] has them. Nested values and repeated keys stay text.
func frontMatterLiterals(src string) map[string]string {
	lines, name := make(map[string][]string), ""
	for pos, line := range Lines(src) {
		item := strings.TrimSpace(line)
		if pos == 0 || pos+len(line) >= len(src) || item == "" || item[0] == '#' || line[0] == '[' {
			continue
		}
		if key := frontMatterKey.FindStringSubmatch(line); key != nil {
			name, item = strings.ToLower(key[1]), strings.TrimSpace(line[len(key[0]):])
		}
		lines[name] = append(lines[name], item)
	}
	literals := make(map[string]string)
	for name, value := range lines {
		if literal := literalOf(value); literal != "" && len(literal) <= core.MaxMetadataValue &&
			len(literals) < core.MaxMetadata {
			literals[name] = literal
		}
	}
	return literals
}

// literalOf returns the literal of a value's lines, or "" for text.
func literalOf(lines []string) string {
	var items []string
	switch first := lines[0]; {
	case strings.HasPrefix(first, "["):
		inner, closed := strings.CutSuffix(strings.Join(lines, " ")[1:], "]")
		if !closed {
			return ""
		}
		items = listItem.FindAllString(inner, -1)
	case first == "":
		for _, line := range lines[1:] {
			item, listed := strings.CutPrefix(line, "- ")
			if !listed {
				return ""
			}
			items = append(items, item)
		}
	case len(lines) == 1 && isDate(first):
		return first
	case len(lines) == 1:
		return numberOrBoolean(first)
	}
	return listLiteral(items)
}

// listItem matches an item of an inline list.
var listItem = regexp.MustCompile(`\s*(?:"(?:[^"\\]|\\.)*"|'(?:[^']|'')*'|[^,]+)`)

// listLiteral returns a JSON array, or "" if there is no item or one is not a scalar.
func listLiteral(items []string) string {
	var values []any
	for _, item := range items {
		switch item = strings.TrimSpace(item); {
		case item == "":
		case numberOrBoolean(item) != "":
			values = append(values, json.RawMessage(numberOrBoolean(item)))
		case item[0] == '[' || item[0] == '{' || item[0] != '"' && item[0] != '\'' && (strings.Contains(item,
			": ") || strings.HasSuffix(item, ":")):
			return ""
		default:
			values = append(values, core.Collapse(core.StripControl(unquoteScalar(item))))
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

func unquoteScalar(item string) string {
	if text, err := strconv.Unquote(item); err == nil && item[0] == '"' {
		return text
	}
	if n := len(item); n > 1 && item[0] == '\'' && item[n-1] == '\'' {
		return strings.ReplaceAll(item[1:n-1], "''", "'")
	}
	return item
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
