package wire

import (
	"maps"
	"strconv"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/typedmeta"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// MetadataOf merges untyped and typed metadata. The typed value wins if both have a key.
func MetadataOf(plain map[string]string, typed map[string]*granaryv1.MetadataValue) (map[string]string, kb.ValueTypes) {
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

// KeepExactNumbers restores in texts the numbers of d that typed repeats as their nearest double,
// so that a read-modify-write by a client that ignores decimal does not round them.
func KeepExactNumbers(texts map[string]string, typed map[string]*granaryv1.MetadataValue, d *kb.Document) {
	for key, v := range typed {
		number, ok := v.GetValue().(*granaryv1.MetadataValue_Number)
		if !ok || v.GetDecimal() != "" || d.Types[key] != kb.ValueNumber {
			continue
		}
		if stored, err := strconv.ParseFloat(d.Metadata[key], 64); err == nil && stored == number.Number {
			texts[key] = d.Metadata[key]
		}
	}
}

// valueOf returns the text and the type of a metadata value.
func valueOf(v *granaryv1.MetadataValue) (string, kb.ValueType) {
	switch value := v.GetValue().(type) {
	case *granaryv1.MetadataValue_Number:
		return typedmeta.NumberText(v), kb.ValueNumber
	case *granaryv1.MetadataValue_Boolean:
		return strconv.FormatBool(value.Boolean), kb.ValueBoolean
	case *granaryv1.MetadataValue_Time:
		return kb.TimeText(value.Time.AsTime()), kb.ValueTime
	case *granaryv1.MetadataValue_List:
		return typedmeta.ListText(v), kb.ValueList
	}
	return v.GetText(), kb.ValueText
}

// TypedMetadataProto returns all metadata with its types, or nil if all values are text.
func TypedMetadataProto(texts map[string]string, types kb.ValueTypes) map[string]*granaryv1.MetadataValue {
	if len(types) == 0 {
		return nil
	}
	out := make(map[string]*granaryv1.MetadataValue, len(texts))
	for key, text := range texts {
		out[key] = valueProto(text, types[key])
	}
	return out
}

func valueProto(text string, typ kb.ValueType) *granaryv1.MetadataValue {
	switch typ {
	case kb.ValueNumber:
		if v, err := typedmeta.ParseNumber(text); err == nil {
			return v
		}
	case kb.ValueList:
		list := &granaryv1.MetadataList{}
		for item, typ := range kb.ListItems(text) {
			list.Values = append(list.Values, valueProto(item, typ))
		}
		return &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_List{List: list}}
	case kb.ValueBoolean:
		return &granaryv1.MetadataValue{
			Value: &granaryv1.MetadataValue_Boolean{Boolean: text == strconv.FormatBool(true)},
		}
	case kb.ValueTime:
		if t, err := time.Parse(time.RFC3339Nano, text); err == nil {
			return &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Time{Time: timestamppb.New(t)}}
		}
	}
	return &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Text{Text: text}}
}
