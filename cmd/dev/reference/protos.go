package main

import (
	"context"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// compile compiles all protos below a folder, which has all that they import but for what each
// compiler brings.
func compile(ctx context.Context, folder string) (linker.Files, error) {
	var names []string
	err := fs.WalkDir(os.DirFS(folder), ".", func(name string, _ fs.DirEntry, err error) error {
		if path.Ext(name) == ".proto" {
			names = append(names, name)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	c := protocompile.Compiler{
		SourceInfoMode: protocompile.SourceInfoStandard,
		Resolver:       protocompile.WithStandardImports(&protocompile.SourceResolver{ImportPaths: []string{folder}}),
	}
	return c.Compile(ctx, names...)
}

// comments are those of the protos, in Markdown, by full names.
type comments map[protoreflect.FullName]string

var (
	snake = regexp.MustCompile(`\b[a-z][a-z0-9]*(_[a-z0-9]+)+\b`)
	tag   = regexp.MustCompile(`</?[a-z]+>`)
)

func readComments(files linker.Files) comments {
	found, camel := comments{}, map[string]string{}
	for _, f := range files {
		each(f, func(d protoreflect.Descriptor) {
			if field, ok := d.(protoreflect.FieldDescriptor); ok {
				camel[string(field.Name())] = field.JSONName()
			}
			found[d.FullName()] = f.SourceLocations().ByDescriptor(d).LeadingComments
		})
	}
	for name, text := range found {
		var lines []string
		for line := range strings.Lines(text) {
			if !strings.HasPrefix(line, " buf:lint:") {
				lines = append(lines, strings.TrimPrefix(line, " "))
			}
		}
		text = strings.TrimSpace(strings.Join(lines, ""))
		// Who reads this sends JSON, whose names are others.
		text = snake.ReplaceAllStringFunc(text, func(s string) string {
			if c := camel[s]; c != "" {
				return c
			}
			return s
		})
		found[name] = tag.ReplaceAllString(text, "`$0`")
	}
	return found
}

// each calls do with everything in a file that has a name.
func each(f protoreflect.FileDescriptor, do func(protoreflect.Descriptor)) {
	for i := range f.Services().Len() {
		s := f.Services().Get(i)
		do(s)
		for j := range s.Methods().Len() {
			do(s.Methods().Get(j))
		}
	}
	eachType(f, do)
}

func eachType(in interface {
	Messages() protoreflect.MessageDescriptors
	Enums() protoreflect.EnumDescriptors
}, do func(protoreflect.Descriptor)) {
	for i := range in.Enums().Len() {
		e := in.Enums().Get(i)
		do(e)
		for j := range e.Values().Len() {
			do(e.Values().Get(j))
		}
	}
	for i := range in.Messages().Len() {
		m := in.Messages().Get(i)
		do(m)
		for j := range m.Fields().Len() {
			do(m.Fields().Get(j))
		}
		eachType(m, do)
	}
}

// api is what is known of the API.
type api struct {
	comments comments
	services []service
	reasons  []reason
	schemas  map[protoreflect.FullName]*schema
}

// service is one of the API.
type service struct {
	Name     string
	Comment  string
	Operator bool // it is for operators
	Methods  []method
}

// method is one of a service.
type method struct {
	Name          string
	Path          string
	Comment       string // without what follows
	Errors        string
	Role          string
	Safe          bool // it changes nothing
	Input, Output protoreflect.MessageDescriptor
	Sends         bool // a stream of messages
	Answers       bool // with a stream of messages
	Example       example
}

func readAPI(ctx context.Context, repository string) (*api, error) {
	files, err := compile(ctx, path.Join(repository, "proto"))
	if err != nil {
		return nil, err
	}
	page, err := os.ReadFile(path.Join(repository, "docs/reference/api.md"))
	if err != nil {
		return nil, err
	}
	examples, err := readExamples(string(page))
	if err != nil {
		return nil, err
	}
	a := &api{
		comments: readComments(files),
		reasons:  readReasons(string(page)),
		schemas:  map[protoreflect.FullName]*schema{},
	}
	for _, f := range files {
		// Options are read from the generated code, which has types for them.
		known, err := protoregistry.GlobalFiles.FindFileByPath(f.Path())
		if err != nil || f.Package() != "granary.v1" {
			continue
		}
		for i := range known.Services().Len() {
			s, err := a.service(known.Services().Get(i), examples)
			if err != nil {
				return nil, err
			}
			a.services = append(a.services, s)
		}
	}
	slices.SortStableFunc(a.services, func(x, y service) int { return x.place() - y.place() })
	return a, nil
}

// place is where the page of examples has a service. One without an example is last.
func (s service) place() int {
	first := math.MaxInt32
	for _, m := range s.Methods {
		if p := m.Example.place; p > 0 {
			first = min(first, p)
		}
	}
	return first
}

func (a *api) service(d protoreflect.ServiceDescriptor, examples map[string]example) (service, error) {
	s := service{Name: string(d.Name()), Comment: a.comments[d.FullName()]}
	for i := range d.Methods().Len() {
		m := d.Methods().Get(i)
		p, _ := proto.GetExtension(m.Options(), v1.E_Permission).(*v1.Permission)
		o, _ := m.Options().(*descriptorpb.MethodOptions)
		s.Operator = p.GetRole() == v1.PermissionRole_PERMISSION_ROLE_OPERATOR
		name := string(m.Name())
		text, errors := splitErrors(a.comments[m.FullName()])
		out := method{
			Name:    name,
			Path:    fmt.Sprintf("/%s/%s", d.FullName(), name),
			Comment: text,
			Errors:  errors,
			Role:    strings.ToLower(strings.TrimPrefix(p.GetRole().String(), "PERMISSION_ROLE_")),
			Safe:    o.GetIdempotencyLevel() == descriptorpb.MethodOptions_NO_SIDE_EFFECTS,
			Input:   m.Input(),
			Output:  m.Output(),
			Sends:   m.IsStreamingClient(),
			Answers: m.IsStreamingServer(),
			Example: examples[s.Name+"/"+name],
		}
		if err := out.Example.check(m.Input()); err != nil {
			return service{}, fmt.Errorf("the example of %s/%s: %w", s.Name, name, err)
		}
		a.refer(out.Input)
		a.refer(out.Output)
		s.Methods = append(s.Methods, out)
	}
	return s, nil
}

// splitErrors takes the sentence of a method's comment that lists its errors out of it.
func splitErrors(comment string) (rest, errors string) {
	before, after, ok := strings.Cut(comment, "Errors: ")
	if !ok {
		return comment, ""
	}
	errors, more, _ := strings.Cut(after, "\n\n")
	return strings.TrimSpace(strings.TrimSpace(before) + "\n\n" + more), errors
}
