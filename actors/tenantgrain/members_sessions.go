package tenantgrain

import (
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

func (p *membership) beginSignIn(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_BeginSignIn) {
	m, err := p.findCandidate(h, op.BeginSignIn)
	if err != nil {
		p.answer(c, errorReply(err))
		return
	}

	candidate := &nodev1.SignInCandidate{
		Email:        m.Email,
		Subject:      m.Subject(),
		MemberId:     m.ID,
		PasswordHash: m.PasswordHash,
		Since:        wire.Timestamp(p.tenant.Since()),
	}
	if m.SecondFactor != nil {
		candidate.SecondFactor = m.SecondFactor.ID
	}
	p.answer(c, &nodev1.TenantReply{Result: &nodev1.TenantReply_SignInCandidate{SignInCandidate: candidate}})
}

// findCandidate returns the zero member for an unknown address, so that the gateway does the same work for it.
func (p *membership) findCandidate(h *nodev1.Header, r *nodev1.BeginSignIn) (tenant.Member, error) {
	if r.GetInvitation() != "" {
		return p.tenant.Members().Invitee(r.GetInvitation(), p.cfg.Now())
	}

	m, _ := p.tenant.Members().Find(r.GetEmail())
	return m, p.attempts.Charge(r.GetEmail(), h.GetRemote(), p.cfg.Now())
}

func (p *membership) startSession(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_StartSession) {
	r := op.StartSession
	if r.GetInvitation() == "" {
		p.attempts.Refund(r.GetEmail(), h.GetRemote())
	}

	var wrongCode error
	p.execute(c, h, command{
		rule: func() ([]kb.Event, error) {
			events, err := p.tenant.Members().StartSession(p.signInOf(h, r))
			if err != nil && len(events) > 0 {
				wrongCode = err
				return events, nil
			}

			if m, _ := p.tenant.Members().Find(r.GetEmail()); r.GetInvitation() != "" {
				use := tenant.AccountEvent{Kind: tenant.LinkUsed, Address: h.GetRemote()}
				events = append(events, p.recordInHistory(m, use)...)
			}
			return events, err
		},
		reply: func() *nodev1.TenantReply {
			if wrongCode != nil {
				return errorReply(wrongCode)
			}
			return doneReply()
		},
	})
}

func (p *membership) signInOf(h *nodev1.Header, r *nodev1.StartSession) tenant.SignIn {
	out := tenant.SignIn{
		Email:           r.GetEmail(),
		PasswordHash:    r.GetPasswordHash(),
		Invitation:      r.GetInvitation(),
		NewPasswordHash: r.GetNewPasswordHash(),
		Session: tenant.Session{
			Digest:      r.GetSession(),
			Expires:     wire.TimeOf(r.GetExpireTime()),
			IdleTimeout: r.GetIdleTimeout().AsDuration(),
			LastUsed:    p.cfg.Now(),
		},
	}
	if p.cfg.Allows(kb.FeatureAccounts) {
		out.Session.Created = out.Session.LastUsed
		out.Session.Client = r.GetClient()
		out.Session.Address = h.GetRemote()
	}

	if code := r.GetCode(); code != nil {
		out.Code = &tenant.CodeProof{
			SecondFactor: code.GetSecondFactor(),
			Step:         code.GetStep(),
			RecoveryCode: code.GetRecoveryCode(),
		}
	}
	if change := r.GetSecondFactorChange(); change != nil {
		out.Change = &tenant.SecondFactorChange{
			ID:            change.GetId(),
			Step:          change.GetStep(),
			RecoveryCodes: change.GetRecoveryCodes(),
		}
	}
	return out
}

func (p *membership) refundSignIn(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_RefundSignIn) {
	p.attempts.Refund(op.RefundSignIn.GetEmail(), h.GetRemote())
	p.answer(c, doneReply())
}

func (p *membership) renewSession(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_RenewSession) {
	p.execute(c, h, command{
		rule: func() ([]kb.Event, error) {
			return p.tenant.Members().RenewSession(op.RenewSession.GetSession(), p.cfg.Now()), nil
		},
		reply: doneReply,
	})
}

func (p *membership) endSession(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_EndSession) {
	p.execute(c, h, command{
		rule:  func() ([]kb.Event, error) { return p.tenant.Members().EndSession(op.EndSession.GetSession()), nil },
		reply: doneReply,
	})
}
