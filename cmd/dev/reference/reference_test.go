package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"buf.build/gen/go/bufbuild/protovalidate/protocolbuffers/go/buf/validate"
	"google.golang.org/protobuf/reflect/protoreflect"
)

const repository = "../../.."

// J2: the repository alone is enough to compile the protos: each import is in it, or is a well-known type.
func TestTheProtosCompileFromTheTreeAlone_J2(t *testing.T) {
	files, err := compile(t.Context(), filepath.Join(repository, "proto"))
	if err != nil {
		t.Fatal(err)
	}
	messages := 0
	for _, f := range files {
		if f.Package() == "granary.v1" {
			messages += f.Messages().Len()
		}
		for i := range f.Imports().Len() {
			name := f.Imports().Get(i).Path()
			if _, err := os.Stat(
				filepath.Join(repository, "proto", name),
			); err != nil &&
				!strings.HasPrefix(name, "google/protobuf/") {
				t.Errorf("%s imports %s, which is not there", f.Path(), name)
			}
		}
	}
	if messages < 200 {
		t.Errorf("only %d messages", messages)
	}
}

// J2: the OpenAPI description has every method with its role, example and response, and every validation rule.
func TestTheDescriptionIsComplete_J2(t *testing.T) {
	a, err := readAPI(t.Context(), repository)
	if err != nil {
		t.Fatal(err)
	}
	text, _, err := a.openAPI()
	if err != nil {
		t.Fatal(err)
	}
	var d struct {
		Paths map[string]struct {
			Post struct {
				Summary     string
				Role        string `json:"x-granary-role"`
				RequestBody struct {
					Content map[string]struct{ Example any }
				}
			}
		}
		Components struct {
			Schemas map[string]struct {
				Required   []string
				Properties map[string]map[string]any
			}
		}
	}
	if err := json.Unmarshal(text, &d); err != nil {
		t.Fatal(err)
	}
	methods := 0
	for _, s := range a.services {
		for _, m := range s.Methods {
			methods++
			post := d.Paths[m.Path].Post
			if post.Summary == "" || post.Role == "" || post.RequestBody.Content[kindOf(m.Sends)].Example == nil {
				t.Errorf("%s is described as %+v", m.Path, post)
			}
		}
	}
	if methods < 100 {
		t.Errorf("only %d methods", methods)
	}
	if required := d.Components.Schemas["Attachment"].Required; !slices.Contains(required, "name") {
		t.Errorf("an attachment requires %v", required)
	}
	search := d.Components.Schemas["SearchRequest"]
	if len(search.Required) > 0 || search.Properties["neighbours"]["maximum"] != 5.0 ||
		search.Properties["language"]["pattern"] != "^([a-z]{2,3})?$" || !strings.Contains(search.Properties["query"]["description"].(string), "8 KiB") {
		t.Errorf("a search is described as %v", search)
	}
	if i := bytes.Index(text, []byte(`"#/components/schemas/Error"`)); i < 0 {
		t.Error("errors have no form")
	}
	a.eachReference(func(name string) {
		if _, ok := d.Components.Schemas[name]; !ok {
			t.Errorf("there is no schema %s", name)
		}
	})
}

func (a *api) eachReference(do func(string)) {
	var visit func(*schema)
	visit = func(s *schema) {
		if s == nil {
			return
		}
		if name, ok := strings.CutPrefix(s.Ref, "#/components/schemas/"); ok {
			do(name)
		}
		for _, p := range s.Properties {
			visit(p.value)
		}
		visit(s.Items)
		visit(s.Additional)
	}
	for _, s := range a.schemas {
		visit(s)
	}
}

// J2: the pages have no broken links.
func TestThePagesHaveNoBrokenLinks_J2(t *testing.T) {
	a, err := readAPI(t.Context(), repository)
	if err != nil {
		t.Fatal(err)
	}
	pages, err := a.pages()
	if err != nil {
		t.Fatal(err)
	}
	for name, page := range pages {
		for _, part := range strings.Split(string(page), `href="`)[1:] {
			link, _, _ := strings.Cut(part, `"`)
			to, anchor, _ := strings.Cut(link, "#")
			if strings.HasPrefix(link, "data:") || strings.HasPrefix(filepath.Base(to), "openapi.") {
				continue
			}
			target := name
			if to != "" {
				target = filepath.Join(filepath.Dir(name), to)
			}
			if found, ok := pages[target]; !ok || anchor != "" && !bytes.Contains(found, []byte(`id="`+anchor+`"`)) {
				t.Errorf("%s: %s leads nowhere", name, link)
			}
		}
	}
}

func TestRulesWithoutAKeywordAreDescribed(t *testing.T) {
	s, list := schema{}, (&validate.Int32Rules{In: []int32{3, 5}}).ProtoReflect()
	s.rule("string", "email", protoreflect.ValueOfBool(true))
	s.rule("int32", "in", list.Get(list.Descriptor().Fields().ByName("in")))
	if want := []string{"Constraint email: true.", "Constraint in: 3, 5."}; !slices.Equal(s.constraints, want) {
		t.Errorf("told %q", s.constraints)
	}
}
