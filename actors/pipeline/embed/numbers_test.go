package embed

import (
	"encoding/json"
	"reflect"
	"testing"
)

func FuzzAnswersAreReadAsTheLibraryReadsThem(f *testing.F) {
	for _, list := range []string{`[1,-2.5,3e-7]`, "[ 0.25 ,\n\t-1E+2 ]", `[7]`, `[]`, `[ ]`, `null`, `[null,1]`, `[1,null]`, `[1,"2"]`, `["a"]`, `[[1],[2]]`,
		`[1e99]`, `[1,]`, `[NaN]`, `[-Inf]`, `[0x1p0]`, `[+1]`, `[1`, `"AAAA"`, `3`} {
		f.Add(`{"usage":[5,6],"text":"a \"[1]\" \\","data":[{"index":1,"embedding":[9,8]},{"embedding":` + list + `}]}`)
		f.Add(`{"embeddings":{"float":[[4,5],` + list + `]}}`)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var want embeddingResponse
		wrong := json.Unmarshal([]byte(text), &want)
		got, err := readAnswer([]byte(text))
		if wrong == nil && (err != nil || !reflect.DeepEqual(got, want)) {
			t.Errorf("%+v, %v; want %+v", got, err, want)
		}
		// Numbers such as 01 and 1.e3 pass, with the values that they seem to have.
		if wrong != nil && err == nil && json.Valid([]byte(text)) {
			t.Errorf("%+v; want %v", got, wrong)
		}
	})
}

func TestNumbersThatAreNoJSONAreRefused(t *testing.T) {
	for _, list := range []string{`[1,]`, `[NaN]`, `[-Inf]`, `[0x1p0]`, `[-0X1p0]`, `[+1]`, `[.5]`, `[1 2]`, `[1`} {
		if got, err := readAnswer([]byte(`{"data":[{"embedding":` + list + `}]}`)); err == nil {
			t.Errorf("%s is read as %v", list, got)
		}
	}
}
