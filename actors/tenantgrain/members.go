package tenantgrain

import (
	"slices"
	"strings"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// membership is the part that serves members and their sessions. It counts failed sign-ins for the whole cluster,
// because every gateway asks the one owner. A new owner starts counting again.
type membership struct {
	*base
	execute  func(grain.Call, *nodev1.Header, command)
	attempts tenant.AccountThrottle
}

func (g *tenantGrain) ensureMembership() *membership {
	if g.membership == nil {
		g.membership = &membership{base: &g.base, execute: g.execute, attempts: tenant.NewAccountThrottle()}
	}
	return g.membership
}

func adminOf(h *nodev1.Header) tenant.Admin {
	return tenant.Admin{Subject: h.GetPrincipal(), Grants: callerGrants(h)}
}

func grantsOf(list []*granaryv1.AccessGrant) []tenant.Grant {
	grants := make([]tenant.Grant, len(list))
	for i, g := range list {
		grants[i] = grantOf(g)
	}
	return grants
}

func (p *membership) invitationOf(link *nodev1.NewInvitation) tenant.Invitation {
	return tenant.Invitation{Digest: link.GetDigest(), Expires: p.cfg.Now().Add(link.GetTtl().AsDuration())}
}

func (p *membership) create(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_CreateMember) {
	r := op.CreateMember.GetRequest()
	m := tenant.Member{ID: op.CreateMember.GetId(), Email: r.GetEmail(), Created: p.cfg.Now()}
	if link := op.CreateMember.GetInvitation(); link != nil {
		m.Invitation = new(p.invitationOf(link))
	}

	p.execute(c, h, command{
		rule: func() ([]kb.Event, error) {
			return p.tenant.Members().AddMember(adminOf(h), m, grantsOf(r.GetGrants()), r.GetGroups())
		},
		reply: func() *nodev1.TenantReply { return p.memberReply(tenant.MemberPrefix + r.GetEmail()) },
		warn:  func(events []kb.Event) []string { return p.describeInheritance(tenant.NormalizeEmail(m.Email), events) },
	})
}

// change executes a command on the member with a name, and replies with the member.
func (p *membership) change(
	c grain.Call,
	h *nodev1.Header,
	name string,
	rule func(tenant.Member) ([]kb.Event, error),
) {
	p.execute(c, h, command{
		rule:  p.withMember(name, rule),
		reply: func() *nodev1.TenantReply { return p.memberReply(name) },

		replacesRoles: true,
	})
}

// withMember returns a rule that looks up a member first.
func (p *membership) withMember(name string, rule func(tenant.Member) ([]kb.Event, error)) func() ([]kb.Event, error) {
	return func() ([]kb.Event, error) {
		m, err := p.tenant.Members().Named(name)
		if err != nil {
			return nil, err
		}
		return rule(m)
	}
}

func (p *membership) update(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_UpdateMember) {
	r := op.UpdateMember
	switch strings.Join(r.GetUpdateMask().GetPaths(), ",") {
	case "email":
		p.changeAddress(c, h, r)
		return
	case "grants_from":
		p.moveGrants(c, h, r)
		return
	case "deactivated":
		p.setDeactivated(c, h, r)
		return
	}

	p.change(c, h, r.GetName(), func(m tenant.Member) (events []kb.Event, err error) {
		paths := slices.Compact(slices.Sorted(slices.Values(r.GetUpdateMask().GetPaths())))
		ofRoles := slices.DeleteFunc(slices.Clone(paths), func(path string) bool {
			return path != "grants" && path != "role" && path != "role_in_scopes"
		})
		if len(ofRoles) > 1 {
			return nil, apierror.InvalidField("update_mask", "must not have both "+ofRoles[0]+" and "+ofRoles[1])
		}

		role := tenant.Grant{Role: tenant.Role(r.GetRole()), AllDocuments: r.GetAllDocuments()}
		for _, path := range paths {
			var decided []kb.Event
			switch path {
			case "grants":
				decided, err = p.tenant.Members().SetMemberGrants(adminOf(h), m, grantsOf(r.GetGrants()))
			case "role":
				decided, err = p.tenant.Members().SetMemberRole(adminOf(h), m, role)
			case "role_in_scopes":
				decided, err = p.tenant.Members().SetMemberRoleInScopes(adminOf(h), m, role)
			case "groups":
				decided, err = p.tenant.Members().SetMemberGroups(adminOf(h), m, r.GetGroups())
			case "email", "deactivated", "grants_from":
				err = apierror.InvalidField("update_mask", "must have no other path beside "+path)
			default:
				err = apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonFieldMaskInvalid,
					"update_mask: %q cannot be changed", path).With("path", path)
			}
			if err != nil {
				return nil, err
			}
			events = append(events, decided...)
		}
		return events, nil
	})
}

func (p *membership) resetPassword(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_ResetMemberPassword) {
	r := op.ResetMemberPassword
	p.change(c, h, r.GetName(), func(m tenant.Member) ([]kb.Event, error) {
		events, err := p.tenant.Members().ResetPassword(adminOf(h), m, p.invitationOf(r.GetInvitation()), p.cfg.Now())
		reset := tenant.AccountEvent{Kind: tenant.PasswordReset, Admin: h.GetPrincipal()}
		return append(events, p.recordInHistory(m, reset)...), err
	})
}

func (p *membership) remove(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_DeleteMember) {
	var remaining []tenant.APIKey
	var endingLinks int
	var waysBack []string
	removed := doneReply()
	rule := func(m tenant.Member) ([]kb.Event, error) {
		endingLinks = p.tenant.Members().CountInvitationsBy(m.Subject(), p.cfg.Now())
		waysBack = p.describeWaysBack(m)
		removed.RemovedSubjects = p.tenant.Members().SubjectsOf(m.Email)

		events, keys := p.tenant.Members().RemoveMember(m), p.tenant.Members().KeysOfMember(m.Email)
		if !op.DeleteMember.GetAllowReturn() && p.cfg.Allows(kb.FeatureHandovers) {
			events = append(events, p.tenant.Members().KeepOut(m)...)
		}
		if !op.DeleteMember.GetRevokeApiKeys() {
			remaining = keys
			return events, nil
		}

		remaining = nil
		for _, k := range keys {
			// Revoking the provider's key would silently stop the deactivation of all later leavers.
			if tenant.HasSCIMRole(k.Grants) {
				remaining = append(remaining, k)
				continue
			}
			events = append(events, p.tenant.RevokeKey(k.ID)...)
		}
		return events, nil
	}

	p.execute(c, h, command{
		rule:  p.withMember(op.DeleteMember.GetName(), rule),
		reply: func() *nodev1.TenantReply { return removed },
		warn: func([]kb.Event) []string {
			return slices.Concat(describeRemainingKeys(remaining), describeEndingLinks(endingLinks), waysBack)
		},
	})
}

func (p *membership) repeatRevocation(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_RepeatMemberRevocation) {
	r := op.RepeatMemberRevocation
	p.execute(c, h, command{
		rule: func() ([]kb.Event, error) {
			lost, err := event.Decode(r.GetType(), r.GetData())
			if err != nil {
				return nil, apierror.InvalidField("data", "is not an event of this release")
			}
			return p.tenant.Members().RepeatMemberRevocation(lost), nil
		},
		reply: doneReply,

		isRepetition: true,
	})
}

func (p *membership) get(c grain.Call, _ *nodev1.Header, op *nodev1.TenantCall_GetMember) {
	reply := p.memberReply(op.GetMember.GetName())

	// The replies of writes are stored for retries, and must not outlast an erasure with a profile in them.
	if m, err := p.tenant.Members().Named(op.GetMember.GetName()); err == nil {
		reply.GetMember().GetMember().ScimAttributes = p.tenant.SCIM().UserOf(m).Attributes
	}
	p.answer(c, reply)
}

func (p *membership) list(c grain.Call, _ *nodev1.Header, op *nodev1.TenantCall_ListMembers) {
	after, ok := wire.ParseNameToken(op.ListMembers.GetPageToken())
	if !ok {
		p.answer(c, errorReply(wire.PageTokenError()))
		return
	}

	size := wire.PageSize(op.ListMembers.GetPageSize(), 1000)
	page, more := p.tenant.Members().SearchMembers(op.ListMembers.GetQuery(), after, size)
	out := &granaryv1.ListMembersResponse{}
	for _, m := range page {
		out.Members = append(out.Members, p.memberProto(m))
	}
	if more {
		out.NextPageToken = wire.FormatNameToken(page[len(page)-1].Email)
	}
	p.answer(c, &nodev1.TenantReply{Result: &nodev1.TenantReply_Members{Members: out}})
}

func (p *membership) memberReply(name string) *nodev1.TenantReply {
	m, err := p.tenant.Members().Named(name)
	if err != nil {
		return errorReply(err)
	}

	record := &nodev1.MemberRecord{Member: p.memberProto(m)}
	if m.Invitation != nil {
		record.Invitation = m.Invitation.Digest
	}
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_Member{Member: record}}
}

func (p *membership) memberProto(m tenant.Member) *granaryv1.Member {
	out := &granaryv1.Member{
		Name:            tenant.MemberPrefix + m.Email,
		Email:           m.Email,
		Grants:          accessGrants(p.tenant.GrantsOf(m.Email)),
		Groups:          p.tenant.Members().GroupsOfMember(m.Email),
		CreateTime:      wire.Timestamp(m.Created),
		CreatedBy:       m.CreatedBy,
		HasPassword:     m.PasswordHash != "",
		HasSecondFactor: m.SecondFactor != nil,
		LastSignInTime:  wire.Timestamp(m.LastSignIn),
		Subject:         m.Subject(),
		FormerEmails:    m.FormerEmails,
		Deactivated:     m.Deactivated,
		EarlierHolders:  earlierHolders(p.tenant, m),

		Provisioned:       p.tenant.SCIM().IsProvisioned(m),
		ProvisionedGroups: p.tenant.SCIM().GroupsOf(m),
	}
	for _, i := range m.Identities {
		out.Identities = append(out.Identities, identityProto(i))
	}
	for _, k := range p.tenant.Members().KeysOfMember(m.Email) {
		if !tenant.HasSCIMRole(k.Grants) { // clients offer to revoke these with the member
			out.ApiKeys = append(out.ApiKeys, "apiKeys/"+k.ID)
		}
	}
	if p.tenant.Members().HasValidInvitation(m, p.cfg.Now()) {
		out.InvitationExpireTime = wire.Timestamp(m.Invitation.Expires)
	}
	return out
}
