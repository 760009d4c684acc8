package members

import (
	"context"
	"fmt"
	"strings"
	"time"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/secondfactor"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// PrepareSecondFactor implements the service.
func (s sessions) PrepareSecondFactor(
	ctx context.Context,
	req *v1.PrepareSecondFactorRequest,
) (*v1.PrepareSecondFactorResponse, error) {
	if !s.Allows(kb.FeatureAccounts) {
		return nil, kb.UpgradeUnfinished()
	}
	proof, err := s.checkWithoutSession(ctx, req)
	if err != nil {
		return nil, err
	}

	account := fmt.Sprintf("%s (%s)", proof.GetEmail(), caller.FromContext(ctx).Principal.Tenant)
	setup, err := s.codesOf(proof).NewSetup(account)
	if err != nil {
		return nil, err
	}

	rpc.NoStore(ctx)
	return &v1.PrepareSecondFactorResponse{
		Id:     setup.ID,
		Secret: setup.Secret,
		Uri:    setup.URI,
		QrCode: setup.QRCode,
	}, nil
}

// checkWithoutSession checks the link or the password of a request that starts no session.
func (s sessions) checkWithoutSession(ctx context.Context, req *v1.PrepareSecondFactorRequest) (*signIn, error) {
	if req.GetInvitationToken() != "" {
		return s.checkInvitation(ctx, req.GetInvitationToken())
	}

	proof, err := s.checkPassword(ctx, req.GetTenant(), req.GetEmail(), req.GetPassword())
	if err != nil {
		return nil, err
	}
	_, err = s.AskTenantInternally(ctx, caller.FromContext(ctx).Principal.Tenant, &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_RefundSignIn{RefundSignIn: &nodev1.RefundSignIn{Email: proof.GetEmail()}},
	})
	return proof, err
}

// ChangeSecondFactor implements the service.
func (s sessions) ChangeSecondFactor(
	ctx context.Context,
	req *v1.ChangeSecondFactorRequest,
) (*v1.ChangeSecondFactorResponse, error) {
	proof, err := s.checkPassword(ctx, req.GetTenant(), req.GetEmail(), req.GetPassword())
	if err != nil {
		return nil, err
	}

	var recoveryCodes []string
	proof.SecondFactorChange = &nodev1.SecondFactorChange{} // removes it
	switch {
	case req.GetNewSecondFactor() != nil:
		proof.SecondFactorChange, recoveryCodes = s.confirmSecondFactor(proof, req.GetNewSecondFactor())
	case req.GetNewRecoveryCodes():
		recoveryCodes, proof.SecondFactorChange.RecoveryCodes = s.codesOf(proof).NewRecoveryCodes()
	}

	session, err := s.start(ctx, proof, req.GetCode())
	if err != nil {
		return nil, err
	}
	return &v1.ChangeSecondFactorResponse{Session: session, RecoveryCodes: recoveryCodes}, nil
}

// confirmSecondFactor returns the change that sets a second factor, and its recovery codes. The tenant rejects the
// change if the code is wrong.
func (s sessions) confirmSecondFactor(proof *signIn, f *v1.NewSecondFactor) (*nodev1.SecondFactorChange, []string) {
	codes := s.codesOf(proof)
	recoveryCodes, digests := codes.NewRecoveryCodes()
	step := codes.Step(f.GetId(), f.GetCode(), time.Now())
	return &nodev1.SecondFactorChange{Id: f.GetId(), Step: step, RecoveryCodes: digests}, recoveryCodes
}

// checkCode compares a code with a member's second factor. The result goes only to the tenant, which counts the guess
// before anybody learns whether it was right.
func (s sessions) checkCode(proof *signIn, code string) *nodev1.CodeProof {
	id := proof.member.GetSecondFactor()
	if id == "" || strings.TrimSpace(code) == "" {
		return nil
	}

	codes := s.codesOf(proof)
	return &nodev1.CodeProof{
		SecondFactor: id,
		Step:         codes.Step(id, code, time.Now()),
		RecoveryCode: codes.RecoveryDigest(code),
	}
}

func (s sessions) codesOf(proof *signIn) secondfactor.Codes {
	return secondfactor.Codes{Pepper: s.cfg.Pepper, Member: proof.member.GetMemberId()}
}
