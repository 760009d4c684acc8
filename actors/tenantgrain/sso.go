package tenantgrain

import (
	"cmp"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The changes that tokens may record for one account. They count against no rate limit of the tenant, so this keeps two
// programs whose tokens disagree from flooding the journal.
const (
	recordBurst    = 20
	recordInterval = time.Minute
)

// singleSignOn is the part that serves the tenant's identity provider, and says who the person behind a credential is.
type singleSignOn struct {
	*base
	execute  func(grain.Call, *nodev1.Header, command)
	records  tenant.Throttle
	rechecks map[string]recheckState // by member id; only those that are in flight or have failed
}

func (g *tenantGrain) ensureSSO() *singleSignOn {
	if g.sso == nil {
		g.sso = &singleSignOn{
			base:    &g.base,
			execute: g.execute,
			records: tenant.Throttle{Burst: recordBurst, Interval: recordInterval},
		}
	}
	return g.sso
}

func (p *singleSignOn) recordToken(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_RecordIdentity) {
	i := op.RecordIdentity
	p.execute(c, h, command{
		rule: func() ([]kb.Event, error) {
			events := p.tenant.SSO().RecordToken(identityOf(i), i.GetProviderVersion(), p.cfg.Now())
			if len(events) == 0 {
				return nil, nil
			}
			return events, p.records.Charge(i.GetAccount(), p.cfg.Now())
		},
		reply: doneReply,
	})
}

func (p *singleSignOn) startSession(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_StartSsoSession) {
	r := op.StartSsoSession
	session := tenant.Session{
		Digest:      r.GetSession(),
		Expires:     wire.TimeOf(r.GetExpireTime()),
		IdleTimeout: r.GetIdleTimeout().AsDuration(),
		LastUsed:    p.cfg.Now(),
		Created:     p.cfg.Now(),
		Client:      r.GetClient(),
		Address:     h.GetRemote(),
	}
	identity, confirmation := identityOf(r.GetConfirmation().GetIdentity()), p.confirmationOf(r.GetConfirmation())

	p.execute(c, h, command{
		rule: func() ([]kb.Event, error) {
			events, err := p.tenant.SSO().StartSession(identity, confirmation, r.GetNewMemberId(), session)
			return events, cmp.Or(err, p.records.Charge("sign-in "+identity.Account, p.cfg.Now()))
		},
		reply: func() *nodev1.TenantReply {
			access := &nodev1.Access{Person: &nodev1.PersonAccess{}}
			p.addSession(session.Digest, access)
			return &nodev1.TenantReply{Result: &nodev1.TenantReply_Access{Access: access}}
		},
	})
}

func (p *singleSignOn) preview(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_PreviewSignIn) {
	r := op.PreviewSignIn
	identity := identityOf(r.GetIdentity())
	identity.Own = true // settings that are not saved have no version

	admission, err := p.tenant.SSO().Preview(identity, tenant.Role(r.GetDefaultRole()), h.GetPrincipal())
	out := &granaryv1.FinishTestSignInResponse{
		Member:      admission.Member.Email,
		IsNewMember: admission.IsNew,
		Grants:      accessGrants(admission.Grants),
		Principals:  admission.Principals,
	}
	if err != nil {
		out.Rejection = wire.ErrorProto(err).GetMessage()
	}
	p.answer(c, &nodev1.TenantReply{Result: &nodev1.TenantReply_SignInPreview{SignInPreview: out}})
}

func (p *singleSignOn) relink(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_RelinkMembers) {
	r := op.RelinkMembers
	out := &granaryv1.RelinkMembersResponse{}

	p.execute(c, h, command{
		rule: func() ([]kb.Event, error) {
			events, err := p.tenant.SSO().Relink(adminOf(h), r.GetName(), r.GetForgetGroups(), p.cfg.Now())
			out.Count = int32(len(events))
			return events, err
		},
		reply: func() *nodev1.TenantReply {
			return &nodev1.TenantReply{Result: &nodev1.TenantReply_Relinked{Relinked: out}}
		},
		warn: func(events []kb.Event) []string {
			if len(events) == 0 {
				return warningf("Nothing was changed: there is no link to an account.")
			}
			return warningf(
				"This change may widen access: a rule that denies a group of an old account stops applying " +
					"unless the new account has that group too.",
			)
		},
	})
}

func identityOf(i *nodev1.Identity) tenant.Identity {
	return tenant.Identity{
		Issuer:           i.GetIssuer(),
		Own:              i.GetProviderVersion() != 0,
		Account:          i.GetAccount(),
		Subject:          i.GetSubject(),
		Email:            i.GetEmail(),
		Addresses:        i.GetAddresses(),
		Groups:           i.GetGroups(),
		GroupsIncomplete: i.GetGroupsIncomplete(),
		Roles:            i.GetRoles(),
		Workspace:        i.GetWorkspace(),
		Issued:           wire.TimeOf(i.GetIssueTime()),
	}
}

func (p *singleSignOn) confirmationOf(c *nodev1.Confirmation) tenant.Confirmation {
	out := tenant.Confirmation{
		Time:            p.cfg.Now(),
		ProviderVersion: c.GetIdentity().GetProviderVersion(),
		RefreshToken:    tenant.Secret(c.GetRefreshToken()),
	}
	if c.GetLifetime() != nil {
		out.Expires = out.Time.Add(c.GetLifetime().AsDuration())
	}
	return out
}

func identityProto(i tenant.Identity) *granaryv1.MemberIdentity {
	out := &granaryv1.MemberIdentity{
		Issuer:           i.Issuer,
		Groups:           i.Groups,
		GroupsIncomplete: i.GroupsIncomplete,
		Roles:            i.Roles,
	}
	if i.Account != "" {
		out.Subject = i.Subject
	}
	if i.Confirmation != nil {
		out.ExpireTime = wire.Timestamp(i.Confirmation.Expires)
	}
	return out
}
