package tenantgrain

import (
	"slices"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

var accountEventKinds = map[tenant.AccountEventKind]granaryv1.AccountEventKind{
	tenant.PasswordReset:     granaryv1.AccountEventKind_ACCOUNT_EVENT_KIND_PASSWORD_RESET,
	tenant.SecondFactorReset: granaryv1.AccountEventKind_ACCOUNT_EVENT_KIND_SECOND_FACTOR_RESET,
	tenant.LinkUsed:          granaryv1.AccountEventKind_ACCOUNT_EVENT_KIND_LINK_USED,
}

// recordInHistory decides to show a member what is happening now. During an upgrade it records nothing, so that links
// keep working.
func (p *membership) recordInHistory(m tenant.Member, e tenant.AccountEvent) []kb.Event {
	if !p.cfg.Allows(kb.FeatureAccounts) {
		return nil
	}

	e.Time = p.cfg.Now()
	return []kb.Event{m.Record(e)}
}

func (p *membership) getAccount(c grain.Call, _ *nodev1.Header, op *nodev1.TenantCall_GetAccount) {
	out := &granaryv1.GetAccountResponse{}
	if m, found := p.tenant.Members().Find(op.GetAccount.GetEmail()); found {
		out.Account = p.accountProto(m, op.GetAccount.GetSession())
	}
	p.answer(c, &nodev1.TenantReply{Result: &nodev1.TenantReply_Account{Account: out}})
}

func (p *membership) accountProto(m tenant.Member, currentSession string) *granaryv1.Account {
	out := &granaryv1.Account{
		Email:                m.Email,
		HasPassword:          m.PasswordHash != "",
		SecondFactorRequired: p.tenant.Members().RequiresSecondFactor(),
	}
	if m.SecondFactor != nil {
		out.HasSecondFactor = true
		out.RecoveryCodesLeft = int32(len(m.SecondFactor.RecoveryCodes))
	}

	for _, s := range slices.Backward(m.Sessions) {
		if !s.IsValid(p.cfg.Now()) {
			continue
		}
		out.Sessions = append(out.Sessions, &granaryv1.AccountSession{
			Id:          s.ID(),
			Current:     s.Digest == currentSession,
			Client:      s.Client,
			IpAddress:   s.Address,
			CreateTime:  wire.Timestamp(s.Created),
			LastUseTime: wire.Timestamp(s.LastUsed),
			ExpireTime:  wire.Timestamp(s.Expires),
		})
	}

	for _, e := range slices.Backward(m.History) {
		out.Events = append(out.Events, &granaryv1.AccountEvent{
			Kind:      accountEventKinds[e.Kind],
			Time:      wire.Timestamp(e.Time),
			Admin:     e.Admin,
			IpAddress: e.Address,
		})
	}
	return out
}

func (p *membership) revokeSessions(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_RevokeSessions) {
	r := op.RevokeSessions
	matches := func(s tenant.Session) bool {
		if r.GetRequest().GetOthers() {
			return s.Digest != r.GetSession()
		}
		return s.ID() == r.GetRequest().GetId()
	}

	p.execute(c, h, command{
		rule: func() ([]kb.Event, error) {
			m, _ := p.tenant.Members().Find(r.GetEmail())
			return m.EndSessions(matches), nil
		},
		reply: doneReply,
		warn:  warnIfUnmatched("Nothing was ended: you have no such session."),
	})
}
