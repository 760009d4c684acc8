package auth

import (
	"errors"
	"testing"

	"granary.dev/granary/gateway/caller"
)

// The cause "time" and the cause "signature" each cover checks that an operator must tell apart.
func TestRefusalsOfAnIssuersTokenNameTheCheck_B1(t *testing.T) {
	for want, err := range map[string]error{
		"": errShape("exp"), "not_yet_valid": errShape("nbf"), "invalid_claims": errShape("no exp"),
		"wrong_algorithm": errShape("alg"), "unknown_signing_key": refused(errNoKey),
	} {
		if r, _ := errors.AsType[refusal](err); r.Detail() != want {
			t.Errorf("%v: got %q, want %q", err, r.Detail(), want)
		}
	}
}

// B1, F1: a rejected token's error names the failed check, for metrics.
func TestRefusalsNameTheirCause_B1(t *testing.T) {
	a, _ := authority(t)
	want := map[string]string{
		"alg none":                  caller.CauseSignature,
		"HS256 with the public key": caller.CauseSignature,
		"another key":               caller.CauseSignature,
		"signature changed":         caller.CauseSignature,
		"claims of another":         caller.CauseSignature,
		"header jwk":                caller.CauseMalformed,
		"two parts":                 caller.CauseMalformed,
		"huge":                      caller.CauseMalformed,
		"not JSON":                  caller.CauseMalformed,
		"wrong aud":                 caller.CauseAudience,
		"wrong iss":                 caller.CauseIssuer,
		"expired":                   caller.CauseTime,
		"nbf in the future":         caller.CauseTime,
		"no exp":                    caller.CauseClaims,
		"no tenant":                 caller.CauseClaims,
		"tenant ../":                caller.CauseClaims,
		"no subject":                caller.CauseClaims,
	}
	for name, token := range hostile(t, a) {
		_, err := a.Verify(t.Context(), token)
		r, ok := errors.AsType[refusal](err)
		if !ok || r.Cause() == "" {
			t.Errorf("%s: %v", name, err)
		}
		if w, checked := want[name]; checked && r.Cause() != w {
			t.Errorf("%s is of cause %s, not %s: %v", name, r.Cause(), w, err)
		}
	}
	if _, err := a.VerifyOperator(t.Context(), "x"); !errors.Is(err, ErrToken) {
		t.Error(err)
	}
	for what, w := range checks {
		if r, ok := errors.AsType[refusal](errShape(what)); !ok || r.Cause() != w || !errors.Is(r, ErrToken) {
			t.Errorf("%s: %v", what, r)
		}
	}
}
