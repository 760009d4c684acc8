package auth

import (
	"errors"
	"fmt"

	"github.com/golang-jwt/jwt/v5"

	"granary.dev/granary/gateway/caller"
)

// refusal is an [ErrToken] that names the failed check, for metrics.
type refusal struct {
	error
	cause, detail string
}

// Detail names the check for the access log, where the cause is too coarse.
func (r refusal) Detail() string { return r.detail }

// Cause is one of the gateway's causes.
func (r refusal) Cause() string { return r.cause }

// Unwrap supports errors.Is and errors.As.
func (r refusal) Unwrap() error { return r.error }

// checks maps the parts that [errShape] names to causes; any other part means a malformed token.
var checks = map[string]string{
	"alg":                          caller.CauseSignature,
	"signature":                    caller.CauseSignature,
	"iss":                          caller.CauseIssuer,
	"iss of operators":             caller.CauseIssuer,
	"iss of tenants":               caller.CauseIssuer,
	"aud":                          caller.CauseAudience,
	"aud of operators":             caller.CauseAudience,
	"exp":                          caller.CauseTime,
	"no exp":                       caller.CauseTime,
	"nbf":                          caller.CauseTime,
	"iat":                          caller.CauseTime,
	"roles":                        caller.CauseClaims,
	"subject":                      caller.CauseClaims,
	"subject or roles":             caller.CauseClaims,
	"domain":                       caller.CauseClaims,
	"unverified email":             caller.CauseClaims,
	"audience or tenant":           caller.CauseClaims,
	"audience, tenant or subject":  caller.CauseClaims,
	"audience, tenant or roles":    caller.CauseClaims,
	"tenant, subject or workspace": caller.CauseClaims,
	"tenant or subject":            caller.CauseClaims,
	"not a tenant of the issuer":   caller.CauseClaims,
}

const notYetValid = "not_yet_valid"

// details are the checks that their cause would misname in the access log.
var details = map[string]string{
	"nbf":              notYetValid,
	"iat":              notYetValid,
	"no exp":           "invalid_claims",
	"alg":              "wrong_algorithm",
	"unverified email": "unverified_email",
	"domain":           "wrong_domain",
}

// errShape returns the error for a malformed token, or for one with an invalid part.
func errShape(what string) error {
	cause, ok := checks[what]
	if !ok {
		cause = caller.CauseMalformed
	}
	return refusal{fmt.Errorf("%w: %s", ErrToken, what), cause, details[what]}
}

// refused returns the error for a token that the library or the issuer's keys reject.
func refused(err error) error {
	cause := caller.CauseMalformed
	for _, c := range []struct {
		is    error
		cause string
	}{
		{jwt.ErrTokenInvalidAudience, caller.CauseAudience}, {jwt.ErrTokenInvalidIssuer, caller.CauseIssuer},
		{jwt.ErrTokenExpired, caller.CauseTime}, {jwt.ErrTokenNotValidYet, caller.CauseTime}, {jwt.ErrTokenUsedBeforeIssued, caller.CauseTime},
		{jwt.ErrTokenRequiredClaimMissing, caller.CauseClaims}, {jwt.ErrTokenInvalidSubject, caller.CauseClaims},
		{jwt.ErrTokenSignatureInvalid, caller.CauseSignature}, {errNoKey, caller.CauseSignature},
	} {
		if errors.Is(err, c.is) {
			cause = c.cause
			break
		}
	}
	detail := ""
	switch {
	case errors.Is(err, errNoKey):
		detail = "unknown_signing_key"
	case cause == caller.CauseTime && !errors.Is(err, jwt.ErrTokenExpired):
		detail = notYetValid
	}
	return refusal{fmt.Errorf("%w: %w", ErrToken, err), cause, detail}
}
