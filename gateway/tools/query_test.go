package tools

import (
	"strings"
	"testing"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestAPassageIsLabeledWithItsTimeOrPage_K8(t *testing.T) {
	for label, hit := range map[string]*v1.Hit{
		", 59:05 to 1:00:10, ": {Time: &v1.TimeRange{StartSeconds: 3545, EndSeconds: 3610}},
		", 0:00 to 0:07, ":     {Time: &v1.TimeRange{EndSeconds: 7}},
		", page 3, ":           {Page: 3},
	} {
		hit.Document = "knowledgeBases/meetings/documents/weekly"
		if got := passage(t.Context(), 1, hit, ""); !strings.Contains(got, label) {
			t.Errorf("%q lacks %q", got, label)
		}
	}
}
