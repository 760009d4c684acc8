package client

import (
	"testing"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestL3_ADeletionEndsTheWait(t *testing.T) {
	w := &waiting{left: map[string]*granaryv1.Document{"a": {Version: 2}}}
	w.handleEvent(&granaryv1.Event{Document: "a", State: granaryv1.DocumentState_DOCUMENT_STATE_DELETING})
	if len(w.left) != 0 || len(w.failed) != 1 {
		t.Errorf("left: %v, failed: %v", w.left, w.failed)
	}
}
