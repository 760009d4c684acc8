package dify

import (
	"testing"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestRecordsReportACorrectedQuery_K3(t *testing.T) {
	got := recordsOf(&v1.SearchResponse{Hits: []*v1.Hit{{}}, CorrectedQuery: "valve"}, 0)
	if got.Records[0].Metadata["corrected_query"] != "valve" {
		t.Errorf("got %v", got)
	}
}
