package typedmeta

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

var (
	errListItem = errors.New("a list can contain only strings, numbers and booleans")
	errNotValue = errors.New("must be a string, number, boolean or list")
)

// ToJSON returns a value in a form that encoding/json writes exactly. A time becomes a string.
func ToJSON(v *v1.MetadataValue) any {
	switch value := v.GetValue().(type) {
	case *v1.MetadataValue_Number:
		return json.Number(NumberText(v))
	case *v1.MetadataValue_Boolean:
		return value.Boolean
	case *v1.MetadataValue_Time:
		return value.Time.AsTime().Format(time.RFC3339Nano)
	case *v1.MetadataValue_List:
		items := make([]any, len(value.List.GetValues()))
		for i, item := range value.List.GetValues() {
			items[i] = ToJSON(item)
		}
		return items
	}
	return v.GetText()
}

// MapToJSON returns the metadata of a document or hit as JSON values, see [ToJSON].
func MapToJSON(texts map[string]string, typed map[string]*v1.MetadataValue) map[string]any {
	out := make(map[string]any, max(len(texts), len(typed)))
	for key, text := range texts {
		out[key] = text
	}
	for key, value := range typed {
		out[key] = ToJSON(value)
	}
	return out
}

// FromJSON converts what a JSON decoder with UseNumber returns.
func FromJSON(value any) (*v1.MetadataValue, error) {
	switch v := value.(type) {
	case string:
		return &v1.MetadataValue{Value: &v1.MetadataValue_Text{Text: v}}, nil
	case json.Number:
		return ParseNumber(v.String())
	case bool:
		return &v1.MetadataValue{Value: &v1.MetadataValue_Boolean{Boolean: v}}, nil
	case []any:
		return listFromJSON(v)
	}
	return nil, errNotValue
}

func listFromJSON(items []any) (*v1.MetadataValue, error) {
	list := &v1.MetadataList{}
	for _, item := range items {
		switch item.(type) {
		case string, json.Number, bool:
		default:
			return nil, errListItem
		}
		v, err := FromJSON(item)
		if err != nil {
			return nil, err
		}
		list.Values = append(list.Values, v)
	}
	return &v1.MetadataValue{Value: &v1.MetadataValue_List{List: list}}, nil
}

// ParseList parses a JSON array. It is the inverse of [ListText].
func ParseList(text string) (*v1.MetadataValue, error) {
	var items []any
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if d.Decode(&items) != nil || strings.TrimSpace(text[d.InputOffset():]) != "" {
		return nil, errors.New(`a list must be a JSON array, such as ["a","b"]`)
	}
	return listFromJSON(items)
}

// ListText returns the stored text of a list value, which [kb.ListItems] reads.
func ListText(v *v1.MetadataValue) string {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if e.Encode(ToJSON(v)) != nil {
		return "[]" // NaN or infinity, which validation rejects
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// checkListItems checks the number and the types of a list's items.
func checkListItems(list *v1.MetadataList) error {
	if n := len(list.GetValues()); n > kb.MaxListItems {
		return fmt.Errorf("the list has %d items; the limit is %d", n, kb.MaxListItems)
	}
	for _, item := range list.GetValues() {
		if item.GetList() != nil || item.GetTime() != nil {
			return errListItem
		}
	}
	return nil
}

// checkListText checks the length of a list's stored text.
func checkListText(v *v1.MetadataValue) error {
	if n := utf8.RuneCountInString(ListText(v)); n > kb.MaxListChars {
		return fmt.Errorf("the list has %d characters as JSON; the limit is %d", n, kb.MaxListChars)
	}
	return nil
}
