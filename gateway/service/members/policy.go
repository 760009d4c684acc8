package members

import (
	"context"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// GetSignInPolicy implements the service.
func (s members) GetSignInPolicy(
	ctx context.Context,
	req *v1.GetSignInPolicyRequest,
) (*v1.GetSignInPolicyResponse, error) {
	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_GetSignInPolicy{GetSignInPolicy: req}}
	reply, err := s.AskTenant(ctx, call, "")
	policy, err := rpc.Result(reply.GetSignInPolicy(), service.ExplainUnknownOperation(err))
	return &v1.GetSignInPolicyResponse{Policy: policy}, err
}

// UpdateSignInPolicy implements the service.
func (s members) UpdateSignInPolicy(
	ctx context.Context,
	req *v1.UpdateSignInPolicyRequest,
) (*v1.UpdateSignInPolicyResponse, error) {
	if req.GetPolicy().GetSso().GetRequired() && !s.Allows(kb.FeatureIdentities) {
		return nil, kb.UpgradeUnfinished()
	}
	if req.GetPolicy().GetRequireScim() && !s.Allows(kb.FeatureHandovers) {
		return nil, kb.UpgradeUnfinished()
	}

	author := caller.FromContext(ctx).Principal
	isProvidersUser := author.Identity.GetProviderVersion() != 0 && len(author.Identity.GetAddresses()) > 0
	if req.GetPolicy().GetRequireScim() && isProvidersUser && author.Member == "" {
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonSSOLockout,
			"This would lock you out, because you are not a member. Become one first, or use an admin API key.")
	}

	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_UpdateSignInPolicy{UpdateSignInPolicy: req.GetPolicy()}}
	reply, err := s.AskTenant(ctx, call, req.GetRequestId())
	policy, err := rpc.Result(reply.GetSignInPolicy(), service.ExplainUnknownOperation(err))
	return &v1.UpdateSignInPolicyResponse{Policy: policy}, err
}

// ResetMemberSecondFactor implements the service.
func (s members) ResetMemberSecondFactor(
	ctx context.Context,
	req *v1.ResetMemberSecondFactorRequest,
) (*v1.ResetMemberSecondFactorResponse, error) {
	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_ResetMemberSecondFactor{ResetMemberSecondFactor: req}}
	record, err := s.askForMember(ctx, call, rpc.TakeRequestID(&req.RequestId))
	return &v1.ResetMemberSecondFactorResponse{Member: record.GetMember()}, err
}
