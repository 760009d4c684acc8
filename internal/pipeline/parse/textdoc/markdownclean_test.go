package textdoc

import (
	"strings"
	"testing"
)

func TestL3_ShortCodeKeepsItsDataURL(t *testing.T) {
	url := "data:image/png;base64," + strings.Repeat("AAAA", 30)
	short := "```css\nbackground: url(" + url + ");\n```\n"
	long := "```\n" + url + strings.Repeat("AAAA", 2000) + "\n```\n"

	if got := withoutEmbeddedData("![Logo](" + url + ")\n" + short + long); got != "Logo\n"+short+"```\ndata:…\n```\n" {
		t.Errorf("got %.300q", got)
	}
}

func TestIndentedCodeKeepsItsAnchorTags_L9(t *testing.T) {
	const tag = `    <a href="/x">x</a>`
	for before, isCode := range map[string]bool{
		"Write this:\n\n":              true,
		"- A list\n\nThen:\n\n\t<p>\n": true,
		"A paragraph goes\n":           false,
		"1. An item\ngoes on.\n\n":     false,
		"!!! note\n\n":                 false,
		"<div>\n\n":                    false,
	} {
		if got := withoutMarkup(before+tag, false); (got == before+tag) != isCode {
			t.Errorf("after %q, the text is %q", before, got)
		}
	}
}
