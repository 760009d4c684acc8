package typedmeta

import (
	"maps"
	"strconv"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// ToStored merges untyped and typed metadata. The typed value wins if both have a key.
func ToStored(plain map[string]string, typed map[string]*v1.MetadataValue) (map[string]string, kb.ValueTypes) {
	if len(typed) == 0 {
		return plain, nil
	}
	texts, types := make(map[string]string, len(plain)+len(typed)), make(kb.ValueTypes)
	maps.Copy(texts, plain)
	for key, value := range typed {
		text, typ := valueOf(value)
		if texts[key] = text; typ != kb.ValueText {
			types[key] = typ
		}
	}
	return texts, types
}

// valueOf returns the text and the type of a metadata value.
func valueOf(v *v1.MetadataValue) (string, kb.ValueType) {
	switch value := v.GetValue().(type) {
	case *v1.MetadataValue_Number:
		typ := kb.ValueNumber.WithScale(kb.PercentScale(v.GetPercentScale()))
		if v.GetMerged() {
			typ = typ.AsMerged()
		}
		return NumberText(v), typ
	case *v1.MetadataValue_Boolean:
		return strconv.FormatBool(value.Boolean), kb.ValueBoolean
	case *v1.MetadataValue_Time:
		return kb.TimeText(value.Time.AsTime()), kb.ValueTime
	case *v1.MetadataValue_List:
		return ListText(v), kb.ValueList
	}
	return v.GetText(), kb.ValueText
}

// FromStored returns all metadata with its types, or nil if all values are text.
func FromStored(texts map[string]string, types kb.ValueTypes) map[string]*v1.MetadataValue {
	if len(types) == 0 {
		return nil
	}
	out := make(map[string]*v1.MetadataValue, len(texts))
	for key, text := range texts {
		out[key] = valueProto(text, types[key])
	}
	return out
}

func valueProto(text string, typ kb.ValueType) *v1.MetadataValue {
	switch typ.Unmarked() {
	case kb.ValueNumber:
		if v, err := ParseNumber(text); err == nil {
			v.PercentScale, v.Merged = string(typ.Scale()), typ.IsMerged()
			return v
		}
	case kb.ValueList:
		list := &v1.MetadataList{}
		for item, typ := range kb.ListItems(text) {
			list.Values = append(list.Values, valueProto(item, typ))
		}
		return &v1.MetadataValue{Value: &v1.MetadataValue_List{List: list}}
	case kb.ValueBoolean:
		return &v1.MetadataValue{
			Value: &v1.MetadataValue_Boolean{Boolean: text == strconv.FormatBool(true)},
		}
	case kb.ValueTime:
		if t, err := time.Parse(time.RFC3339Nano, text); err == nil {
			return &v1.MetadataValue{Value: &v1.MetadataValue_Time{Time: timestamppb.New(t)}}
		}
	}
	return &v1.MetadataValue{Value: &v1.MetadataValue_Text{Text: text}}
}
