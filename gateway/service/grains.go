package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// rejection is an error in a grain's reply, as opposed to a delivery error: the grain applied nothing.
type rejection struct{ decided *apierror.Error }

// Error implements error.
func (r rejection) Error() string { return r.decided.Error() }

// Unwrap lets errors.As find the domain error.
func (r rejection) Unwrap() error { return r.decided }

// IsRejected reports whether err proves that the grain did not apply the call. BUSY does not, because it may come from
// the retry of a call that succeeded.
func IsRejected(err error) bool {
	r, ok := errors.AsType[rejection](err)
	if !ok || r.decided.Reason == apierror.ReasonBusy {
		return false
	}
	switch r.decided.Code {
	case apierror.CodeInvalidArgument, apierror.CodeNotFound, apierror.CodeAlreadyExists, apierror.CodePermissionDenied,
		apierror.CodeResourceExhausted, apierror.CodeFailedPrecondition, apierror.CodeAborted, apierror.CodeUnimplemented:
		return true
	default:
		return false
	}
}

// AskKnowledgeBase sends an operation to a knowledge base of the caller's tenant.
// key is the request_id field of a changing request, "" for reads.
func (b *Backend) AskKnowledgeBase(
	ctx context.Context,
	id string,
	msg *nodev1.KnowledgeBaseCall,
	key string,
) (*nodev1.KnowledgeBaseReply, error) {
	if err := b.Auth.Reauthenticate(ctx); err != nil {
		return nil, err
	}
	h, err := caller.NewHeader(ctx, key)
	if err != nil {
		return nil, err
	}
	return b.AskKnowledgeBaseWith(ctx, id, msg, h)
}

// Target is the knowledge base that a request names.
type Target struct {
	backend *Backend
	id      string
	invalid error
}

// To takes the results of a function that parses a resource name.
func (b *Backend) To(id string, invalid error) Target { return Target{b, id, invalid} }

// Ask is [Backend.AskKnowledgeBase], unless the name was invalid.
func (t Target) Ask(
	ctx context.Context,
	msg *nodev1.KnowledgeBaseCall,
	key string,
) (*nodev1.KnowledgeBaseReply, error) {
	if t.invalid != nil {
		return nil, t.invalid
	}
	return t.backend.AskKnowledgeBase(ctx, t.id, msg, key)
}

// AskForImport sends one operation of an import, under its own idempotency key.
func (b *Backend) AskForImport(
	ctx context.Context,
	id string,
	msg *nodev1.KnowledgeBaseCall,
	key string,
) (*nodev1.KnowledgeBaseReply, error) {
	h, err := caller.NewHeader(ctx, "")
	if err != nil {
		return nil, err
	}
	h.Method, h.IdempotencyKey = "granary.v1.ArchiveService/ImportKnowledgeBase", key
	return b.AskKnowledgeBaseWith(ctx, id, msg, h)
}

// AskKnowledgeBaseWith sends an operation to a knowledge base under the given header.
func (b *Backend) AskKnowledgeBaseWith(
	ctx context.Context,
	id string,
	msg *nodev1.KnowledgeBaseCall,
	h *nodev1.Header,
) (*nodev1.KnowledgeBaseReply, error) {
	if err := b.Auth.PrepareAccess(ctx, msg, h); err != nil {
		return nil, err
	}
	msg.Header = h
	answer, err := b.Grains.Ask(ctx, rpc.KindKnowledgeBase, h.GetTenant(), id, msg)
	if err != nil {
		return nil, err
	}
	reply, ok := answer.(*nodev1.KnowledgeBaseReply)
	if !ok || reply.GetResult() == nil {
		return nil, fmt.Errorf("%w: %T", rpc.ErrReply, answer)
	}
	if e := reply.GetError(); e != nil {
		return nil, rejection{rpc.DomainError(e)}
	}
	caller.FromContext(ctx).Revision = reply.GetRevision()
	caller.FromContext(ctx).NoteBypass(msg, reply)
	rpc.Warn(ctx, reply.GetWarnings()...)
	return reply, nil
}

// AskTenant sends an operation to the caller's own tenant.
func (b *Backend) AskTenant(ctx context.Context, msg *nodev1.TenantCall, key string) (*nodev1.TenantReply, error) {
	h, err := caller.NewHeader(ctx, key)
	if err != nil {
		return nil, err
	}
	return b.AskTenantWith(ctx, msg, h)
}

// AskTenantWith sends an operation to the tenant that the header names.
func (b *Backend) AskTenantWith(
	ctx context.Context,
	msg *nodev1.TenantCall,
	h *nodev1.Header,
) (*nodev1.TenantReply, error) {
	msg.Header = h
	answer, err := b.Grains.Ask(ctx, rpc.KindTenant, h.GetTenant(), h.GetTenant(), msg)
	if err != nil {
		return nil, err
	}
	reply, ok := answer.(*nodev1.TenantReply)
	if !ok || reply.GetResult() == nil {
		return nil, fmt.Errorf("%w: %T", rpc.ErrReply, answer)
	}
	if e := reply.GetError(); e != nil {
		return nil, rejection{rpc.DomainError(e)}
	}
	rpc.Warn(ctx, reply.GetWarnings()...)
	return reply, nil
}

// ChangeTenant sends the caller's tenant an operation that has no result.
func (b *Backend) ChangeTenant(ctx context.Context, msg *nodev1.TenantCall, key string) (*emptypb.Empty, error) {
	reply, err := b.AskTenant(ctx, msg, key)
	return &emptypb.Empty{}, rpc.Check(reply.GetDone(), err)
}

// ChangeGroupCall wraps a change of the group directory.
func ChangeGroupCall(change *nodev1.ChangeGroup) *nodev1.TenantCall {
	return &nodev1.TenantCall{Operation: &nodev1.TenantCall_ChangeGroup{ChangeGroup: change}}
}

// RequireUpgradeFor refuses a request that sets any option of a feature while a node of the previous
// release, which would ignore them, may serve it.
func (b *Backend) RequireUpgradeFor(feature kb.Feature, options ...string) error {
	if cmp.Or(options...) != "" && !b.Allows(feature) {
		return kb.UpgradeUnfinished()
	}
	return nil
}

// Classify returns the domain error in err. It logs any other error, and returns INTERNAL with the request id. It
// returns nil if the caller canceled.
func (b *Backend) Classify(ctx context.Context, spec connect.Spec, err error) *apierror.Error {
	err = rpc.PreferCause(ctx, err)
	if e, ok := errors.AsType[*apierror.Error](err); ok && e != nil {
		if _, known := rpc.Codes[e.Code]; known {
			return e
		}
	}
	if errors.Is(err, storeapi.ErrFull) {
		return apierror.StoreFullError()
	}
	if errors.Is(err, storeapi.ErrBucketUnavailable) {
		b.Log.WarnContext(ctx, "the bucket is unavailable",
			slog.String("method", spec.Procedure), slog.Any("error", err))
		return apierror.BucketUnavailableError()
	}
	late, cancelled := errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled)
	switch {
	case (errors.Is(err, storeapi.ErrUnavailable) || errors.Is(err, storeapi.ErrInDoubt)) && (ctx.Err() == nil || !late && !cancelled):
		// An in-doubt write here is of an unreferenced blob, so nothing has changed. The store's own timeout may have
		// passed, which is not the caller's deadline.
		b.Log.WarnContext(ctx, "storage is unavailable", slog.String("method", spec.Procedure), slog.Any("error", err))
		return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
			"Storage is temporarily unavailable. Retry later.").After(time.Second)
	case late, connect.CodeOf(err) == connect.CodeDeadlineExceeded:
		return apierror.Errorf(apierror.CodeDeadlineExceeded, apierror.ReasonDeadline,
			"The deadline was exceeded before the request completed.")
	case cancelled, connect.CodeOf(err) == connect.CodeCanceled:
		return nil
	case connect.CodeOf(err) == connect.CodeInvalidArgument: // a library's handler, such as reflection
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid, "The request is not valid.")
	}
	id := caller.FromContext(ctx).RequestID
	b.Log.ErrorContext(ctx, "internal error", slog.String("method", spec.Procedure),
		slog.String("request_id", id), slog.Any("error", err))
	return apierror.Errorf(apierror.CodeInternal, apierror.ReasonInternal,
		"Internal error. The server log has details under request id %s.", id).
		With("request_id", id)
}

// Forward sends an operation to the knowledge base that a request names, and takes its result
// out of the reply. key is as for AskKnowledgeBase.
func Forward[R any](ctx context.Context, s *Backend, req interface{ GetKnowledgeBase() string }, key string,
	result func(*nodev1.KnowledgeBaseReply) *R, msg *nodev1.KnowledgeBaseCall) (*R, error) {
	id, _, err := rpc.ParseKnowledgeBase("knowledge_base", req.GetKnowledgeBase())
	if err != nil {
		return nil, err
	}
	reply, err := s.AskKnowledgeBase(ctx, id, msg, key)
	return rpc.Result(result(reply), err)
}

// AskAs sends a read that is part of another call. It requires the role of procedure, the RPC that offers the same read.
func (b *Backend) AskAs(
	ctx context.Context,
	procedure, id string,
	msg *nodev1.KnowledgeBaseCall,
) (*nodev1.KnowledgeBaseReply, error) {
	if err := b.Auth.Reauthenticate(ctx); err != nil {
		return nil, err
	}
	h, err := caller.NewHeader(ctx, "")
	if err != nil {
		return nil, err
	}
	h.RequiredRole = caller.RequiredRole(procedure)
	return b.AskKnowledgeBaseWith(ctx, id, msg, h)
}

// AskTenantInternally sends a call whose proof the gateway has checked itself, such as a password or an app's code. The
// call is in the name of the member, if they are known by now.
func (b *Backend) AskTenantInternally(
	ctx context.Context,
	tenant string,
	call *nodev1.TenantCall,
) (*nodev1.TenantReply, error) {
	c := caller.FromContext(ctx)
	h := caller.SystemHeader(tenant)
	h.Principal = cmp.Or(c.Principal.Subject, h.GetPrincipal())
	h.RequestId = c.RequestID
	h.Remote = c.Remote

	reply, err := b.AskTenantWith(ctx, call, h)
	return reply, ExplainUnknownOperation(err)
}

// ExplainUnknownOperation explains the error of a tenant on a node of the previous release.
func ExplainUnknownOperation(err error) error {
	if apierror.Is(err, apierror.ReasonUnknownOperation) {
		return kb.UpgradeUnfinished()
	}
	return err
}
