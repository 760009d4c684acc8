package hitfields

import (
	"slices"

	"google.golang.org/protobuf/types/known/structpb"

	"granary.dev/granary/internal/domain/record"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// selectRecord returns the wanted part of a hit's record, in both its forms.
func selectRecord(hit *v1.Hit, wanted keys) (*structpb.Struct, string) {
	if wanted == nil {
		return nil, ""
	}
	if wanted.hasAll() {
		return hit.GetRecord(), hit.GetRecordJson()
	}

	// If there is JSON text, only that is exact.
	if text := hit.GetRecordJson(); text != "" {
		if fields, err := record.Parse(text); err == nil {
			return typedmeta.RecordProto(fields.Without(func(path string) bool { return !wanted.has(path) }))
		}
	}

	if hit.GetRecord() == nil {
		return nil, ""
	}
	return selectMembers(hit.GetRecord(), "", wanted), ""
}

func selectMembers(object *structpb.Struct, prefix string, wanted keys) *structpb.Struct {
	out := &structpb.Struct{Fields: make(map[string]*structpb.Value)}
	for name, value := range object.GetFields() {
		if selected := selectValue(value, prefix+name, wanted); selected != nil {
			out.Fields[name] = selected
		}
	}
	return out
}

// selectValue returns the wanted part of the value at a path, or nil. The items of a list have the list's path.
func selectValue(value *structpb.Value, path string, wanted keys) *structpb.Value {
	if wanted.has(path) {
		return value
	}
	if !slices.ContainsFunc(wanted, func(key string) bool { return record.IsWithin(key, path) }) {
		return nil
	}

	if members := selectMembers(value.GetStructValue(), path+".", wanted); len(members.GetFields()) > 0 {
		return structpb.NewStructValue(members)
	}

	var items []*structpb.Value
	for _, item := range value.GetListValue().GetValues() {
		if selected := selectValue(item, path, wanted); selected != nil {
			items = append(items, selected)
		}
	}
	if len(items) == 0 {
		return nil
	}
	return structpb.NewListValue(&structpb.ListValue{Values: items})
}
