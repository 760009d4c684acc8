package textdoc

import "testing"

func TestFrontMatterKeepsItsTypes_K4(t *testing.T) {
	for value, want := range map[string]string{
		`: [a, "b, c", 'it''s', 7, True]`: `["a","b, c","it's",7,true]`,
		":\n  - R&D\n  - \"x: y\"":        `["R&D","x: y"]`,
		" = [\n  \"a\",\n  \"b\",\n]":     `["a","b"]`,
		": 42":                            "42",
		": -0.5":                          "-0.5",
		": false":                         "false",
		": 2025-03-14":                    "2025-03-14",
		" = 2025-03-14T10:00:00+01:00":    "2025-03-14T10:00:00+01:00",
		`: "42"`:                          "",
		": 1.10":                          "",
		": 007":                           "",
		": NaN":                           "",
		": a, b":                          "",
		": []":                            "",
		": [[a], b]":                      "",
		":\n  - name: a":                  "",
		":\n  a: 1":                       "",
		": 1\nkey: 2":                     "",
		": [draft] notes":                 "",
	} {
		if got := frontMatterLiterals("---\nkey" + value + "\n---")["key"]; got != want {
			t.Errorf("%q: got %s, want %s", value, got, want)
		}
	}
}
