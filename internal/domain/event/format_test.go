package event

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// describeEvents lists every kind of event with its fields, in the form of the files in ../kb/formats.
func describeEvents(t *testing.T) string {
	t.Helper()
	files, err := filepath.Glob("../*/*.go")
	if err != nil {
		t.Fatal(err)
	}
	kindOf := regexp.MustCompile(`\) Type\(\) string\s*\{\s*return "([^"]+)"`)
	var lines []string
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range kindOf.FindAllStringSubmatch(string(source), -1) {
			typ := types[m[1]]
			if typ == nil {
				t.Fatalf("%s cannot be decoded", m[1])
			}
			fields := jsonPaths("", typ)
			slices.Sort(fields)
			lines = append(lines, strings.Join(append([]string{m[1] + ":"}, fields...), " ")+"\n")
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

// jsonPaths lists the leaves of a type's JSON form. A map is a leaf.
func jsonPaths(at string, typ reflect.Type) (paths []string) {
	for typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice {
		typ = typ.Elem()
	}
	if typ.Kind() != reflect.Struct || typ == reflect.TypeFor[time.Time]() {
		return []string{strings.TrimSuffix(at, ".")}
	}
	for f := range typ.Fields() {
		switch name, _, _ := strings.Cut(f.Tag.Get("json"), ","); {
		case name == "" && f.Anonymous:
			paths = append(paths, jsonPaths(at, f.Type)...)
		case name == "-" || !f.IsExported():
		case name == "":
			paths = append(paths, jsonPaths(at+f.Name+".", f.Type)...)
		default:
			paths = append(paths, jsonPaths(at+name+".", f.Type)...)
		}
	}
	return paths
}

// H3: what a release wrote can still be read, and nothing is added to a released format.
func TestReleasedFormatsAreFrozen_H3(t *testing.T) {
	var released string
	for format := 1; format <= kb.FormatEighth; format++ {
		list, err := os.ReadFile(fmt.Sprintf("../kb/formats/%d.txt", format))
		if err != nil {
			t.Fatal(err)
		}
		released += string(list)
		if format == kb.FormatNewest && string(list) != describeEvents(t) {
			t.Errorf("the events differ from released format %d: raise kb.FormatNewest", format)
		}
	}
	const sum = "6b0ef8f2788cebb6e7ff80b8caf61b48ebbbeb1a2a248aae5c7f7f0fad0e0925"
	if got := fmt.Sprintf("%x", sha256.Sum256([]byte(released))); got != sum {
		t.Errorf("the list of a released format was edited: its SHA-256 is %s", got)
	}
	for line := range strings.Lines(released) {
		kind, fields, _ := strings.Cut(line, ":")
		if types[kind] == nil {
			t.Fatalf("%s was released, and is gone", kind)
		}
		today := jsonPaths("", types[kind])
		for field := range strings.FieldsSeq(fields) {
			if !slices.Contains(today, field) {
				t.Errorf("%s of %s was released, and is gone", field, kind)
			}
		}
	}
}
