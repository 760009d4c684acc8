package kb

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
)

// describeEvents lists every kind of event with its fields, in the form of the files in formats/.
func describeEvents(t *testing.T) string {
	t.Helper()
	files, err := filepath.Glob("*.go")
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
			e := newEvent(m[1])
			if e == nil {
				t.Fatalf("%s cannot be decoded", m[1])
			}
			fields := jsonPaths("", reflect.TypeOf(e))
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
	const sum = "606eda8aee1717a64dd1eaf6e23a49a084e2da9bcb441d6f456e3419b27a3762"
	if got := fmt.Sprintf("%x", sha256.Sum256([]byte(formatFirst+formatSecond))); got != sum {
		t.Errorf("the list of a released format was edited: its SHA-256 is %s", got)
	}
	today := fieldsOf(describeEvents(t))
	for _, released := range []fieldSet{fieldsFirst, fieldsSecond} {
		for field := range released {
			if !today[field] {
				t.Errorf("%q was released, and is gone", field)
			}
		}
	}
}

// futureEvent is a released kind of event with a field that format 2 lacks.
type futureEvent struct {
	DocumentUpdated
	Groups []string `json:"groups,omitempty"`
}

// H3: once there is a later format, format 2 takes its own events and refuses new fields.
func TestTheSecondFormatRefusesNewFields_H3(t *testing.T) {
	e := &futureEvent{DocumentUpdated: DocumentUpdated{ID: "d"}}
	typed := &DocumentAdded{ID: "d", Version: 1, Metadata: map[string]string{"n": "1"}, Types: ValueTypes{"n": ValueNumber}}
	if err := fieldsSecond.check([]Event{e, typed, &GenerationBegun{}}); err != nil {
		t.Errorf("events of format 2: %v", err)
	}
	e.Groups = []string{"staff"}
	if err := fieldsSecond.check([]Event{e}); !Is(err, ReasonUpgradeUnfinished) {
		t.Errorf("a new field: %v", err)
	}
}
