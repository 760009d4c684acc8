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

// oneRequired tells whether one of some fields must be set.
func oneRequired(o protoreflect.OneofDescriptor) bool {
	r, _ := proto.GetExtension(o.Options(), validate.E_Oneof).(*validate.OneofRules)
	return r.GetRequired()
}

// rules puts what a field must keep into its schema.
func (a *api) rules(s *schema, f protoreflect.FieldDescriptor) (required bool) {
	r, _ := proto.GetExtension(f.Options(), validate.E_Field).(*validate.FieldRules)
	if r == nil {
		return false
	}
	s.apply(r)
	// A text that is not set is empty, and is refused where an empty one is.
	return r.GetRequired() || !f.HasPresence() && f.ContainingOneof() == nil && s.refusesNothing()
}

// apply adds rules. Those that JSON Schema knows get its names, all others are told in words.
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
	slices.Sort(s.words) // Range has no order
}

func (s *schema) rule(kind, name string, v protoreflect.Value) {
	switch kind + "." + name {
	case "string.min_len":
		s.MinLength = v.Uint()
	case "string.max_len":
		s.MaxLength = v.Uint()
	case "string.max_bytes":
		s.say("At most %s in UTF-8.", size(v.Uint()))
	case "bytes.max_len":
		s.say("At most %s.", size(v.Uint()))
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
	case "enum.defined_only", "double.finite": // JSON has no others
	case "enum.not_in":
		if v.List().Len() == 1 && v.List().Get(0).Int() == 0 {
			return // nobody would send what means nothing
		}
		s.say("Not %s.", plain(v))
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

// compare adds the bounds of numbers and durations, and whatever else there may be.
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
			s.say(text, "`"+fmt.Sprint(d.GetSeconds())+"s`")
			return
		}
		bound = nil
	default: // such as 64-bit numbers, which are texts
		bound = nil
	}
	switch {
	case bound != nil:
		*bound = &number
	case name == "gte" && fmt.Sprint(v.Interface()) == "0":
		s.say("At least 0.")
	case text != "":
		s.say(text, plain(v))
	default:
		s.say("Constraint %s: %s.", name, plain(v))
	}
}

// plain is a value of a rule as text, the same each time.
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

func (s *schema) say(format string, args ...any) {
	s.words = append(s.words, fmt.Sprintf(format, args...))
}

// size is a number of bytes for people.
func size(n uint64) string {
	switch {
	case n >= 1<<20 && n%(1<<20) == 0:
		return fmt.Sprintf("%d MiB", n>>20)
	case n >= 1<<10 && n%(1<<10) == 0:
		return fmt.Sprintf("%d KiB", n>>10)
	}
	return fmt.Sprintf("%d bytes", n)
}

// portable writes an expression of RE2 so that those of JavaScript and Python mean the same.
func portable(pattern string) string {
	return strings.ReplaceAll(pattern, `\P{Cc}`, `[^\x00-\x1f\x7f-\x9f]`)
}

// refusesNothing tells whether the value that a field has without being set breaks its rules.
func (s *schema) refusesNothing() bool {
	if s.Pattern != "" && !regexp.MustCompile(s.Pattern).MatchString("") {
		return true
	}
	if len(s.Enum) > 0 && !slices.Contains(s.Enum, "") {
		return true
	}
	return s.MinLength > 0 || s.MinItems > 0 || s.MinProperties > 0 || s.Minimum != nil && *s.Minimum > 0
}
