package otlp

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

func TestAddresses(t *testing.T) {
	for text, want := range map[string]Address{
		"http://127.0.0.1:4318":                   {"127.0.0.1:4318", "/v1/traces", false},
		"https://collector:4317/":                 {"collector:4317", "/v1/traces", true},
		"https://otlp.example.com/tenant":         {"otlp.example.com:443", "/tenant/v1/traces", true},
		"http://[::1]/v1/traces":                  {"[::1]:80", "/v1/traces", false},
		"collector:4317":                          {},
		"https://user:sesame@otlp.example.com":    {},
		"https://otlp.example.com/?token=sesame":  {},
		"ftp://otlp.example.com":                  {},
		"http://":                                 {},
		"http://sesame bad host\x7f:sesame/other": {},
	} {
		got, err := ParseAddress(text, false)
		if got != want || (err != nil) != (want == Address{}) {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
		if err != nil && strings.Contains(err.Error(), "sesame") {
			t.Errorf("%s: the error has a secret: %v", text, err)
		}
	}
	if a, err := ParseAddress("http://collector:4318/own", true); a.Path != "/own" || err != nil {
		t.Errorf("%+v, %v", a, err)
	}
	if a, b := (Address{Host: "c:4317"}).Usual(), (Address{Host: "c:4318"}).Usual(); a != GRPC || b != HTTP {
		t.Error(a, b)
	}
}

func TestHeadersAreReadAndNeverShown(t *testing.T) {
	got, err := ParseHeaders("Authorization=Bearer%20sesame, x-scope=a=b\nlast=\n\n")
	if want := (Headers{"Authorization": "Bearer sesame", "x-scope": "a=b", "last": ""}); err != nil ||
		!maps.Equal(got, want) {
		t.Errorf("%d headers, %v", len(got), err)
	}
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q"} {
		if text := fmt.Sprintf(verb, got); strings.Contains(text, "sesame") {
			t.Errorf("%s shows %s", verb, text)
		}
	}
	for _, bad := range []string{"sesame", "a b=sesame", "=sesame", "a=sesame%zz", "a=sesame%0d%0aB: c"} {
		if _, err := ParseHeaders(bad); err == nil || strings.Contains(err.Error(), "sesame") {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

func TestSamplersAreThoseOfOpenTelemetry(t *testing.T) {
	for text, want := range map[string]Sampling{
		"always_on":                    {1, true},
		"always_off":                   {0, true},
		"traceidratio 0.25":            {.25, true},
		"traceidratio":                 {1, true},
		"parentbased_always_on":        {1, false},
		"parentbased_always_off":       {0, false},
		"parentbased_traceidratio 0.5": {.5, false},
	} {
		name, arg, _ := strings.Cut(text, " ")
		if got, err := ParseSampling(name, arg); got != want || err != nil {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{"xray", "traceidratio 2", "traceidratio NaN", "parentbased_traceidratio -1", "parentbased_"} {
		name, arg, _ := strings.Cut(text, " ")
		if _, err := ParseSampling(name, arg); err == nil {
			t.Errorf("%s is taken", text)
		}
	}
}
