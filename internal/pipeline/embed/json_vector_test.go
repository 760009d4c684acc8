package embed

import (
	"encoding/json"
	"reflect"
	"testing"
)

func FuzzNumbersAreReadAsTheLibraryReadsThem(f *testing.F) {
	for _, seed := range []string{"[1,-0.25,3e-7]", " [\n 0.1 ,\t2 ] ", "[]", "null", "[1,null]", `[1,"2,3"]`, "[[1],2]", "[1e39]", "[NaN]", `"AAAA"`, "7", "[1,"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var got jsonVector
		var want []float32
		err, wantErr := json.Unmarshal(data, &got), json.Unmarshal(data, &want)
		if (err == nil) != (wantErr == nil) || !reflect.DeepEqual([]float32(got), want) {
			t.Errorf("%v, %v; want %v, %v", got, err, want, wantErr)
		}
	})
}
