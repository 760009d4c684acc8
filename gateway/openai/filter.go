package openai

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/openai/wire"
)

// maxFilterDepth is the maximum nesting of "and" and "or"; the API allows as many parentheses.
const maxFilterDepth = 16

// filter is a comparison, or several joined by "and" or "or".
type filter struct {
	Type    string           `json:"type"`
	Key     string           `json:"key"`
	Same    string           `json:"property"` // the name of the key in parts of OpenAI's guide
	Value   *json.RawMessage `json:"value"`
	Filters []filter         `json:"filters"`
}

// comparisons maps OpenAI's operators to those of the API's filters. Negative operators become negations.
var (
	comparisons = map[string]string{
		"eq":  "=",
		"ne":  "=",
		"gt":  ">",
		"gte": ">=",
		"lt":  "<",
		"lte": "<=",
		"in":  "IN",
		"nin": "IN",
	}
	opposites = map[string]bool{"ne": true, "nin": true}
)

// text returns the filter in the API's language. at is its path in the request.
func (f *filter) text(at string, depth int) (string, error) {
	if depth > maxFilterDepth {
		return "", wire.Invalid(at, fmt.Sprintf("Filters can be nested at most %d levels deep.", maxFilterDepth))
	}
	if f.Type == "and" || f.Type == "or" {
		return f.joined(at, depth)
	}
	op, known := comparisons[f.Type]
	f.Key = cmp.Or(f.Key, f.Same)
	switch {
	case !known:
		return "", wire.Invalid(at+".type",
			"The filter type must be one of: eq, ne, gt, gte, lt, lte, in, nin, and, or.")
	case f.Key == "":
		return "", wire.Invalid(at+".key", "A comparison filter requires an attribute key.")
	case f.Value == nil:
		return "", wire.Invalid(at+".value", "A comparison filter requires a value.")
	case f.Filters != nil:
		return "", wire.Invalid(at+".filters", "Only 'and' and 'or' filters can contain nested filters.")
	}
	value, many, err := operand(at+".value", *f.Value)
	if err != nil {
		return "", err
	}
	if many != (op == "IN") {
		return "", wire.Invalid(at+".value",
			"'in' and 'nin' filters require a list of values. Other types require a single value.")
	}
	out := inprocess.Nothing
	if value != "" { // an empty list
		if many {
			value = "[" + value + "]"
		}
		out = "metadata." + inprocess.Quote(f.Key) + " " + op + " " + value
		if f.Key == "filename" && (op == "=" || op == "IN") { // an attribute that all files have
			out = "(" + out + " OR name " + op + " " + value + ")"
		}
	}
	if opposites[f.Type] {
		out = "NOT " + out
	}
	return out, nil
}

func (f *filter) joined(at string, depth int) (string, error) {
	if len(f.Filters) == 0 || f.Key != "" || f.Value != nil {
		return "", wire.Invalid(at+".filters", "'and' and 'or' filters require a list of filters.")
	}
	parts := make([]string, len(f.Filters))
	for i := range f.Filters {
		text, err := f.Filters[i].text(fmt.Sprintf("%s.filters[%d]", at, i), depth+1)
		if err != nil {
			return "", err
		}
		parts[i] = text
	}
	if len(parts) == 1 {
		return parts[0], nil
	}
	return "(" + strings.Join(parts, " "+strings.ToUpper(f.Type)+" ") + ")", nil
}

// operand returns a value, or a comma-separated list. Numbers keep their text, so that no digits are lost.
func operand(at string, raw json.RawMessage) (text string, many bool, err error) {
	d := json.NewDecoder(strings.NewReader(string(raw)))
	d.UseNumber()
	var v any
	if err := d.Decode(&v); err != nil {
		return "", false, err
	}
	list, many := v.([]any)
	if !many {
		list = []any{v}
	}
	parts := make([]string, len(list))
	for i, v := range list {
		switch v := v.(type) {
		case string:
			parts[i] = inprocess.Quote(v)
		case json.Number:
			parts[i] = inprocess.Quote(v.String())
		case bool:
			parts[i] = inprocess.Quote(fmt.Sprint(v))
		default:
			return "", false, wire.Invalid(at, "A filter value must be a string, number or boolean.")
		}
	}
	return strings.Join(parts, ", "), many, nil
}
