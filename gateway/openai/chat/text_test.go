package chat

import (
	"strings"
	"testing"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestL3_CitationsStayOutsideOfBlocks(t *testing.T) {
	for said, want := range map[string]string{
		"It is $a$.":      "It is $a$. [1]",
		"$$\na = b\n$$":   "$$\na = b\n$$\n\n[1]",
		"\\[\na = b\n\\]": "\\[\na = b\n\\]\n\n[1]",
		"```\nls\n```":    "```\nls\n```\n\n[1]",
	} {
		out := text{numbers: map[int32]int{1: 1}}
		if got := out.statement(&v1.AnswerStatement{Text: said, Citations: []*v1.Citation{{Hit: 1}}}); got != want {
			t.Errorf("%q: got %q, want %q", said, got, want)
		}
	}
}

func TestAnAnswerEndsWithTheCorrectionsOfItsQuestion_K3(t *testing.T) {
	answer := text{corrections: []*v1.Correction{{Original: "valvo", Corrected: "valve", Additional: true}}}
	if got := answer.end(nil); !strings.Contains(got, `Corrected "valvo" to "valve" (both were searched).`) {
		t.Errorf("got %q", got)
	}
}

func TestL12_EachSourceHasANumberAndAnIDOfItsOwn(t *testing.T) {
	answer := text{skipped: 2, hits: []*v1.Hit{{DisplayName: "Count"}, {DisplayName: "Sum"}}}

	said := answer.statement(&v1.AnswerStatement{Text: "So.", Citations: []*v1.Citation{{Hit: 2}, {Hit: 1}}})
	if all := said + answer.end(nil); all != "So. [3][4]\n\n**Sources**\n\n- [3] Sum\n- [4] Count\n" {
		t.Errorf("got %q", all)
	}
	if a, b := answer.sources[0].Metadata[0], answer.sources[1].Metadata[0]; a.Source == b.Source {
		t.Errorf("Open WebUI would merge both sources, whose id is %q", a.Source)
	}
}
