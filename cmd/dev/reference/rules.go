package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"buf.build/gen/go/bufbuild/protovalidate/protocolbuffers/go/buf/validate"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
)

// oneRequired reports whether a oneof must be set.
func oneRequired(o protoreflect.OneofDescriptor) bool {
	r, _ := proto.GetExtension(o.Options(), validate.E_Oneof).(*validate.OneofRules)
	return r.GetRequired()
}

// rules adds a field's validation rules to its schema, and reports whether the field is required.
func (a *api) rules(s *schema, f protoreflect.FieldDescriptor) (required bool) {
	r, _ := proto.GetExtension(f.Options(), validate.E_Field).(*validate.FieldRules)
	if r == nil {
		return false
	}
	s.apply(r)
	// An unset field without presence has its zero value, so it is required if that value is invalid.
	return r.GetRequired() || !f.HasPresence() && f.ContainingOneof() == nil && s.rejectsZeroValue()
}

// apply adds validation rules to s, as JSON Schema keywords where those exist, and otherwise as sentences.
func (s *schema) apply(r *validate.FieldRules) {
	m := r.ProtoReflect()
	kind := m.WhichOneof(m.Descriptor().Oneofs().ByName("type"))
	if kind == nil {
		return
	}
	m.Get(kind).Message().Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		s.rule(string(kind.Name()), string(f.Name()), v)
		return true
	})
	slices.Sort(s.constraints) // the order of Range is undefined
}

func (s *schema) rule(kind, name string, v protoreflect.Value) {
	switch kind + "." + name {
	case "string.min_len":
		s.MinLength = v.Uint()
	case "string.max_len":
		s.MaxLength = v.Uint()
	case "string.max_bytes":
		s.addConstraint("At most %s in UTF-8.", size(v.Uint()))
	case "bytes.max_len":
		s.addConstraint("At most %s.", size(v.Uint()))
	case "string.pattern":
		s.Pattern = portable(v.String())
	case "string.in":
		for i := range v.List().Len() {
			s.Enum = append(s.Enum, v.List().Get(i).String())
		}
	case "repeated.min_items":
		s.MinItems = v.Uint()
	case "repeated.max_items":
		s.MaxItems = v.Uint()
	case "map.min_pairs":
		s.MinProperties = v.Uint()
	case "map.max_pairs":
		s.MaxProperties = v.Uint()
	case "repeated.items", "map.values", "map.keys":
		s.inner(name, v.Message().Interface().(*validate.FieldRules))
	case "enum.defined_only", "double.finite": // JSON cannot express other values
	case "enum.not_in":
		if v.List().Len() == 1 && v.List().Get(0).Int() == 0 {
			return // excluding only UNSPECIFIED is not worth mentioning
		}
		s.addConstraint("Not %s.", plain(v))
	default:
		s.compare(name, v)
	}
}

func (s *schema) inner(name string, r *validate.FieldRules) {
	switch name {
	case "items":
		s.Items.apply(r)
	case "values":
		s.Additional.apply(r)
	case "keys":
		s.PropertyNames = &schema{}
		s.PropertyNames.apply(r)
	}
}

// compare adds the bounds of numbers and durations, and describes any other rule generically.
func (s *schema) compare(name string, v protoreflect.Value) {
	text := map[string]string{"gte": "At least %v.", "lte": "At most %v.", "gt": "More than %v.", "lt": "Less than %v."}[name]
	bound := map[string]**float64{"gte": &s.Minimum, "lte": &s.Maximum, "gt": &s.ExclusiveMinimum, "lt": &s.ExclusiveMaximum}[name]
	var number float64
	switch value := v.Interface().(type) {
	case int32:
		number = float64(value)
	case float64:
		number = value
	case protoreflect.Message:
		if d, ok := value.Interface().(*durationpb.Duration); ok && text != "" {
			s.addConstraint(text, "`"+fmt.Sprint(d.GetSeconds())+"s`")
			return
		}
		bound = nil
	default: // such as 64-bit integers, which are strings in JSON
		bound = nil
	}
	switch {
	case bound != nil:
		*bound = &number
	case name == "gte" && fmt.Sprint(v.Interface()) == "0":
		s.addConstraint("At least 0.")
	case text != "":
		s.addConstraint(text, plain(v))
	default:
		s.addConstraint("Constraint %s: %s.", name, plain(v))
	}
}

// plain formats the value of a rule deterministically.
func plain(v protoreflect.Value) string {
	switch value := v.Interface().(type) {
	case protoreflect.List:
		all := make([]string, value.Len())
		for i := range all {
			all[i] = plain(value.Get(i))
		}
		return strings.Join(all, ", ")
	case protoreflect.Message:
		return "a " + string(value.Descriptor().Name())
	}
	return fmt.Sprint(v.Interface())
}

func (s *schema) addConstraint(format string, args ...any) {
	s.constraints = append(s.constraints, fmt.Sprintf(format, args...))
}

// size formats a number of bytes, in KiB or MiB if it is a whole multiple.
func size(n uint64) string {
	switch {
	case n >= 1<<20 && n%(1<<20) == 0:
		return fmt.Sprintf("%d MiB", n>>20)
	case n >= 1<<10 && n%(1<<10) == 0:
		return fmt.Sprintf("%d KiB", n>>10)
	}
	return fmt.Sprintf("%d bytes", n)
}

// portable rewrites an RE2 pattern so that it means the same in JavaScript and Python.
func portable(pattern string) string {
	return strings.ReplaceAll(pattern, `\P{Cc}`, `[^\x00-\x1f\x7f-\x9f]`)
}

// rejectsZeroValue reports whether a field's zero value violates its rules.
func (s *schema) rejectsZeroValue() bool {
	if s.Pattern != "" && !regexp.MustCompile(s.Pattern).MatchString("") {
		return true
	}
	if len(s.Enum) > 0 && !slices.Contains(s.Enum, "") {
		return true
	}
	return s.MinLength > 0 || s.MinItems > 0 || s.MinProperties > 0 || s.Minimum != nil && *s.Minimum > 0
}
