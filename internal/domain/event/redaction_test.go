package event

import (
	"bytes"
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// fillTexts puts a marker into every string of a value, except those of access rules, which are kept as a whole.
func fillTexts(v reflect.Value) {
	if !v.CanSet() || v.Type() == reflect.TypeFor[*kb.AccessRule]() {
		return
	}

	switch v.Kind() {
	case reflect.String:
		v.SetString("marker")
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillTexts(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillTexts(v.Index(0))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("marker"), reflect.Zero(v.Type().Elem()))
	case reflect.Struct:
		for i := range v.NumField() {
			fillTexts(v.Field(i))
		}
	}
}

// A new event or field about a document fails here, until it is redacted or known to describe nothing.
func TestRedactedEventsKeepOnlyKnownTexts_M4(t *testing.T) {
	kept := strings.Fields(`id attempt from blob file receipt site batch by parent
		model vectors media_type purpose hidden searched reason stage`)
	markedField := regexp.MustCompile(`"(\w+)":[\[{]?"marker"`)

	for typ, structType := range types {
		if !strings.HasPrefix(typ, "document.") && !strings.HasPrefix(typ, "tenant.file_") {
			continue
		}
		value := reflect.New(structType)
		fillTexts(value.Elem())
		if derived, ok := value.Interface().(*kb.DocumentDerived); ok {
			derived.Source = kb.Source{Blob: "marker"} // it never has more
		}
		original, err := json.Marshal(value.Interface())
		if err != nil || !bytes.HasPrefix(original, []byte(`{"id":"marker"`)) {
			t.Fatalf("%s must start with its ID, see Subject: %s, %v", typ, original, err)
		}

		data := original
		if storeapi.IsRedactable(typ) {
			remainder, err := Redact(typ, original)
			if err != nil {
				t.Fatal(err)
			}
			data = storeapi.Redacted(storeapi.Event{Type: typ, Data: original}, remainder)
		}

		if _, err := Decode(typ, data); err != nil || Subject(data) != "marker" {
			t.Errorf("%s becomes %s: %v", typ, data, err)
		}
		if !bytes.Equal(storeapi.DataHash(typ, data), storeapi.DataHash(typ, original)) {
			t.Errorf("%s gets another hash", typ)
		}
		for _, field := range markedField.FindAllStringSubmatch(string(data), -1) {
			if !slices.Contains(kept, field[1]) {
				t.Errorf("%s keeps %s", typ, field[1])
			}
		}
	}
}
