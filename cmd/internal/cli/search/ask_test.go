package search

import (
	"strings"
	"testing"

	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestACitationOfARecordingShowsItsTime_K8(t *testing.T) {
	var out strings.Builder
	printer := &answerPrinter{Printer: &output.Printer{Out: &out}}

	printer.statement(&granaryv1.AnswerStatement{
		Text: "The library is closed.",
		Citations: []*granaryv1.Citation{
			{Hit: 3, Time: &granaryv1.TimeRange{StartSeconds: 125.4, EndSeconds: 131}},
			{Hit: 1},
		},
	})

	if want := "The library is closed. [1 at 2:05][2]"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
