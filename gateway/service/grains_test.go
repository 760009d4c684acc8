package service

import (
	"context"
	"errors"
	"testing"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
)

func TestWhatAGrainDecidedOutlivesItsContext_E2(t *testing.T) {
	shutdown := apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable, "shutting down")
	ctx, cancel := context.WithCancelCause(t.Context())
	decided := rejection{apierror.Errorf(apierror.CodeNotFound, apierror.ReasonDocumentNotFound, "none")}
	if err := rpc.PreferCause(ctx, context.Canceled); !errors.Is(err, context.Canceled) {
		t.Errorf("before the end: %v", err)
	}
	cancel(shutdown)
	for _, ended := range []error{context.Canceled, apierror.Errorf(apierror.CodeDeadlineExceeded, apierror.ReasonDeadline, "late")} {
		if err := rpc.PreferCause(ctx, ended); err != error(shutdown) {
			t.Errorf("%v stays, instead of the reason of the end", err)
		}
	}
	if err := rpc.PreferCause(ctx, decided); !apierror.Is(err, apierror.ReasonDocumentNotFound) {
		t.Errorf("a decision became %v", err)
	}
	if rpc.PreferCause(ctx, nil) != nil {
		t.Error("a success became an error")
	}
}
