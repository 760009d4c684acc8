package parse

import (
	"reflect"
	"testing"
)

func TestALargePDFIsReadInPieces(t *testing.T) {
	in := FromBytes("a.pdf", "", samplePDF())
	whole, err := testParser.Parse(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	in.Limits.WholeBytes = 10
	if pieces, err := testParser.Parse(t.Context(), in); err != nil || !reflect.DeepEqual(pieces, whole) {
		t.Errorf("%+v, %v\nwant %+v", pieces, err, whole)
	}
}
