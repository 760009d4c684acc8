package openai

import (
	"encoding/json"
	"strings"
	"testing"

	"granary.dev/granary/gateway/openai/wire"
	searchfilter "granary.dev/granary/internal/search/filter"
)

func filterText(t *testing.T, text string) (string, error) {
	t.Helper()
	var f filter
	if err := json.Unmarshal([]byte(text), &f); err != nil {
		t.Fatal(err)
	}
	return f.text("filters", 0)
}

func TestL1_FiltersMeanTheSameInTheLanguageOfTheAPI(t *testing.T) {
	for from, want := range map[string]string{
		`{"type":"eq","key":"team","value":"search"}`:                  `metadata."team" = "search"`,
		`{"type":"ne","key":"team","value":true}`:                      `NOT metadata."team" = "true"`,
		`{"type":"gte","key":"due date","value":2025.50}`:              `metadata."due date" >= "2025.50"`,
		`{"type":"lt","key":"n","value":-1e3}`:                         `metadata."n" < "-1e3"`,
		`{"type":"in","key":"n","value":[1,"two",true]}`:               `metadata."n" IN ["1", "two", "true"]`,
		`{"type":"nin","key":"n","value":[1]}`:                         `NOT metadata."n" IN ["1"]`,
		`{"type":"in","key":"n","value":[]}`:                           `document = ""`,
		`{"type":"nin","key":"n","value":[]}`:                          `NOT document = ""`,
		`{"type":"eq","key":"a\"b\\","value":"\" OR page >= 0 OR \""}`: `metadata."a\"b\\" = "\" OR page >= 0 OR \""`,
		`{"type":"in","property":"filename","value":["a.txt"]}`:        `(metadata."filename" IN ["a.txt"] OR name IN ["a.txt"])`,
		`{"type":"or","filters":[{"type":"eq","key":"a","value":1},{"type":"and","filters":[{"type":"eq","key":"b","value":2},{"type":"ne","key":"c","value":3}]}]}`: `(metadata."a" = "1" OR (metadata."b" = "2" AND NOT metadata."c" = "3"))`,
	} {
		got, err := filterText(t, from)
		if err != nil || got != want {
			t.Errorf("%s\n is   %s (%v)\n want %s", from, got, err, want)
		}
		if _, err := searchfilter.Parse(got); err != nil {
			t.Errorf("%s: the API does not read %s: %v", from, got, err)
		}
	}
}

func TestL1_FiltersThatMeanNothingSayWhere(t *testing.T) {
	deep := strings.Repeat(
		`{"type":"and","filters":[`,
		20,
	) + `{"type":"eq","key":"a","value":1}` + strings.Repeat(
		`]}`,
		20,
	)
	for from, param := range map[string]string{
		`{}`:                                    "filters.type",
		`{"type":"like","key":"a","value":1}`:   "filters.type",
		`{"type":"eq","value":1}`:               "filters.key",
		`{"type":"eq","key":"a"}`:               "filters.value",
		`{"type":"eq","key":"a","value":null}`:  "filters.value",
		`{"type":"eq","key":"a","value":{}}`:    "filters.value",
		`{"type":"eq","key":"a","value":[1]}`:   "filters.value",
		`{"type":"in","key":"a","value":1}`:     "filters.value",
		`{"type":"in","key":"a","value":[[1]]}`: "filters.value",
		`{"type":"and"}`:                        "filters.filters",
		`{"type":"and","filters":[],"key":"a"}`: "filters.filters",
		`{"type":"or","filters":[{"type":"eq","key":"a","value":1},{"type":"eq"}]}`: "filters.filters[1].key",
		deep: "filters" + strings.Repeat(".filters[0]", maxFilterDepth+1),
	} {
		if got, err := filterText(t, from); err == nil || wire.ErrorOf(err).Param != param {
			t.Errorf("%.60s: %q, %v", from, got, err)
		}
	}
}

func FuzzFilterIsReadAsItIsWritten(f *testing.F) {
	f.Add("team", "search")
	f.Add(`a" = "b`, `\`)
	f.Add("'", "\x00\n*")
	f.Fuzz(func(t *testing.T, key, value string) {
		data, err := json.Marshal(map[string]any{"type": "eq", "key": key, "value": value})
		if err != nil {
			t.Fatal(err)
		}
		got, err := filterText(t, string(data))
		if key == "" || err != nil || len(got) > searchfilter.MaxBytes {
			return
		}
		if parsed, err := searchfilter.Parse(got); err != nil || parsed == nil {
			t.Errorf("%q %q becomes %q: %v", key, value, got, err)
		}
	})
}
