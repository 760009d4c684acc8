package tools

import (
	"reflect"
	"testing"
)

func TestIdsAreReadAsTheyAreWritten(t *testing.T) {
	ctx := Within(t.Context(), Scope{KnowledgeBase: "kb"})
	for in, want := range map[string]place{
		"kb/keys.md-16af9751@2#180":       {"kb", "keys.md-16af9751", 2, 180},
		"kb/a":                            {"kb", "a", 0, 0},
		"a@1":                             {"kb", "a", 1, 0},
		"knowledgeBases/kb/documents/a#5": {"kb", "a", 0, 5},
	} {
		if got, err := parse(ctx, in); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q is %v (%v)", in, got, err)
		}
	}
	if got := (place{"kb", "a", 2, 180}).String(); got != "kb/a@2#180" {
		t.Error(got)
	}
}
