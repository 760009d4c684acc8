package tenant

import (
	"testing"

	"granary.dev/granary/internal/domain/apierror"
)

func TestAnAdminSignsInUnderNewSettingsBeforeGivingUpHerPassword_M9(t *testing.T) {
	tm := newProvisionedTeam(t)
	sso := tm.tenant.SSO()
	tm.apply(tm.signOn("u1", adaEmail))
	tm.tenant.members.change(adaEmail, func(m *Member) { m.PasswordHash = "hash" })
	tm.apply(sso.SetIdentityProvider(IdentityProvider{Issuer: "idp", Preset: "okta"}, tm.now), nil)

	if _, err := sso.SetPolicy(adminNamed(adaEmail), true, nil, tm.now); !apierror.Is(err, apierror.ReasonSSOUntested) {
		t.Errorf("before the sign-in: %v", err)
	}
	tm.apply(tm.signOn("u1", adaEmail))
	tm.apply(sso.SetPolicy(adminNamed(adaEmail), true, nil, tm.now))
}

func TestAnAdminRelinksHerselfOnlyIfSheCanReturn_M9(t *testing.T) {
	tm := newProvisionedTeam(t)
	tm.apply(tm.signOn("u1", adaEmail))
	relink := func(by string) error {
		_, err := tm.tenant.SSO().Relink(adminNamed(by), "", false, tm.now)
		return err
	}

	before := relink(adaEmail)
	tm.apply(tm.tenant.Members().ChangeAddress(tm.member(adaEmail), kingEmail, tm.now))
	if after := relink(adaEmail); before != nil || after == nil || relink("key:k") != nil {
		t.Errorf("with the provider's address: %v; with another: %v", before, after)
	}
}
