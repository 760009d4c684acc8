package doc

import (
	"io"
	"testing"

	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A terminal event of an earlier version does not apply to the version that was added.
func TestAnEarlierVersionDoesNotEndTheWait(t *testing.T) {
	event := func(version int64, state granaryv1.DocumentState) *granaryv1.WatchEventsResponse {
		return &granaryv1.WatchEventsResponse{Item: &granaryv1.WatchEventsResponse_Event{
			Event: &granaryv1.Event{Document: "knowledgeBases/handbook/documents/a", Version: version, State: state}}}
	}
	out := &output.Printer{Out: io.Discard, Err: io.Discard}
	w := newWaiter(nil, "knowledgeBases/handbook", newDisplay(out))
	w.expect("a.md", addition{document: &granaryv1.Document{
		Name:    "knowledgeBases/handbook/documents/a",
		Version: 2,
		State:   granaryv1.DocumentState_DOCUMENT_STATE_QUEUED,
	}})
	w.handleEvent(event(1, granaryv1.DocumentState_DOCUMENT_STATE_FAILED))
	if len(w.pending) != 1 || w.failed != 0 {
		t.Fatal("version 1 ended the wait for version 2")
	}
	w.handleEvent(event(2, granaryv1.DocumentState_DOCUMENT_STATE_READY))
	if len(w.pending) != 0 || w.ready != 1 {
		t.Error("version 2 did not end its wait")
	}
}
