package wire

import (
	"errors"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// PermissionError rejects a caller that lacks a role.
func PermissionError(need tenant.Role) error {
	return apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonPermission,
		"This operation requires the role %s.", need).With("required_role", string(need))
}

// ErrorProto converts an error into its wire form. Anything but a *apierror.Error becomes INTERNAL.
func ErrorProto(err error) *nodev1.Error {
	e, ok := errors.AsType[*apierror.Error](err)
	if !ok {
		return &nodev1.Error{
			Code:    int32(apierror.CodeInternal),
			Reason:  apierror.ReasonInternal,
			Message: "internal error",
		}
	}
	out := &nodev1.Error{Code: int32(e.Code), Reason: e.Reason, Message: e.Message, Metadata: e.Metadata}
	for _, f := range e.Fields {
		out.Fields = append(out.Fields, &nodev1.FieldViolation{Field: f.Field, Description: f.Description})
	}
	if e.RetryAfter > 0 {
		out.RetryAfter = durationpb.New(e.RetryAfter)
	}
	return out
}

// ErrorOf is the inverse of ErrorProto. Nil stays nil.
func ErrorOf(p *nodev1.Error) error {
	if p == nil {
		return nil
	}
	e := &apierror.Error{
		Code:       apierror.Code(p.GetCode()),
		Reason:     p.GetReason(),
		Message:    p.GetMessage(),
		Metadata:   p.GetMetadata(),
		RetryAfter: p.GetRetryAfter().AsDuration(),
	}
	for _, f := range p.GetFields() {
		e.Fields = append(e.Fields, apierror.FieldViolation{Field: f.GetField(), Description: f.GetDescription()})
	}
	return e
}

// ErrorReply returns a knowledge base's reply for a domain error.
func ErrorReply(err error) *nodev1.KnowledgeBaseReply {
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Error{Error: ErrorProto(err)}}
}

// DoneReply returns a knowledge base's empty reply.
func DoneReply() *nodev1.KnowledgeBaseReply {
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Done{Done: &nodev1.Done{}}}
}

// InvalidFieldError rejects the value of a request field.
func InvalidFieldError(field, why string) error {
	return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid, "%s: %s",
		field, why).WithField(field, why)
}
