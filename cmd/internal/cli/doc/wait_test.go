package doc

import (
	"io"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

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

func TestASyncDoesNotWaitForOutdatedDocuments_K10(t *testing.T) {
	w := newWaiter(nil, "handbook", newDisplay(&output.Printer{Out: io.Discard, Err: io.Discard}))
	w.expect("a.pdf", addition{duplicate: true, document: &granaryv1.Document{
		Name:        "a",
		State:       granaryv1.DocumentState_DOCUMENT_STATE_QUEUED,
		ReaderState: granaryv1.ReaderState_READER_STATE_REPROCESSING,
	}})

	if w.remaining() != 0 || w.ready != 1 {
		t.Errorf("%d remain, and %d are ready", w.remaining(), w.ready)
	}
}

func TestADeletionEndsTheWait_B4(t *testing.T) {
	doc := &granaryv1.Document{Name: "a", Version: 2, CreateTime: &timestamppb.Timestamp{Seconds: 10}}

	// The deletion at 9 is that of an earlier document with the same name.
	for at, ends := range map[int64]bool{9: false, 11: true} {
		deletion := &granaryv1.WatchEventsResponse{Item: &granaryv1.WatchEventsResponse_Event{Event: &granaryv1.Event{
			Document: "a",
			State:    granaryv1.DocumentState_DOCUMENT_STATE_DELETING,
			Time:     &timestamppb.Timestamp{Seconds: at},
		}}}

		for _, isEarly := range []bool{false, true} {
			var text strings.Builder
			w := newWaiter(nil, "handbook", newDisplay(&output.Printer{Out: io.Discard, Err: &text}))
			if isEarly {
				w.handleEvent(deletion)
			}
			w.expect("a.md", addition{document: doc})
			if !isEarly {
				w.handleEvent(deletion)
			}

			if (w.remaining() == 0) != ends || strings.Contains(text.String(), "was deleted") != ends {
				t.Errorf("at %d, early %t: %d remain, printed %q", at, isEarly, w.remaining(), text.String())
			}
		}
	}
}
