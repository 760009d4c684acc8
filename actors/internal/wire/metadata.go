package wire

import (
	"maps"
	"strconv"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/internal/domain/kb"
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

// valueOf returns the text and the type of a metadata value.
func valueOf(v *granaryv1.MetadataValue) (string, kb.ValueType) {
	switch v := v.GetValue().(type) {
	case *granaryv1.MetadataValue_Number:
		return kb.NumberText(v.Number), kb.ValueNumber
	case *granaryv1.MetadataValue_Boolean:
		return strconv.FormatBool(v.Boolean), kb.ValueBoolean
	case *granaryv1.MetadataValue_Time:
		return kb.TimeText(v.Time.AsTime()), kb.ValueTime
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
		if n, err := strconv.ParseFloat(text, 64); err == nil {
			return &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Number{Number: n}}
		}
	case kb.ValueBoolean:
		return &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Boolean{Boolean: text == strconv.FormatBool(true)}}
	case kb.ValueTime:
		if t, err := time.Parse(time.RFC3339Nano, text); err == nil {
			return &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Time{Time: timestamppb.New(t)}}
		}
	}
	return &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Text{Text: text}}
}
