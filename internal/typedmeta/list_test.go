package typedmeta_test

import (
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestListsAreStoredExactlyOrRejected_L5(t *testing.T) {
	for items, want := range map[string]string{
		`{"text":"a<b"},{"number":1234567890123456789},{"boolean":true}`: `["a<b",1234567890123456789,true]`,
		``: `[]`,
		strings.Repeat(`{"number":1},`, 100) + `{"number":1}`: "101 items; the limit is 100",
		`{"text":"` + strings.Repeat("é", 1021) + `"}`:        "1025 characters as JSON; the limit is 1024",
		`{"list":{}}`:                     "only strings, numbers and booleans",
		`{"time":"2027-01-01T00:00:00Z"}`: "only strings, numbers and booleans",
	} {
		spec := &v1.DocumentSpec{}
		if err := typedmeta.Unmarshal(
			[]byte(`{"typedMetadata":{"k":{"list":{"values":[`+items+`]}}}}`),
			spec,
		); err != nil {
			t.Fatal(err)
		}
		needsUpgrade, err := typedmeta.Normalize(spec)
		got := typedmeta.ListText(spec.GetTypedMetadata()["k"])
		if err != nil && !strings.Contains(err.Error(), want) || err == nil && (got != want || !needsUpgrade) {
			t.Errorf("%.60s: %.60s, %v, %v; want %s", items, got, needsUpgrade, err, want)
		}
	}
}

// The allocation-free reader of stored lists must agree with encoding/json.
func FuzzListItems(f *testing.F) {
	f.Add(`["", "a,\"b\\", -1e-7, false, "\u2028]", 18446744073709551615]`)
	f.Add(`["unclosed\`)
	f.Fuzz(func(t *testing.T, text string) {
		for range kb.ListItems(text) { // any text must be safe to read
			continue
		}
		list, err := typedmeta.ParseList(text)
		if err != nil {
			return
		}
		var got, want []string
		for item := range kb.ListItems(typedmeta.ListText(list)) {
			got = append(got, item)
		}
		for _, v := range list.GetList().GetValues() {
			want = append(want, fmt.Sprint(typedmeta.ToJSON(v)))
		}
		if fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
			t.Errorf("read %q, want %q", got, want)
		}
	})
}
