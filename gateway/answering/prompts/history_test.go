package prompts

import (
	"fmt"
	"strings"
	"testing"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestL12_ALongHistoryKeepsItsFirstQuestion(t *testing.T) {
	turns := []*v1.Turn{{Question: "Who runs Lisbon?", Answer: "Ada does."}}
	for i := range 40 {
		turns = append(turns, &v1.Turn{Question: fmt.Sprintf("Remark %d.", i)})
	}

	const maxBytes = 400
	got := recentHistory(turns, maxBytes)
	if !strings.HasPrefix(got, "Question: Who runs Lisbon?"+omittedTurns) || !strings.Contains(got, "Remark 39.") {
		t.Errorf("the history is %q", got)
	}
	if len(got) > maxBytes {
		t.Errorf("the history has %d bytes", len(got))
	}

	got = recentHistory(turns[:3], maxBytes)
	if strings.Count(got, "Lisbon") != 1 || strings.Contains(got, omittedTurns) {
		t.Errorf("a short history is %q", got)
	}
}
