package auth

import (
	"context"
	"fmt"
	"slices"
	"time"

	"granary.dev/granary/gateway/caller"
)

// OperatorGrant is the content of an operator's token.
type OperatorGrant struct {
	Subject string
	Life    time.Duration // 0 = DefaultLife
}

// IssueOperator creates a token with the role operator, which belongs to no tenant. Errors are [ErrGrant].
func (a *Authority) IssueOperator(g OperatorGrant) (Token, error) {
	if !(caller.Operator{Subject: g.Subject}).Valid() {
		return "", fmt.Errorf("%w: invalid subject %q", ErrGrant, g.Subject)
	}
	return a.sign(claims{Roles: []string{caller.RoleOperator}}, OperatorAudience, g.Subject, g.Life)
}

// VerifyOperator implements [caller.OperatorVerifier]. Every error is [ErrToken].
func (a *Authority) VerifyOperator(_ context.Context, token string) (caller.Operator, error) {
	if len(token) > maxTokenBytes {
		return caller.Operator{}, errShape("too long")
	}
	if _, err := parse(token); err != nil {
		return caller.Operator{}, err
	}
	var c claims
	if _, err := a.operators.ParseWithClaims(token, &c, a.keyFor); err != nil {
		return caller.Operator{}, refused(err)
	}
	// A token that also names a tenant is not valid for an operator, whoever signed it.
	if len(c.Audience) != 1 || c.Tenant != "" || !slices.Equal(c.Roles, []string{caller.RoleOperator}) {
		return caller.Operator{}, errShape("audience, tenant or roles")
	}
	o := caller.Operator{Subject: c.Subject, Roles: c.Roles, Expires: c.ExpiresAt.Add(Leeway)}
	if !o.Valid() {
		return caller.Operator{}, errShape("subject")
	}
	return o, nil
}
