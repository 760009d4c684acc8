package rewind

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/tenantgrain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// subjectOf names what an event grants or revokes. A later event with the same subject overrides
// an earlier one. The result is empty for other events.
func subjectOf(event kb.Event) string {
	switch e := event.(type) {
	case *tenant.KeyRevoked:
		return "API key " + e.ID
	case *tenant.MemberRemoved:
		return "member " + e.ID
	case *tenant.MemberAddressChanged: // later changes depend on each of them
		return fmt.Sprintf("address of member %s at %d", e.ID, e.Time.UnixNano())
	case *tenant.MemberDeactivationSet:
		return "deactivation of member " + e.ID
	case *tenant.PeriodSet:
		return fmt.Sprintf("address of member %s until %d", e.Period.Holder, e.Period.Until.UnixMilli())
	case *tenant.LeaverRecorded:
		return "leaver " + e.Leaver.ID
	case *tenant.SCIMPolicySet:
		return "requirement of SCIM"
	case *tenant.IdentityRecorded:
		return fmt.Sprintf("account of member %s at %q", e.ID, e.Identity.Issuer)
	case *tenant.IdentityRevoked:
		return "single sign-on of member " + e.ID
	case *tenant.IdentitiesUnlinked:
		return "accounts of member " + e.ID
	case *tenant.SSOPolicySet:
		return "requirement of single sign-on"
	case *tenant.CredentialsSet:
		return "password of member " + e.ID
	case *tenant.SessionEnded:
		return "session " + e.Digest
	case *tenant.AppTokenRotated:
		return "connected app " + e.ID
	case *tenant.AppDisconnected:
		return "connected app " + e.ID
	case *tenant.SecondFactorSet:
		return "second factor of member " + e.ID
	case *tenant.CodeUsed: // a part of the digest tells the recovery codes apart, and may be logged
		return fmt.Sprintf("code %.8q of member %s", e.RecoveryCode, e.Email)
	case *tenant.AccountEventRecorded:
		return fmt.Sprintf("%s of member %s at %d", e.Event.Kind, e.ID, e.Event.Time.UnixNano())
	case *tenant.SignInPolicySet:
		return "sign-in policy"
	case *tenant.ReviewSettingsSet:
		return "review settings"
	case *tenant.RoleBound:
		return bindingSubject(e.Binding)
	case *tenant.RoleUnbound:
		return bindingSubject(e.Binding)
	case *tenant.LLMSet, *tenant.LLMRemoved:
		return "LLM"
	case *tenant.IdentityProviderSet, *tenant.IdentityProviderRemoved:
		return "identity provider"
	case *tenant.Suspended, *tenant.Resumed:
		return "suspension"
	case *tenant.DeleteRequested, *tenant.Undeleted:
		return "deletion"
	}
	return ""
}

func bindingSubject(b tenant.Binding) string {
	return fmt.Sprintf("role of %q in workspace %q, knowledge base %q",
		b.Subject, b.Grant.Workspace, b.Grant.KnowledgeBase)
}

// lostDeletion is the reason of the suspension that stands in for a lost deletion.
const lostDeletion = "The deletion of this tenant was lost when the database went back in time. Delete it again."

// errRefused wraps a tenant's permanent rejection of a call.
var errRefused = errors.New("refused")

// reapply repeats a lost change if it took access away, and reports whether it did.
func (r *Recovery) reapply(ctx context.Context, c change) (bool, error) {
	call := &nodev1.TenantCall{}
	switch e := c.event.(type) {
	case *tenant.KeyRevoked:
		call.Operation = &nodev1.TenantCall_RevokeKey{RevokeKey: &granaryv1.RevokeApiKeyRequest{Name: e.ID}}
	case tenant.MemberRevocation:
		data, err := json.Marshal(e)
		if err != nil {
			return false, err
		}
		call.Operation = &nodev1.TenantCall_RepeatMemberRevocation{
			RepeatMemberRevocation: &nodev1.RepeatMemberRevocation{Type: e.Type(), Data: data},
		}
	case *tenant.SignInPolicySet:
		if !e.RequireSecondFactor {
			return false, nil
		}
		call.Operation = &nodev1.TenantCall_UpdateSignInPolicy{
			UpdateSignInPolicy: &granaryv1.SignInPolicy{RequireSecondFactor: true},
		}
	case *tenant.RoleUnbound:
		call.Operation = &nodev1.TenantCall_UnbindRole{UnbindRole: &granaryv1.RemoveRoleBindingRequest{
			Subject:       e.Binding.Subject,
			Workspace:     e.Binding.Grant.Workspace,
			KnowledgeBase: e.Binding.Grant.KnowledgeBase,
		}}
	case *tenant.RoleBound:
		if lowers, err := r.lowersRole(ctx, c.tenant, e.Binding); !lowers {
			return false, err
		}
		g := e.Binding.Grant
		call.Operation = &nodev1.TenantCall_BindRole{BindRole: &granaryv1.RoleBinding{
			Subject: e.Binding.Subject,
			Grant: &granaryv1.AccessGrant{
				Role:          string(g.Role),
				Workspace:     g.Workspace,
				KnowledgeBase: g.KnowledgeBase,
			},
		}}
	case *tenant.LLMSet: // it took the documents away from the previous provider
		call.Operation = &nodev1.TenantCall_SetLlm{SetLlm: tenantgrain.SetLLMRequest(e.LLM)}
	case *tenant.LLMRemoved:
		call.Operation = &nodev1.TenantCall_DeleteLlm{DeleteLlm: &granaryv1.DeleteLlmRequest{}}
	case *tenant.IdentityProviderSet, *tenant.IdentityProviderRemoved: // both end the previous provider's tokens
		call = tenantgrain.RepeatProviderChange(e)
	case *tenant.ReviewSettingsSet:
		return r.narrowReview(ctx, c.tenant, e.ReviewSettings)
	case *tenant.Suspended:
		return true, r.suspend(ctx, c.tenant, e.Reason)
	case *tenant.DeleteRequested:
		return true, r.suspend(ctx, c.tenant, lostDeletion)
	default:
		return false, nil
	}
	_, err := r.ask(ctx, c.tenant, call)
	return true, err
}

// narrowReview repeats what lost settings took away. The entries of the answer log that they reject stay hidden until
// they expire, or until the next change of the settings erases them.
func (r *Recovery) narrowReview(ctx context.Context, tenantID string, lost tenant.ReviewSettings) (bool, error) {
	get := &nodev1.TenantCall_GetReviewSettings{GetReviewSettings: &granaryv1.GetReviewSettingsRequest{}}
	reply, err := r.ask(ctx, tenantID, &nodev1.TenantCall{Operation: get})
	narrowed, changed := tenantgrain.ReviewSettingsOf(reply.GetReviewSettings()).NarrowTo(lost)
	if err != nil || !changed {
		return false, err
	}

	update := &nodev1.TenantCall_UpdateReviewSettings{UpdateReviewSettings: tenantgrain.ReviewSettingsProto(narrowed)}
	_, err = r.ask(ctx, tenantID, &nodev1.TenantCall{Operation: update})
	return true, err
}

// lowersRole reports whether b replaces a higher role.
func (r *Recovery) lowersRole(ctx context.Context, tenantID string, b tenant.Binding) (bool, error) {
	reply, err := r.ask(ctx, tenantID, &nodev1.TenantCall{Operation: &nodev1.TenantCall_ListRoles{
		ListRoles: &granaryv1.ListRoleBindingsRequest{Subject: b.Subject, PageSize: 1000}}})
	return slices.ContainsFunc(reply.GetRoles().GetBindings(), func(now *granaryv1.RoleBinding) bool {
		g := now.GetGrant()
		return g.GetWorkspace() == b.Grant.Workspace && g.GetKnowledgeBase() == b.Grant.KnowledgeBase &&
			!b.Grant.Role.Covers(tenant.Role(g.GetRole()))
	}), err
}

// suspend suspends a tenant. If the tenant was lost too, it is created first, because its tokens
// would otherwise create it as an active one.
func (r *Recovery) suspend(ctx context.Context, tenant, reason string) error {
	call := &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_SuspendTenant{SuspendTenant: &granaryv1.SuspendTenantRequest{Reason: reason}},
	}
	reply, err := r.ask(ctx, tenant, call)
	if reply.GetError().GetReason() != apierror.ReasonTenantNotFound {
		return err
	}
	_, err = r.ask(
		ctx,
		tenant,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_CreateTenant{CreateTenant: &granaryv1.CreateTenantRequest{}}},
	)
	if err == nil || errors.Is(err, errRefused) {
		_, err = r.ask(ctx, tenant, call)
	}
	return err
}

func (r *Recovery) ask(ctx context.Context, tenant string, call *nodev1.TenantCall) (*nodev1.TenantReply, error) {
	ctx, cancel := context.WithTimeout(ctx, grain.AskTimeout)
	defer cancel()
	call.Header = grain.InternalHeader(tenant)
	answer, err := r.env.Tenants.Ask(ctx, grain.KindTenant, tenant, tenant, call)
	reply, _ := answer.(*nodev1.TenantReply)
	if e := reply.GetError(); e != nil {
		err = fmt.Errorf("%w: %s", errRefused, e.GetMessage())
	}
	return reply, err
}
