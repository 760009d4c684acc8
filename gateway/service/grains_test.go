package service

import (
	"context"
	"errors"
	"testing"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/kb"
)

func TestWhatAGrainDecidedOutlivesItsContext_E2(t *testing.T) {
	shutdown := kb.Errorf(kb.CodeUnavailable, kb.ReasonUnavailable, "shutting down")
	ctx, cancel := context.WithCancelCause(t.Context())
	decided := rejection{kb.Errorf(kb.CodeNotFound, kb.ReasonDocumentNotFound, "none")}
	if err := rpc.PreferCause(ctx, context.Canceled); !errors.Is(err, context.Canceled) {
		t.Errorf("before the end: %v", err)
	}
	cancel(shutdown)
	for _, ended := range []error{context.Canceled, kb.Errorf(kb.CodeDeadlineExceeded, kb.ReasonDeadline, "late")} {
		if err := rpc.PreferCause(ctx, ended); err != error(shutdown) {
			t.Errorf("%v stays, instead of the reason of the end", err)
		}
	}
	if err := rpc.PreferCause(ctx, decided); !kb.Is(err, kb.ReasonDocumentNotFound) {
		t.Errorf("a decision became %v", err)
	}
	if rpc.PreferCause(ctx, nil) != nil {
		t.Error("a success became an error")
	}
}
