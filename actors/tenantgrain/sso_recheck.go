package tenantgrain

import (
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// A recheck asks the provider about a member again. It happens only when their access is looked up, so an idle tenant
// needs no timer. The gateway that looks it up calls the provider, and this grain only gives out turns.

const (
	// recheckTurn is longer than a gateway spends on one. Providers may revoke a refresh token that is used twice.
	recheckTurn = time.Minute
	// recheckRetryDelay spares a provider that is unavailable.
	recheckRetryDelay = 5 * time.Second
)

// recheckState is that of one member.
type recheckState struct {
	next      time.Time // no turn begins before it
	hasFailed bool      // the last attempt found the provider unavailable
}

// isOutage reports whether the provider was unavailable a moment ago.
func (s recheckState) isOutage(now time.Time) bool {
	return s.hasFailed && now.Sub(s.next) < recheckTurn
}

// requestRecheck tells the gateway if a member's recheck is due.
func (p *singleSignOn) requestRecheck(m tenant.Member, out *nodev1.PersonAccess) {
	now := p.cfg.Now()
	if p.tenant.SSO().DueRefreshToken(m, now) == "" || p.tenant.State().Admits() != nil {
		return
	}

	state := p.rechecks[m.ID]
	if !now.Before(state.next) {
		out.Recheck = m.ID
	}

	// During an outage nobody waits, least of all an admin who has come with a password to repair it.
	_, isConfirmed := p.tenant.SSO().Confirmed(m, now)
	out.AwaitRecheck = !isConfirmed && !state.isOutage(now)
}

func (p *singleSignOn) beginRecheck(c grain.Call, _ *nodev1.Header, op *nodev1.TenantCall_BeginRecheck) {
	now := p.cfg.Now()
	m, _ := p.tenant.Members().FindID(op.BeginRecheck.GetMemberId())
	token, state := p.tenant.SSO().DueRefreshToken(m, now), p.rechecks[m.ID]
	if op.BeginRecheck.GetTrial() {
		token = m.RefreshToken()
	}

	turn := &nodev1.RecheckTurn{}
	if token != "" && !now.Before(state.next) {
		p.setRecheck(m.ID, recheckState{next: now.Add(recheckTurn), hasFailed: state.isOutage(now)})

		turn.Provider = wire.IdentityProviderWithSecret(p.tenant.SSO().IdentityProvider())
		turn.RefreshToken = string(token)
	}
	p.answer(c, &nodev1.TenantReply{Result: &nodev1.TenantReply_RecheckTurn{RecheckTurn: turn}})
}

func (p *singleSignOn) finishRecheck(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_FinishRecheck) {
	r := op.FinishRecheck
	result := tenant.Recheck{
		Used:         tenant.Secret(r.GetRefreshToken()),
		Rejected:     r.GetRejected(),
		Userinfo:     userinfoOf(r.GetConfirmation().GetUserinfo()),
		Confirmation: p.confirmationOf(r.GetConfirmation()),
	}
	if i := r.GetConfirmation().GetIdentity(); i != nil {
		result.Identity = new(identityOf(i))
	}

	delete(p.rechecks, r.GetMemberId())
	if !r.GetTrial() && !result.Rejected && result.Confirmation.Expires.IsZero() {
		p.setRecheck(r.GetMemberId(), recheckState{next: p.cfg.Now().Add(recheckRetryDelay), hasFailed: true})
	}

	p.execute(c, h, command{
		rule: func() ([]kb.Event, error) {
			m, _ := p.tenant.Members().FindID(r.GetMemberId())
			return p.tenant.SSO().FinishRecheck(m, result, p.cfg.Now()), nil
		},
		reply: doneReply,
	})
}

func (p *singleSignOn) setRecheck(memberID string, state recheckState) {
	if p.rechecks == nil {
		p.rechecks = make(map[string]recheckState)
	}
	p.rechecks[memberID] = state
}

func userinfoOf(info *nodev1.Userinfo) tenant.Userinfo {
	return tenant.Userinfo{
		Account:      info.GetAccount(),
		Groups:       info.GetGroups(),
		Roles:        info.GetRoles(),
		StatesGroups: info.GetStatesGroups(),
		StatesRoles:  info.GetStatesRoles(),
	}
}
