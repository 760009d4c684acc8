package typedmeta_test

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// receive decodes a request as the gateway does.
func receive(data string, m proto.Message) (needsDecimal bool, err error) {
	if err := typedmeta.Unmarshal([]byte(data), m); err != nil {
		return false, err
	}
	return typedmeta.Normalize(m)
}

func TestJSONNumbersKeepTheirDigits_C5(t *testing.T) {
	for value, want := range map[string]struct {
		text         string
		needsDecimal bool
	}{
		`{"number": 1234567890123456789}`:                                   {"1234567890123456789", true},
		`{"number": "-1234567890123456789"}`:                                {"-1234567890123456789", true},
		`{"number": 1.234567890123456789E18}`:                               {"1234567890123456789", true},
		`{"decimal": "18446744073709551615"}`:                               {"18446744073709551615", true},
		`{"number": 1234567890123456800, "decimal": "1234567890123456789"}`: {"1234567890123456789", true},
		`{"number": 1234567890123456800}`:                                   {"1234567890123456800", false},
		`{"number": 1.2345678901234568e+18}`:                                {"1234567890123456800", false},
		`{"number": 0.30000000000000004}`:                                   {"0.30000000000000004", false},
		`{"decimal": "4.50"}`:                                               {"4.5", false},
	} {
		for _, field := range []string{"typedMetadata", "typed_metadata"} {
			var r v1.CreateDocumentRequest
			needsDecimal, err := receive(`{"spec": {"`+field+`": {"k\u00e9y": `+value+`, "t": {"text": "x"}}}}`, &r)
			if got := typedmeta.NumberText(
				r.GetSpec().GetTypedMetadata()["kéy"],
			); err != nil || got != want.text ||
				needsDecimal != want.needsDecimal {
				t.Errorf("%s is %s (%v, %v), want %v", value, got, needsDecimal, err, want)
			}
		}
	}
	for value, want := range map[string]string{
		`{"number": 123456789012345678901234567890}`: "cannot be stored exactly",
		`{"number": 1234567890123456789.5}`:          "cannot be stored exactly",
		`{"number": 1e-400}`:                         "cannot be stored exactly",
		`{"decimal": "twelve"}`:                      "not a decimal number",
		`{"number": 1, "decimal": "2"}`:              "does not match",
		`{"text": "0", "decimal": "0"}`:              "does not match",

		`{"number": 1234567890123456790, "decimal": "1234567890123456789"}`: "does not match",
	} {
		_, err := receive(
			`{"documents": [{}, {"typedMetadata": {"owner": `+value+`}}]}`,
			&v1.BatchCreateDocumentsRequest{},
		)
		if err == nil || !strings.Contains(err.Error(), want) ||
			!strings.Contains(err.Error(), `documents[1].typed_metadata["owner"]`) {
			t.Errorf("%s: %v, want %q", value, err, want)
		}
	}
}

// An accepted value survives being written and read again, also beside text that looks like one.
func FuzzJSONRoundTrip(f *testing.F) {
	f.Add(`{"number": 1234567890123456789}`)
	f.Add(`{"decimal": "-9223372036854775808"}`)
	f.Add(`{"text": "{\"number\":1,\"decimal\":\"2\"}"}`)
	f.Fuzz(func(t *testing.T, value string) {
		var first, second v1.Document
		if _, err := receive(
			`{"metadata": {"decimal": "2", "number": "1"}, "typedMetadata": {"k": `+value+`}}`,
			&first,
		); err != nil {
			return
		}
		data, err := typedmeta.Marshal(&first)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := receive(string(data), &second); err != nil {
			t.Fatalf("%s: %v", data, err)
		}
		a, b := first.GetTypedMetadata()["k"], second.GetTypedMetadata()["k"]
		if a.GetDecimal() != "" &&
			(a.GetDecimal() != b.GetDecimal() || !strings.Contains(string(data), `"number":`+a.GetDecimal())) ||
			a.GetText() != b.GetText() {
			t.Errorf("%v is written as %s and read as %v", a, data, b)
		}
	})
}
