package records

import (
	"strconv"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const pythonStringPattern = `'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"`

var (
	pythonString = lazyregexp.New(pythonStringPattern)
	// pythonList matches a list of strings as Python prints it, or as NumPy does without commas.
	pythonList = lazyregexp.New(`^\[\s*(?:(?:` + pythonStringPattern + `)\s*,?\s*)+\]$`)
)

// parseList reads a JSON array or a Python list.
func parseList(text string) *v1.MetadataValue {
	if !strings.HasPrefix(text, "[") {
		return nil
	}
	if v, err := typedmeta.ParseList(text); err == nil {
		return v
	}
	if !pythonList.MatchString(text) {
		return nil
	}

	var items []string
	for _, literal := range pythonString.FindAllString(text, -1) {
		item, ok := unquote(literal)
		if !ok {
			return nil
		}
		items = append(items, item)
	}
	return textList(items)
}

// unquote decodes a Python string, whose escapes are those of Go.
func unquote(literal string) (text string, ok bool) {
	var out strings.Builder
	for rest := literal[1 : len(literal)-1]; rest != ""; {
		r, _, tail, err := strconv.UnquoteChar(rest, literal[0])
		if err != nil {
			return "", false
		}
		out.WriteRune(r)
		rest = tail
	}
	return out.String(), true
}

// separatedList reads a list whose items have separators between them. A comma separates only where nothing else does.
func separatedList(text string) *v1.MetadataValue {
	if v := parseList(text); v != nil {
		return v
	}

	separators := ";|\n"
	if !strings.ContainsAny(text, separators) {
		separators = ",，、"
	}

	var items []string
	for item := range strings.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune(separators, r) }) {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return textList(items)
}

func textList(items []string) *v1.MetadataValue {
	list := &v1.MetadataList{}
	for _, item := range items {
		list.Values = append(list.Values, &v1.MetadataValue{Value: &v1.MetadataValue_Text{Text: item}})
	}
	return &v1.MetadataValue{Value: &v1.MetadataValue_List{List: list}}
}
