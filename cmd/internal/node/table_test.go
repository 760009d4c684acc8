package node_test

import (
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/cmd/testkit/nodetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// C5: a row far down a table is found by its column names. Offsets still refer to the source text, which
// has the header only once.
func TestC5_RowsOfALongTableAreFoundUnderTheirHeader(t *testing.T) {
	t.Parallel()
	const header = "| Code | Land | Share percent |\n|---|---|---|\n"
	var b strings.Builder
	b.WriteString("# Funds\n\n" + header)
	for i := range 120 {
		fmt.Fprintf(&b, "| FUND%03d | Österreich | %d |\n", i, i)
	}
	source := strings.TrimSpace(b.String())
	s := nodetest.Start(t)
	createKB(t, s, "funds")
	doc := s.Settle(t, s.AddText(t, "funds", "funds.md", source).GetName())

	hit := search(t, s, "funds", "FUND097").GetHits()[0]
	cited := source[hit.GetStart():hit.GetEnd()]
	if !strings.Contains(cited, "FUND097") || hit.GetText() != header+cited {
		t.Errorf("the hit is %q, its offsets cite %q", hit.GetText(), cited)
	}
	for _, r := range hit.GetHighlights() {
		if got := hit.GetText()[r.GetStart():r.GetEnd()]; got != "FUND097" {
			t.Errorf("%q is highlighted", got)
		}
	}
	umlaut := strings.Index(source, "Ö") // two bytes: an offset inside it moves to the next character
	for asked, offset := range map[int]int{0: 0, strings.Index(source, "FUND097"): strings.Index(source, "FUND097"), umlaut + 1: umlaut + 2} {
		text, err := s.Documents.GetDocumentText(t.Context(), &granaryv1.GetDocumentTextRequest{
			Name:   doc.GetName(),
			Offset: int64(asked),
		})
		if err != nil {
			t.Fatal(err)
		}
		if text.GetText() != source[offset:] || text.GetOffset() != int64(offset) {
			t.Errorf("the text from %d on is not that of the source: %.200q", offset, text.GetText())
		}
	}
}
