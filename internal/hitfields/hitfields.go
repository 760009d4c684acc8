// Package hitfields implements SearchRequest.fields, which names the fields that a caller wants of each hit.
//
// A selection only takes away. It applies after hidden fields are removed, so a hidden key is like one that no
// document has. It never modifies a message, because caches share them.
package hitfields

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/record"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Selection is a set of the fields of a hit. A nil Selection has all of them.
type Selection struct {
	fields []protoreflect.FieldDescriptor

	// The keys that are wanted of the fields that have some.
	record, metadata, typedMetadata keys
}

// keys selects members of an object, with whatever is nested in them. The empty key stands for all members.
type keys []string

func (k keys) hasAll() bool { return slices.Contains(k, "") }

func (k keys) has(path string) bool {
	return slices.ContainsFunc(k, func(key string) bool { return record.IsWithin(path, key) })
}

// Parse reads the names of a request, in snake case or camel case. It returns nil if there are none. The error is
// a *[apierror.Error].
func Parse(names []string) (*Selection, error) {
	if len(names) == 0 {
		return nil, nil
	}

	s := new(Selection)
	for _, name := range names {
		if err := s.add(name); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// Split returns the field of a hit that a name refers to, or nil, and the key within it.
func Split(name string) (field protoreflect.FieldDescriptor, key string) {
	name, key, _ = strings.Cut(strings.TrimSpace(name), ".")
	if key == "*" {
		key = ""
	}
	if strings.HasPrefix(key, `"`) { // as in filters
		if unquoted, err := strconv.Unquote(key); err == nil {
			key = unquoted
		}
	}

	all := (*v1.Hit)(nil).ProtoReflect().Descriptor().Fields()
	return cmp.Or(all.ByTextName(name), all.ByJSONName(name), all.ByTextName(strings.ToLower(name))), key
}

func (s *Selection) add(name string) error {
	field, key := Split(name)
	if field == nil {
		return apierror.InvalidField("fields", fmt.Sprintf(
			"has %q, which is not a field of a hit; for a field of your own, write %q or %q",
			name, "metadata."+name, "record."+name))
	}

	switch field.Name() {
	case "record", "record_json": // two forms of one value
		s.record = append(s.record, key)
	case "metadata":
		s.metadata = append(s.metadata, key)
	case "typed_metadata":
		s.typedMetadata = append(s.typedMetadata, key)
	default:
		if key != "" {
			return apierror.InvalidField("fields",
				fmt.Sprintf("has %q, but only record, metadata and typed_metadata have keys", name))
		}
		s.fields = append(s.fields, field)
	}
	return nil
}

// HasAny reports whether any of some fields is wanted, as a whole or in part. The names are in snake case.
func (s *Selection) HasAny(names ...protoreflect.Name) bool {
	return s == nil || slices.ContainsFunc(names, func(name protoreflect.Name) bool {
		switch name {
		case "record":
			return s.record != nil
		case "metadata":
			return s.metadata != nil
		case "typed_metadata":
			return s.typedMetadata != nil
		}
		return slices.ContainsFunc(s.fields, func(f protoreflect.FieldDescriptor) bool { return f.Name() == name })
	})
}

// Apply returns a hit with only the selected fields, its document and its score.
func (s *Selection) Apply(hit *v1.Hit) *v1.Hit {
	if s == nil {
		return hit
	}

	out := &v1.Hit{
		Document:      hit.GetDocument(),
		Score:         hit.GetScore(),
		Metadata:      selectEntries(hit.GetMetadata(), s.metadata),
		TypedMetadata: selectEntries(hit.GetTypedMetadata(), s.typedMetadata),
	}
	out.Record, out.RecordJson = selectRecord(hit, s.record)

	from, to := hit.ProtoReflect(), out.ProtoReflect()
	for _, field := range s.fields {
		if from.Has(field) {
			to.Set(field, from.Get(field))
		}
	}
	return out
}

func selectEntries[V any](all map[string]V, wanted keys) map[string]V {
	if wanted == nil {
		return nil
	}
	if wanted.hasAll() {
		return all
	}

	out := make(map[string]V)
	for key, value := range all {
		if wanted.has(key) {
			out[key] = value
		}
	}
	return out
}
