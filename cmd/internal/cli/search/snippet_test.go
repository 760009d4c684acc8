package search

import (
	"testing"

	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// C5: a snippet's HTML is converted back to safe text, with matches in bold.
func TestSnippetsShowWhatMatched_C5(t *testing.T) {
	o := &output.Printer{Color: true}
	for _, c := range []struct{ text, snippet, want string }{
		{"Ask <b>Ann</b> & Bob.", "Ask &lt;b&gt;<mark>Ann</mark>&lt;/b&gt; &amp; Bob.", "Ask <b>\x1b[1mAnn\x1b[0m</b> & Bob."},
		{"Before. The\n\tneedle. After.", "The\n\t<mark>needle</mark>.", "… The \x1b[1mneedle\x1b[0m. …"},
		{"\x1b[31mred \u202eeteled", "<mark>\x1b[31mred</mark> \u202eeteled", "\x1b[1m[31mred\x1b[0m eteled"},
		{"of an older\nserver", "", "of an older server"},
		{"no mark", "</mark>no<mark> mark", "… </mark>no\x1b[1m mark\x1b[0m …"},
	} {
		if got := formatSnippet(o, &granaryv1.Hit{Text: c.text, SnippetHtml: c.snippet}); got != c.want {
			t.Errorf("%q is shown as %q, want %q", c.snippet, got, c.want)
		}
	}
}
