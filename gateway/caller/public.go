package caller

import (
	"context"
	"errors"
	"strings"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/apikey"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// A public key is admitted as an anonymous scoped token whose claims come from the stored key, so every restriction of
// scoped tokens applies to it. In addition it passes no access rule, and its limits count for each visitor.

// policyVisitor names the limits of one visitor.
const policyVisitor = "visitor"

// IsPublicKey reports whether a credential claims to be a public key.
func IsPublicKey(token string) bool { return strings.HasPrefix(token, tenant.PublicKeyPrefix) }

// admitPublic authenticates a public key. An id that no server issued is rejected without asking the tenant.
func (auth *Authenticator) admitPublic(ctx context.Context, token string) (Principal, error) {
	owner, id, _ := strings.Cut(strings.TrimPrefix(token, tenant.PublicKeyPrefix), "_")
	if len(auth.cfg.KeyPepper) < MinPepper || !(apikey.Key{Tenant: owner, ID: id}).Issued(auth.cfg.KeyPepper) {
		return Principal{}, errKey
	}
	t, err := auth.lookupKey(ctx, owner, id)
	if err != nil {
		return Principal{}, err
	}
	key := t.access.GetKey().GetPublicKey()
	if key.GetKey() != token { // the id of a secret key
		return Principal{}, errKey
	}
	scope := &v1.TokenScope{
		KnowledgeBases: []string{key.GetKnowledgeBase()},
		Filter:         key.GetFilter(),
		AllowedOrigins: key.GetLimits().GetAllowedOrigins(),
		CallsPerMinute: key.GetLimits().GetCallsPerMinute(),
	}
	p := Principal{
		Tenant:  owner,
		Subject: tenant.AnonymousSubject,
		KeyID:   id,
		Grants:  accessGrants(t.access),
		calls:   t.calls,
		Scoped:  true,
		Public:  key,
		Claims:  &nodev1.ScopedTokenClaims{Tenant: owner, ParentKeyId: id, Scope: scope},
	}
	p.noteTenant(t.access, t.checkedAt)
	if err := auth.admitTenant(t.access); err != nil {
		return p, err
	}
	auth.keyUsage.record(auth, p, FromContext(ctx).Remote)
	return p, nil
}

// isSameOrigin reports whether a page of this server, such as the hosted one, sent the request. Browsers omit
// Sec-Fetch-Site without TLS, and a proxy may replace Host.
func isSameOrigin(h *connect.Header) bool {
	_, host, _ := strings.Cut(h.Get("Origin"), "://")
	return h.Get("Sec-Fetch-Site") == "same-origin" || host != "" && host == h.Get("Host")
}

// MayChat reports whether the credential can ask questions. A public key needs a budget for that.
func (p Principal) MayChat() bool {
	return p.Public == nil || p.Public.GetLimits().GetAnswersPerDay() > 0
}

// ChargeAnswer counts an answer against the chat budget of a public key. Other credentials have none.
func (auth *Authenticator) ChargeAnswer(ctx context.Context) error {
	c := FromContext(ctx)
	if c.Principal.Public == nil || auth.cfg.Meters == nil {
		return nil
	}
	take := func(m tenant.Meter, policy, what string) error {
		_, err := auth.cfg.Meters.Account(c.Principal.Tenant, m).Take(ctx)
		if e, ok := errors.AsType[*apierror.Error](err); ok && e.Code == apierror.CodeResourceExhausted {
			return apierror.Errorf(e.Code, apierror.ReasonChatBudget,
				"%s is used up until midnight UTC. Search still works.",
				what).With("policy", policy).After(e.RetryAfter)
		}
		return err
	}
	own, shared := tenant.ChatBudgetMeters(c.Principal.KeyID, c.EndUser())
	if err := take(own, policyVisitor, "This visitor's share of the chat budget"); err != nil {
		return err
	}
	return take(shared, "public_key", "The chat budget of this public key")
}
