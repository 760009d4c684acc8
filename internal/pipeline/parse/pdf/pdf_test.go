package pdf

import (
	"reflect"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func TestPDFHasPagesHeadingsAndParagraphs_C3(t *testing.T) {
	p := parsetest.MustParse(t, "mill.pdf", "", parsetest.SamplePDF())
	parsetest.WantOutline(t, p, `
h1@1 Grinding
p@1 The upper stone turns on the lower one and the grain is cut between them.
p@1 A second paragraph follows here after a wider gap.
p@2 Text of the second page.`)
	if p.Pages != 2 || p.Title != "Mill handbook" || p.Metadata["author"] != "Bo" {
		t.Errorf("pages %d title %q %v", p.Pages, p.Title, p.Metadata)
	}
}

func TestPDFWithoutTextLayerSaysSo(t *testing.T) {
	p := parsetest.MustParse(t, "scan.pdf", "", parsetest.MakePDF("", nil, "0 0 m 10 10 l S"))
	if p.Text != "" || p.Pages != 1 || len(p.Warnings) != 1 || !strings.Contains(p.Warnings[0], "no text layer") {
		t.Errorf("%+v", p)
	}
}

func TestALargePDFIsReadInPieces(t *testing.T) {
	in := core.FromBytes("a.pdf", "", parsetest.SamplePDF())
	whole, err := parsetest.Parser.Parse(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	in.Limits.WholeBytes = 10
	if pieces, err := parsetest.Parser.Parse(t.Context(), in); err != nil || !reflect.DeepEqual(pieces, whole) {
		t.Errorf("%+v, %v\nwant %+v", pieces, err, whole)
	}
}
