package tenancy

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// access serves granary.v1.AccessService.
type access struct{ *base }

// hasLLM reports whether the server or the caller's tenant has an LLM. It reports false if the tenant cannot be
// asked, because WhoAmI needs only the credential, and no question could be answered then.
func (s access) hasLLM(ctx context.Context) bool {
	if s.cfg.AnswersConfigured || !s.cfg.TenantLLMsAllowed {
		return s.cfg.AnswersConfigured
	}

	const timeout = 5 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	own, err := s.ResolveLLM(ctx, nil)
	return err == nil && own.GetSettings() != nil
}

// WhoAmI implements the service.
func (s access) WhoAmI(ctx context.Context, _ *v1.WhoAmIRequest) (*v1.WhoAmIResponse, error) {
	p := caller.FromContext(ctx).Principal
	out := &v1.WhoAmIResponse{
		Tenant:            rpc.TenantsPrefix + p.Tenant,
		Subject:           p.Subject,
		AnswersConfigured: p.MayChat() && s.hasLLM(ctx),
	}
	for _, g := range p.Grants {
		out.Grants = append(out.Grants, &v1.AccessGrant{
			Role:          string(g.Role),
			Workspace:     g.Workspace,
			KnowledgeBase: g.KnowledgeBase,
			AllDocuments:  g.AllDocuments,
		})
	}
	out.Scope = p.Claims.GetScope()
	out.Principals, out.GroupsIncomplete = p.Reader.GetPrincipals(), p.Reader.GetGroupsIncomplete()
	if p.KeyID != "" {
		out.ApiKey = rpc.ApiKeysPrefix + p.KeyID
	}
	if p.Member != "" {
		out.Member = tenant.MemberPrefix + p.Member
		out.PasswordSession = p.Session != "" && !p.Person.GetSso()
	}
	if !p.Expires.IsZero() {
		out.ExpireTime = timestamppb.New(p.Expires)
	}
	return out, nil
}

// CreateApiKey implements the service. The key is generated here, and the tenant's grain gets only its MAC.
func (s access) CreateApiKey(ctx context.Context, req *v1.CreateApiKeyRequest) (*v1.CreateApiKeyResponse, error) {
	if (req.GetCallsPerMinute() != 0 || req.GetCreateScopedTokens()) && !s.Allows(kb.FeatureScopedTokens) {
		return nil, kb.UpgradeUnfinished() // a tenant on an older node would ignore these fields
	}
	if req.GetActForMembers() && !s.Allows(kb.FeatureDelegatedKeys) {
		return nil, kb.UpgradeUnfinished()
	}
	if req.GetRequireMember() && !s.Allows(kb.FeatureMemberHeader) {
		return nil, kb.UpgradeUnfinished()
	}
	isSCIM := func(g *v1.AccessGrant) bool { return g.GetRole() == string(tenant.RoleSCIM) }
	if slices.ContainsFunc(req.GetGrants(), isSCIM) && !s.Allows(kb.FeatureSCIMRole) {
		return nil, kb.UpgradeUnfinished()
	}

	k, err := s.Auth.NewKey(caller.FromContext(ctx).Principal.Tenant)
	if err != nil {
		return nil, err
	}

	create := &nodev1.CreateKey{Request: req, Id: k.ID, Mac: k.MAC(s.cfg.KeyPepper)}
	if s.Allows(kb.FeatureIdentities) {
		create.CreatorEmail = caller.FromContext(ctx).Principal.PendingEmail()
	}
	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_CreateKey{CreateKey: create}}
	reply, err := s.AskTenant(ctx, call, rpc.TakeRequestID(&req.RequestId))
	if err := rpc.Check(reply.GetKey(), err); err != nil {
		return nil, err
	}
	if name := reply.GetKey().GetName(); name != rpc.ApiKeysPrefix+k.ID { // a retry, which returns the first request's key
		return nil, apierror.Errorf(
			apierror.CodeAlreadyExists,
			apierror.ReasonKeyExists,
			"This request already created API key %s. The key is returned only once: if you lost it, revoke the key and create a new one.",
			strings.TrimPrefix(name, rpc.ApiKeysPrefix),
		).With("api_key", name)
	}
	rpc.NoStore(ctx)
	return &v1.CreateApiKeyResponse{ApiKey: reply.GetKey(), Secret: k.Reveal()}, nil
}

// GetApiKey implements the service.
func (s access) GetApiKey(ctx context.Context, req *v1.GetApiKeyRequest) (*v1.GetApiKeyResponse, error) {
	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_GetKey{GetKey: req}}, "")
	return &v1.GetApiKeyResponse{ApiKey: reply.GetKey()}, rpc.Check(reply.GetKey(), err)
}

// ListApiKeys implements the service.
func (s access) ListApiKeys(ctx context.Context, req *v1.ListApiKeysRequest) (*v1.ListApiKeysResponse, error) {
	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_ListKeys{ListKeys: req}}, "")
	return rpc.Result(reply.GetKeys(), err)
}

// RevokeApiKey implements the service.
func (s access) RevokeApiKey(ctx context.Context, req *v1.RevokeApiKeyRequest) (*emptypb.Empty, error) {
	return s.ChangeTenant(
		ctx,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_RevokeKey{RevokeKey: req}},
		rpc.TakeRequestID(&req.RequestId),
	)
}

// SetRoleBinding implements the service.
func (s access) SetRoleBinding(ctx context.Context, req *v1.SetRoleBindingRequest) (*v1.SetRoleBindingResponse, error) {
	b := req.GetBinding()
	if !caller.ValidSubject(b.GetSubject()) || caller.IsReserved(b.GetSubject()) {
		return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "binding.subject", "The subject is invalid or reserved.")
	}
	if _, err := s.ChangeTenant(
		ctx,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_BindRole{BindRole: b}},
		req.GetRequestId(),
	); err != nil {
		return nil, err
	}
	return &v1.SetRoleBindingResponse{Binding: b}, nil
}

// RemoveRoleBinding implements the service.
func (s access) RemoveRoleBinding(ctx context.Context, req *v1.RemoveRoleBindingRequest) (*emptypb.Empty, error) {
	return s.ChangeTenant(
		ctx,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_UnbindRole{UnbindRole: req}},
		rpc.TakeRequestID(&req.RequestId),
	)
}

// ListRoleBindings implements the service.
func (s access) ListRoleBindings(
	ctx context.Context,
	req *v1.ListRoleBindingsRequest,
) (*v1.ListRoleBindingsResponse, error) {
	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_ListRoles{ListRoles: req}}, "")
	return rpc.Result(reply.GetRoles(), err)
}

func (s access) workspace(ctx context.Context, msg *nodev1.TenantCall, key string) (*v1.Workspace, error) {
	reply, err := s.AskTenant(ctx, msg, key)
	return rpc.Result(reply.GetWorkspace(), err)
}

// CreateWorkspace implements the service.
func (s access) CreateWorkspace(
	ctx context.Context,
	req *v1.CreateWorkspaceRequest,
) (*v1.CreateWorkspaceResponse, error) {
	w, err := s.workspace(
		ctx,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_CreateWorkspace{CreateWorkspace: req}},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &v1.CreateWorkspaceResponse{Workspace: w}, err
}

// GetWorkspace implements the service.
func (s access) GetWorkspace(ctx context.Context, req *v1.GetWorkspaceRequest) (*v1.GetWorkspaceResponse, error) {
	w, err := s.workspace(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_GetWorkspace{GetWorkspace: req}}, "")
	return &v1.GetWorkspaceResponse{Workspace: w}, err
}

// UpdateWorkspace implements the service.
func (s access) UpdateWorkspace(
	ctx context.Context,
	req *v1.UpdateWorkspaceRequest,
) (*v1.UpdateWorkspaceResponse, error) {
	w, err := s.workspace(
		ctx,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_UpdateWorkspace{UpdateWorkspace: req.GetWorkspace()}},
		req.GetRequestId(),
	)
	return &v1.UpdateWorkspaceResponse{Workspace: w}, err
}

// DeleteWorkspace implements the service.
func (s access) DeleteWorkspace(ctx context.Context, req *v1.DeleteWorkspaceRequest) (*emptypb.Empty, error) {
	return s.ChangeTenant(
		ctx,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_DeleteWorkspace{DeleteWorkspace: req}},
		rpc.TakeRequestID(&req.RequestId),
	)
}

// ListWorkspaces implements the service.
func (s access) ListWorkspaces(ctx context.Context, req *v1.ListWorkspacesRequest) (*v1.ListWorkspacesResponse, error) {
	reply, err := s.AskTenant(
		ctx,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_ListWorkspaces{ListWorkspaces: req}},
		"",
	)
	return rpc.Result(reply.GetWorkspaces(), err)
}
