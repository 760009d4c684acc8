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
