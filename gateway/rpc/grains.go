package rpc

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// TakeRequestID removes the idempotency key from a request, so that it is not part of the request's hash.
func TakeRequestID(requestID *string) string {
	key := *requestID
	*requestID = ""
	return key
}

// DomainError converts the error in a grain's reply.
func DomainError(e *nodev1.Error) *apierror.Error {
	out := &apierror.Error{
		Code:       apierror.Code(e.GetCode()),
		Reason:     e.GetReason(),
		Message:    e.GetMessage(),
		Metadata:   e.GetMetadata(),
		RetryAfter: e.GetRetryAfter().AsDuration(),
	}
	for _, f := range e.GetFields() {
		out.Fields = append(out.Fields, apierror.FieldViolation{Field: f.GetField(), Description: f.GetDescription()})
	}
	return out
}

// ErrReply means that a reply does not match its operation: a bug, or incompatible node versions.
var ErrReply = errors.New("gateway: unexpected reply type from grain")

// Result returns v, the expected result in a grain's reply, or the error of [Check].
func Result[T any](v *T, err error) (*T, error) {
	if err = Check(v, err); err != nil {
		return nil, err
	}
	return v, nil
}

// Check returns the error of a call to a grain, or an internal error if the reply lacks the expected result v.
func Check[T any](v *T, err error) error {
	if err == nil && v == nil {
		return ErrReply
	}
	return err
}

// Kinds of grains.
const (
	KindKnowledgeBase = "kb"     // id: the knowledge base's id
	KindTenant        = "tenant" // id: the tenant
)

// Grains delivers a message to a grain on any node, and returns its reply. An error is a *apierror.Error or a context's
// error, and concerns the delivery. The grain's own errors are in the reply.
type Grains interface {
	Ask(ctx context.Context, kind, tenant, id string, msg proto.Message) (proto.Message, error)
}

// RetryTimeout is how long a stream or an import retries while a grain moves, which takes seconds.
const RetryTimeout = 30 * time.Second

// Backoff has the delays between those retries.
var Backoff = backoff.Exponential{Initial: 50 * time.Millisecond, Max: 2 * time.Second}

// IsTransient reports whether a retry may succeed after err.
func IsTransient(err error) bool {
	if e, ok := errors.AsType[*apierror.Error](err); ok {
		return e.Code == apierror.CodeUnavailable || e.Code == apierror.CodeDeadlineExceeded ||
			e.Reason == apierror.ReasonBusy
	}
	return errors.Is(err, context.DeadlineExceeded)
}

// Timestamp converts a time, and the zero time to nil.
func Timestamp(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}
