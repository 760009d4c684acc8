package tenancy

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"

	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/console/signin"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// BeginTestSignIn implements the service.
func (s identityProviders) BeginTestSignIn(
	ctx context.Context,
	req *v1.BeginTestSignInRequest,
) (*v1.BeginTestSignInResponse, error) {
	provider := req.GetIdentityProvider()
	if err := s.complete(ctx, provider); err != nil {
		return nil, err
	}
	if provider.GetPreset() == "" {
		return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonProviderInvalid,
			"A test sign-in needs a preset, such as oidc.")
	}

	tenantID := caller.FromContext(ctx).Principal.Tenant
	attempt := auth.NewTestAttempt(tenantID, provider, signin.RedirectURI(s.cfg.BaseURL(ctx), tenantID))
	sealed, err := attempt.Seal(s.cfg.KeyPepper)

	rpc.NoStore(ctx)
	return &v1.BeginTestSignInResponse{AuthorizationUrl: attempt.AuthorizationURL(provider), Attempt: sealed}, err
}

// FinishTestSignIn implements the service.
func (s identityProviders) FinishTestSignIn(
	ctx context.Context,
	req *v1.FinishTestSignInRequest,
) (*v1.FinishTestSignInResponse, error) {
	attempt, err := auth.OpenAttempt(req.GetAttempt(), s.cfg.KeyPepper)
	if err := cmp.Or(s.checkAllowed(), err); err != nil {
		return nil, err
	}
	if attempt.Tested == nil || attempt.Tenant != caller.FromContext(ctx).Principal.Tenant {
		return nil, tenant.SSOFailedError("This is not a test sign-in of this tenant.")
	}

	rpc.NoStore(ctx)
	person, err := s.cfg.Providers.FinishSignIn(ctx, attempt, attempt.Tested, req.GetCallbackUrl())
	if e, ok := errors.AsType[*apierror.Error](err); ok && e.Reason == apierror.ReasonSSORejected {
		return &v1.FinishTestSignInResponse{Claims: encodeClaims(person.Claims), Rejection: e.Message}, nil
	}
	if err != nil {
		return nil, err
	}

	preview := &nodev1.TenantCall_PreviewSignIn{PreviewSignIn: &nodev1.PreviewSignIn{
		Identity:    person.Confirmation.GetIdentity(),
		DefaultRole: attempt.Tested.GetDefaultRole(),
	}}
	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: preview}, "")
	out, err := rpc.Result(reply.GetSignInPreview(), err)
	if err != nil {
		return nil, err
	}

	out.Claims = encodeClaims(person.Claims)
	out.Warnings = person.Warnings
	return out, nil
}

func encodeClaims(claims map[string]any) map[string]string {
	encoded := make(map[string]string, len(claims))
	for name, value := range claims {
		// An admin may copy a group such as R&D from here.
		var text strings.Builder
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false)
		if encoder.Encode(value) == nil {
			encoded[name] = strings.TrimSpace(text.String())
		}
	}
	return encoded
}
