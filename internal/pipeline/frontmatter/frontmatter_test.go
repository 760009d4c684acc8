package frontmatter

import (
	"fmt"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

func (b Block) field(name string) Field {
	for _, f := range b.Fields {
		if f.Name == name {
			return f
		}
	}
	return Field{}
}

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
		if got := Read("---\nkey" + value + "\n---").field("key").Literal; got != want {
			t.Errorf("%q: got %s, want %s", value, got, want)
		}
	}
}

func TestEveryWayToWriteADraftMarksIt_M7(t *testing.T) {
	for src, isValid := range map[string]bool{
		"---\ndraft: true # until May\n---":                        true,
		"---\r\nDraft: True #soon\r\n---\r\n":                      true,
		"---\n\"draft\": true\n---":                                true,
		"---\n  title: a\n  draft: true\n---":                      true,
		"---\n{title: a, draft: true}\n---":                        true,
		"---\nwip: &wip true\ndraft: *wip\n---":                    true,
		"---\nbase: &base\n  draft: true\n<<: *base\n---":          true,
		"---\ndraft: !!bool true\n---":                             true,
		"+++\ndraft = true # soon\n[params]\n  toc = false\n+++":   true,
		"+++\ndraft = true\n[extra]\ndraft = false\n+++":           true,
		"---\ntitle: Barley: a history\ndraft: true # soon\n---":   false,
		"---\ntitle: \"open\ndraft: true\nauthor: closed\"\n---":   false,
		"---\ndraft: false\ndraft: true\n---":                      false,
		"---\ntitle: a\ndraft:true\n---":                           false,
		"---\ntitle: a\n\tdraft: true\n---":                        false,
		"---\ntitle: a\n  draft: true\n---":                        false,
		"---\n{{ template }}\ndraft: true\n---":                    false,
		"+++\ntitle = unquoted\ndraft = true\n+++":                 false,
		"---\ndraft: true\n\nThe block is never closed.":           false,
		"\n---\ndraft: true\n---":                                  false,
		"{\n  \"title\": \"a\",\n  \"draft\": true\n}\n\nIn JSON.": false,
	} {
		if b := Read(src); b.field("draft").Literal != "true" || (b.Warning == "") != isValid {
			t.Errorf("%q: %+v", src, b)
		}
	}
}

func TestAMentionOfDraftsMarksNothing_M7(t *testing.T) {
	for _, src := range []string{
		"---\ntitle: a\n# draft: true\n---",
		"---\nexample: |\n  draft: true\n---",
		"---\ntitle: a\n---\ndraft: true",
		"---\nA rule, and code:\n```\ndraft: true\n```",
		"---\nText between rules.\n---",
		"---\n---",
		"Write this:\n\ndraft: true",
	} {
		if b := Read(src); b.field("draft").Text != "" || b.Warning != "" {
			t.Errorf("%q: %+v", src, b)
		}
	}
}

func TestValuesKeepWhatWasWritten_K4(t *testing.T) {
	for src, want := range map[string]string{
		"---\nkey: 1.10 # a version\n---":              "1.10",
		"---\nkey: no\n---":                            "no",
		"---\nkey: Issue #7\n---":                      "Issue #7",
		"---\nkey: #private #hr\nnext: 1\n---":         "#private #hr",
		"---\nkey: [a, b] #soon\n---":                  "a, b",
		"---\nkey: !important in CSS\n---":             "!important in CSS",
		"---\nkey: Barley: a history\n---":             "Barley: a history",
		"---\nkey: {{ page.title }}\n---":              "{{ page.title }}",
		"---\nkey: [@ann, @bob]\n---":                  "@ann, @bob",
		"---\nkey: >\n  two\n  lines\n---":             "two lines",
		"---\nkey:\n  name: \"Ann\"\n  team: hr\n---":  `name: "Ann" team: hr`,
		"+++\nkey = 1.10\n+++":                         "1.10",
		"+++\n[taxonomies]\nkey = [\"a\", \"b\"]\n+++": "a, b",
	} {
		if got := Read(src).field("key").Text; got != want {
			t.Errorf("%q: got %q, want %q", src, got, want)
		}
	}
}

func TestAliasesAndNestingAreBounded_M7(t *testing.T) {
	laughs := "a0: &a0 ha\n"
	for i := range 12 {
		laughs += fmt.Sprintf("a%d: &a%[1]d [%sha]\n", i+1, strings.Repeat(fmt.Sprintf("*a%d, ", i), 9))
	}

	for _, body := range []string{laughs, "a: &a [*a]\n", "a: " + strings.Repeat("[", 30_000) + "\n"} {
		b := Read("---\n" + body + "draft: true\n---")
		if size := len(fmt.Sprint(b.Fields)); b.Warning == "" || b.field("draft").Text != "true" || size > 1<<16 {
			t.Errorf("%.40q: %d bytes, warning %q", body, size, b.Warning)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add("---\na: &a [1, {b: \"\\0\"}] #c\nd: *a\ne: |\n  f\n---\n")
	f.Add("+++\na = [1, {b = 'c'}]\n[[d.e]]\nf = 2026-01-01\n+++\n")
	f.Fuzz(func(t *testing.T, src string) {
		for _, field := range Read(src).Fields {
			text := field.Name + field.Text
			if !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
				t.Errorf("field %q", text)
			}
		}
	})
}
