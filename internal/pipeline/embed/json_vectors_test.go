package embed

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func FuzzNumbersAreReadAsTheLibraryReadsThem(f *testing.F) {
	for _, seed := range []string{"[1,-0.25,3e-7]", " [\n 0.1 ,\t2 ] ", "[]", "null", "[null]", "[1,null]", `[1,"2,3"]`, "[[1],2]", "[1e39]", "[NaN]",
		`"AAAA"`, "7", "[1,", "[-]", "[18446744073709551616.5]", "[0.000000000000000000000000123, 1E+2]", `[2],"Note":"\"[3]\\"`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, list string) {
		data := []byte(`{"Note":"[5] \\\" [6","Other":[7,8],"Vector":` + list + `}`)
		var got struct {
			Note   string
			Vector vectorRef
		}
		var want struct {
			Note   string
			Vector []*float32
		}
		vectors, err := unmarshalVectors(data, &got)
		vector, wantErr := vectors.resolve([]vectorRef{got.Vector})[0], json.Unmarshal(data, &want)
		switch {
		case !json.Valid(data): // numbers such as 01 are tolerated
		case wantErr != nil || slices.Contains(want.Vector, nil):
			if err == nil && vector != nil {
				t.Errorf("%s gives %v", list, vector)
			}
		case err != nil || got.Note != want.Note || !slices.EqualFunc(vector, want.Vector, func(a float32, b *float32) bool { return math.Nextafter32(a, *b) == *b }):
			t.Errorf("%s gives %v, %q, %v", list, vector, got.Note, err)
		}
	})
}

func TestPrintedFloatsAreReadExactly(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for _, format := range []struct {
		verb byte
		bits int
	}{{'g', 32}, {'g', 64}, {'f', 32}, {'f', 64}} {
		want, printed := make([]float32, 4096), make([]string, 4096)
		for i := range want {
			want[i] = float32(r.NormFloat64() * math.Pow10(2-r.IntN(10)))
			printed[i] = strconv.FormatFloat(float64(want[i]), format.verb, -1, format.bits)
		}
		var refs []vectorRef
		vectors, err := unmarshalVectors([]byte("[["+strings.Join(printed, ", ")+"]]"), &refs)
		if got := vectors.resolve(refs); err != nil || len(got) != 1 || !slices.Equal(got[0], want) {
			t.Errorf("%%%c of %d bits is misread: %v", format.verb, format.bits, err)
		}
	}
}
