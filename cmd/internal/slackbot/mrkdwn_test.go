package slackbot

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestMarkdownKeepsItsContent_L11(t *testing.T) {
	for markdown, want := range map[string]string{
		"# Hours\n**Open** *late* [1]":             "*Hours*\n\n*Open* _late_ [1]",
		"3. a\n   - b\n4. c":                       "3. a\n    • b\n4. c",
		"| a | b |\n|-|-|\n| long & | **2** [1] |": "```\na       b\nlong &amp;  2 [1]\n```",
		"```go\nx<-y\n```":                         "```\nx&lt;-y\n```",
		`\(1 &lt; 2\) <b> ` + "`&lt;\\*`":          "(1 &lt; 2) &lt;b&gt; `&amp;lt;\\*`",
		"[a>b](https://example.com/?a=1&b=|)":      "<https://example.com/?a=1&amp;b=%7C|a&gt;b>",
		"> https://example.com/a_b_c":              "> <https://example.com/a_b_c|https://example.com/a_b_c>",
		"[all](!channel)":                          "all",
	} {
		if got := toMrkdwn(markdown); got != want {
			t.Errorf("%q became %q, want %q", markdown, got, want)
		}
	}
}

func FuzzSectionsFitAndMentionNobody_L11(f *testing.F) {
	for _, seed := range []string{"<!here> &lt;@U1> ", "[a b](https://example.com) ", "    a&b\n", "穀&", "[x](@U1)"} {
		f.Add(seed)
	}

	link := regexp.MustCompile(`<(https?|mailto):`)
	content := strings.NewReplacer("`", "", "\n", "").Replace
	f.Fuzz(func(t *testing.T, markdown string) {
		whole := toMrkdwn(strings.Repeat(markdown, 10_000/(len(markdown)+1)))

		var joined, section string
		for rest := whole; rest != ""; joined += section {
			section, rest = cut(rest, sectionRunes)
			if utf8.RuneCountInString(section) > 3000 || strings.Contains(link.ReplaceAllString(section, ""), "<") {
				t.Fatalf("a section is %q", section)
			}
		}
		if content(joined) != content(whole) {
			t.Error("the sections differ from the text")
		}
	})
}
