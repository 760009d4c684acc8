package origin_test

import (
	"strings"
	"testing"

	"granary.dev/granary/gateway/origin"
)

func TestPatternsThatCanNeverMatchAreRejected_M3(t *testing.T) {
	for _, good := range []string{"https://app.example.com", "http://localhost:3000", "https://*.example.com", "https://*.example.com:8443",
		"http://127.0.0.1:8080", "http://[::1]:8080", "capacitor://localhost", "safari-web-extension://0A1B-2C", "null", "https://xn--bcher-kva.example"} {
		if err := origin.Check(good); err != nil {
			t.Error(err)
		}
	}
	for bad, hint := range map[string]string{
		"*":                           "https://*.example.com",
		"":                            "must be an origin",
		"app.example.com":             "must be an origin",
		"*.example.com":               "must be an origin",
		"localhost:3000":              "must be an origin",
		"https://a .example":          "must be an origin",
		"https://a.example:*":         "must be an origin",
		"https://a.example/":          `as "https://a.example"`,
		"https://a.example/app":       `as "https://a.example"`,
		"https://a.example?x":         `as "https://a.example"`,
		"https://a.example:443":       `as "https://a.example"`,
		"HTTPS://A.example":           `as "https://a.example"`,
		"https://u@a.example":         `as "https://a.example"`,
		"https://a.example:":          `as "https://a.example"`,
		"http://[0::1]":               `as "http://[::1]"`,
		"https://*.example.com/":      `as "https://*.example.com"`,
		"https://*":                   "wildcard",
		"https://a.*.example":         "wildcard",
		"https://*a.example":          "wildcard",
		"http://*.127.0.0.1":          "wildcard",
		"https://*.":                  "invalid host",
		"https://bücher.example":      "Punycode",
		"https://a.example,b.example": "invalid host",
		"https://a.example:99999":     "port",
	} {
		if err := origin.Check(bad); err == nil || !strings.Contains(err.Error(), hint) {
			t.Errorf("%q: %v, want %q", bad, err, hint)
		}
	}
}

func TestAWildcardMatchesSubdomainsOnly_M3(t *testing.T) {
	patterns := []string{"https://*.example.com", "http://app.test:3000"}
	for sent, want := range map[string]bool{
		"https://a.example.com":            true,
		"https://a.b.example.com":          true,
		"http://app.test:3000":             true,
		"https://example.com":              false,
		"https://.example.com":             false,
		"https://badexample.com":           false,
		"http://a.example.com":             false,
		"https://a.example.com:8443":       false,
		"https://a.example.com.other.test": false,
		"https://other.test/.example.com":  false,
		"https://*.example.com":            false,
		"http://app.test":                  false,
		"null":                             false,
		"":                                 false,
	} {
		if got := origin.Match(patterns, sent); got != want {
			t.Errorf("%q matches: %v", sent, got)
		}
	}
}

func FuzzAcceptedPatternsCanMatch(f *testing.F) {
	f.Add("https://*.example.com:8443")
	f.Add("http://[::1]")
	f.Fuzz(func(t *testing.T, pattern string) {
		if origin.Check(pattern) == nil && !origin.Match([]string{pattern}, strings.Replace(pattern, "*", "a", 1)) {
			t.Errorf("%q is accepted but does not match", pattern)
		}
	})
}
