package tenancy

import (
	"cmp"
	"context"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// CreatePublicKey implements the service.
func (s access) CreatePublicKey(
	ctx context.Context,
	req *v1.CreatePublicKeyRequest,
) (*v1.CreatePublicKeyResponse, error) {
	if s.cfg.CheckScopeFilter == nil {
		return nil, apierror.Errorf(apierror.CodeUnimplemented, apierror.ReasonUnknownOperation,
			"Public keys are not enabled on this server.")
	}
	k, err := s.Auth.NewKey(caller.FromContext(ctx).Principal.Tenant) // only its id is used
	if err := cmp.Or(
		err,
		checkOrigins("limits", req.GetLimits().GetAllowedOrigins()),
		s.cfg.CheckScopeFilter(req.GetFilter()),
	); err != nil {
		return nil, err
	}

	// The key stores an ordinary filter, which nodes of every release enforce.
	if req.GetExcludeDrafts() {
		req.Filter = withoutDrafts(req.GetFilter())
		if err := s.cfg.CheckScopeFilter(req.GetFilter()); err != nil {
			return nil, err
		}
	}

	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_CreatePublicKey{
		CreatePublicKey: &nodev1.CreatePublicKey{Request: req, Id: k.ID}}}, rpc.TakeRequestID(&req.RequestId))
	if err := rpc.Check(reply.GetKey(), err); err != nil {
		return nil, err
	}

	// The key exists by now, so the caller must get it even if its documents cannot be read.
	out := &v1.CreatePublicKeyResponse{ApiKey: reply.GetKey()}
	if err := s.describeExposure(ctx, req, out); err != nil {
		out.Warnings = append(
			out.Warnings,
			"The fields and drafts that the key shows could not be listed; check them with a search before you publish it.",
		)
	}
	return out, nil
}

// UpdatePublicKey implements the service.
func (s access) UpdatePublicKey(
	ctx context.Context,
	req *v1.UpdatePublicKeyRequest,
) (*v1.UpdatePublicKeyResponse, error) {
	if err := checkOrigins("limits", req.GetLimits().GetAllowedOrigins()); err != nil {
		return nil, err
	}
	reply, err := s.AskTenant(
		ctx,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_UpdatePublicKey{UpdatePublicKey: req}},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &v1.UpdatePublicKeyResponse{ApiKey: reply.GetKey()}, rpc.Check(reply.GetKey(), err)
}
