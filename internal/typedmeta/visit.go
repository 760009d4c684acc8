package typedmeta

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// visitor receives a metadata value, its field path and, if known, the JSON it was decoded from.
type visitor func(path string, v *v1.MetadataValue, raw json.RawMessage) error

// visit calls f for each metadata value in m. raw is the JSON that m was decoded from, or nil.
func visit(m protoreflect.Message, path string, raw json.RawMessage, f visitor) error {
	if v, ok := m.Interface().(*v1.MetadataValue); ok {
		return visitValue(v, path, raw, f)
	}
	fields := fieldsWithValues(m.Descriptor())
	if len(fields) == 0 {
		return nil
	}
	members := decode[map[string]json.RawMessage](raw)
	for _, field := range fields {
		if !m.Has(field) {
			continue
		}
		member, ok := members[field.JSONName()]
		if !ok {
			member = members[field.TextName()]
		}
		if err := visitField(
			field,
			m.Get(field),
			strings.TrimPrefix(path+"."+field.TextName(), "."),
			member,
			f,
		); err != nil {
			return err
		}
	}
	return nil
}

// visitValue calls f for the items of a list, and then for the value itself. It rejects a list with
// too many or the wrong items first, so that nested lists cost nothing.
func visitValue(v *v1.MetadataValue, path string, raw json.RawMessage, f visitor) error {
	if list := v.GetList(); list != nil {
		if err := checkListItems(list); err != nil {
			return invalidValueError(path, err)
		}
		if err := visit(
			list.ProtoReflect(),
			path+".list",
			decode[map[string]json.RawMessage](raw)["list"],
			f,
		); err != nil {
			return err
		}
	}
	return f(path, v, raw)
}

func visitField(
	field protoreflect.FieldDescriptor,
	value protoreflect.Value,
	path string,
	raw json.RawMessage,
	f visitor,
) (err error) {
	switch {
	case field.IsMap():
		entries := decode[map[string]json.RawMessage](raw)
		value.Map().Range(func(key protoreflect.MapKey, entry protoreflect.Value) bool {
			err = visit(entry.Message(), fmt.Sprintf("%s[%.64q]", path, key.String()), entries[key.String()], f)
			return err == nil
		})
	case field.IsList():
		items, list := decode[[]json.RawMessage](raw), value.List()
		for i := 0; i < list.Len() && err == nil; i++ {
			var item json.RawMessage
			if i < len(items) {
				item = items[i]
			}
			err = visit(list.Get(i).Message(), fmt.Sprintf("%s[%d]", path, i), item, f)
		}
	default:
		err = visit(value.Message(), path, raw, f)
	}
	return err
}

// decode decodes one level of JSON that protojson has already accepted.
func decode[T any](raw json.RawMessage) (out T) {
	if raw != nil {
		_ = json.Unmarshal(raw, &out)
	}
	return out
}

// CanContain reports whether a message's type has fields that can contain metadata values.
func CanContain(m proto.Message) bool {
	return len(fieldsWithValues(m.ProtoReflect().Descriptor())) > 0
}

// fieldCache holds the results of fieldsWithValues by message descriptor.
var fieldCache sync.Map

// fieldsWithValues returns the fields of a message that can contain metadata values. Most
// requests have none.
func fieldsWithValues(message protoreflect.MessageDescriptor) []protoreflect.FieldDescriptor {
	cached, _ := fieldCache.Load(message)
	fields, ok := cached.([]protoreflect.FieldDescriptor)
	if ok {
		return fields
	}
	for i := range message.Fields().Len() {
		if field := message.Fields().Get(i); containsValue(field.Message(), map[protoreflect.FullName]bool{}) {
			fields = append(fields, field)
		}
	}
	fieldCache.Store(message, fields)
	return fields
}

func containsValue(message protoreflect.MessageDescriptor, seen map[protoreflect.FullName]bool) bool {
	if message == nil || seen[message.FullName()] {
		return false
	}
	seen[message.FullName()] = true
	found := message.FullName() == (*v1.MetadataValue)(nil).ProtoReflect().Descriptor().FullName()
	for i := 0; i < message.Fields().Len() && !found; i++ {
		found = containsValue(message.Fields().Get(i).Message(), seen)
	}
	return found
}
