package embed

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
)

// inBase64 returns little-endian values as a JSON string.
func inBase64(values any) string {
	raw, _ := binary.Append(nil, binary.LittleEndian, values)
	return `"` + base64.StdEncoding.EncodeToString(raw) + `"`
}

func responseWith(embeddings ...string) string {
	items := make([]string, len(embeddings))
	for i, embedding := range embeddings {
		items[i] = fmt.Sprintf(`{"object": "embedding", "index": %d, "embedding" : %s}`, i, embedding)
	}
	return `{"object": "list", "data": [` + strings.Join(items, ",") + `]}`
}

// E2: whatever a service does with a request for Base64, its vectors are read, and later requests are sent once.
func TestVectorEncodingIsNegotiated_E2(t *testing.T) {
	want := []float32{-0.6, 0, 0.8}
	const numbers = "[-0.6, 0, 0.8]"
	escaper := strings.NewReplacer("/", `\/`, "+", `\u002B`)

	// Each service maps an encoding_format to its embedding, and rejects the others.
	for name, c := range map[string]struct {
		service map[string]string
		final   string
	}{
		"sends Base64":       {map[string]string{"base64": inBase64(want)}, "base64"},
		"escapes Base64":     {map[string]string{"base64": escaper.Replace(inBase64(want))}, "base64"},
		"ignores the format": {map[string]string{"base64": numbers}, "base64"},
		"requires float":     {map[string]string{"float": numbers}, "float"},
		"rejects any format": {map[string]string{"": numbers}, ""},
		"always has Base64":  {map[string]string{"": inBase64(want)}, ""},
		"sends float64":      {map[string]string{"base64": inBase64([]float64{-0.6, 0, 0.8}), "float": numbers}, "float"},
		"sends float16":      {map[string]string{"base64": inBase64([]uint16{0xb8cd, 0, 0x3a66}), "float": numbers}, "float"},
		"sends empty lists":  {map[string]string{"base64": "[]", "float": numbers}, "float"},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fake{t: t, refuse: func(r embeddingRequest) (int, string) {
				embedding, ok := c.service[r.Encoding]
				if !ok || r.Dimensions != 0 {
					return http.StatusBadRequest, `{"error": {"message": "invalid parameter"}}`
				}
				return http.StatusOK, responseWith(slices.Repeat([]string{embedding}, len(r.Input))...)
			}}
			r := f.start(RemoteConfig{})

			for range 2 {
				f.requests = nil
				got, err := r.Passages(t.Context(), passages(2, "oil"))
				if err != nil || len(got) != 2 || len(got[1].Vectors) != 1 {
					t.Fatalf("got %v, %v", got, err)
				}
				isClose := func(a, b float32) bool { return math.Abs(float64(a-b)) < 1e-6 }
				if !slices.EqualFunc(got[1].Vectors[0], want, isClose) {
					t.Fatalf("got %v, want %v", got[1].Vectors[0], want)
				}
			}
			if len(f.requests) != 1 || f.requests[0].Encoding != c.final {
				t.Errorf("the second call sent %+v, want one request for %q", f.requests, c.final)
			}
		})
	}
}

func TestNumbersAreRequestedIfBase64IsUnsupported_E2(t *testing.T) {
	for _, status := range []int{http.StatusUnsupportedMediaType, http.StatusNotImplemented} {
		f := &fake{t: t, refuse: func(r embeddingRequest) (int, string) {
			if r.Encoding != "float" {
				return status, "only float is supported"
			}
			return http.StatusOK, responseWith("[-0.6, 0, 0.8]")
		}}
		if _, err := f.start(RemoteConfig{}).Query(t.Context(), Input{Text: "oil"}); err != nil {
			t.Errorf("status %d: %v", status, err)
		}
	}
}

func TestNumbersAreRequestedIfBase64CrashesTheService_E2(t *testing.T) {
	badGateway := func() (int, string) { return http.StatusBadGateway, "" }
	dropConnection := func() (int, string) { panic(http.ErrAbortHandler) }

	for name, c := range map[string]struct {
		fail  func() (int, string)
		fails func(r embeddingRequest, earlier int) bool
		final string
	}{
		"behind a proxy":  {badGateway, func(r embeddingRequest, _ int) bool { return r.Encoding == "base64" }, "float"},
		"without a proxy": {dropConnection, func(r embeddingRequest, _ int) bool { return r.Encoding == "base64" }, "float"},
		"an outage ends":  {badGateway, func(_ embeddingRequest, earlier int) bool { return earlier == 0 }, "base64"},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fake{t: t}
			f.refuse = func(r embeddingRequest) (int, string) {
				if c.fails(r, len(f.requests)-1) {
					return c.fail()
				}
				return 0, ""
			}
			r := f.start(RemoteConfig{})

			_ = r.probe(t.Context()) // fails if the outage ends during it
			if err := r.probe(t.Context()); err != nil {
				t.Fatalf("the service has not recovered: %v", err)
			}
			if _, err := r.Query(t.Context(), Input{Text: "oil"}); err != nil {
				t.Fatal(err)
			}
			if got := f.requests[len(f.requests)-1].Encoding; got != c.final {
				t.Errorf("requested %q, want %q", got, c.final)
			}
		})
	}
}

func TestInvalidBase64IsABadResponse_E2(t *testing.T) {
	nan := float32(math.NaN())
	for _, embedding := range []string{`""`, `"AAA"`, `"AAAA"`, `"not Base64!"`, `"AAAA\"`, inBase64([]float32{1, nan, 0})} {
		f := &fake{t: t, refuse: func(embeddingRequest) (int, string) { return http.StatusOK, responseWith(embedding) }}
		_, err := f.start(RemoteConfig{}).Query(t.Context(), Input{Text: "oil"})
		if pipeline.ReasonOf(err) != ReasonBadResponse {
			t.Errorf("%s: %v", embedding, err)
		}
	}
}

// BenchmarkDecodeVectors decodes a response with one vector of 1,536 dimensions.
func BenchmarkDecodeVectors(b *testing.B) {
	r := rand.New(rand.NewPCG(1, 1))
	vector := make([]float32, 1536)
	for i := range vector {
		vector[i] = float32(r.NormFloat64() / 40)
	}
	numbers, _ := json.Marshal(vector)

	for name, embedding := range map[string]string{"numbers": string(numbers), "base64": inBase64(vector)} {
		b.Run(name, func(b *testing.B) {
			response := []byte(responseWith(embedding))
			for b.Loop() {
				if _, err := new(RemoteConfig).vectors(response, 1, requestVariant{}); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(len(response)), "bytes")
		})
	}
}
