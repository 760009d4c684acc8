package gateway

import (
	"errors"
	"strings"
	"testing"

	"buf.build/gen/go/bufbuild/protovalidate/protocolbuffers/go/buf/validate"
	"buf.build/go/protovalidate"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// visitPatterns calls visit with the patterns of all fields of messages, nested ones included.
func visitPatterns(messages protoreflect.MessageDescriptors, visit func(protoreflect.FullName, string)) {
	for i := range messages.Len() {
		m := messages.Get(i)
		visitPatterns(m.Messages(), visit)
		for k := range m.Fields().Len() {
			f := m.Fields().Get(k)
			r, _ := proto.GetExtension(f.Options(), validate.E_Field).(*validate.FieldRules)
			for _, r := range []*validate.FieldRules{r, r.GetRepeated().GetItems(), r.GetMap().GetKeys(), r.GetMap().GetValues()} {
				if p := r.GetString().GetPattern() + r.GetBytes().GetPattern(); p != "" {
					visit(f.FullName(), p)
				}
			}
		}
	}
}

func TestEveryPatternOfTheAPIIsDescribedInWords(t *testing.T) {
	found := 0
	protoregistry.GlobalFiles.RangeFilesByPackage("granary.v1", func(file protoreflect.FileDescriptor) bool {
		visitPatterns(file.Messages(), func(field protoreflect.FullName, pattern string) {
			found++
			if rule := describePattern(pattern); rule == "" || strings.ContainsAny(rule, `^$[]\|`) {
				t.Errorf("%s: add %s to patternRules; it is described as %q", field, pattern, rule)
			}
		})
		return true
	})
	if found == 0 {
		t.Error("found no patterns")
	}
}

func TestTheRulesOfEveryMessageCompile(t *testing.T) {
	validator, err := rules()
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	protoregistry.GlobalTypes.RangeMessages(func(m protoreflect.MessageType) bool {
		if name := m.Descriptor().FullName(); strings.HasPrefix(string(name), "granary.v1.") {
			found++
			if failed, ok := errors.AsType[*protovalidate.CompilationError](
				validator.Validate(m.New().Interface()),
			); ok {
				t.Errorf("%s: %v", name, failed)
			}
		}
		return true
	})
	if found == 0 {
		t.Error("found no messages")
	}
}

func TestAnInvalidFieldIsReportedOnceAndInWords(t *testing.T) {
	validator, err := rules()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		request     proto.Message
		field, want string
	}{
		{&v1.GetKnowledgeBaseRequest{Name: "My KB"}, "name", "must be an id or knowledgeBases/{id}; the id must " + tenantRule},
		{&v1.GetKnowledgeBaseRequest{}, "name", "must not be empty"},
		{&v1.SearchRequest{KnowledgeBase: "handbook", Query: "q", Language: "EN"}, "language", "must be a language code of 2 or 3 lower-case letters, such as en"},
		{&v1.DocumentSpec{KnowledgeBase: "handbook", Metadata: map[string]string{"a\n": "b"}}, `metadata["a\n"]`, "the key must not contain control characters"},
	} {
		failed, ok := errors.AsType[*protovalidate.ValidationError](validator.Validate(c.request))
		if !ok {
			t.Fatalf("%v is accepted", c.request)
		}
		e := violations(failed)
		if len(e.Fields) != 1 || e.Fields[0].Field != c.field || e.Fields[0].Description != c.want ||
			e.Message != "The request is not valid: "+c.field+": "+c.want+"." {
			t.Errorf("%v: %q, %q", c.request, e.Message, e.Fields)
		}
	}
}
