package caller

import (
	"context"
	"errors"

	"connectrpc.com/connect/v2"
)

// Reauthenticate checks the caller again if the call has outlived its cached access. It ends a stream or an upload
// after a key, session, role or identity provider was revoked, or the tenant suspended, and picks up newly
// granted roles.
func (auth *Authenticator) Reauthenticate(ctx context.Context) error {
	c := FromContext(ctx)
	if err := auth.checkProvider(ctx, &c.Principal); errors.Is(err, errProviderChanged) {
		c.AuthFailure = authFailure(err)
		return Unauthenticated()
	} else if err != nil {
		return err
	}

	p := c.Principal
	if !p.Valid() || p.Unverified || elapsed(p.checkedAt, auth.now()) < AccessTTL {
		return nil
	}
	t, err := auth.lookupAccess(ctx, p.cacheKey())
	a := t.access
	switch {
	case err != nil && ctx.Err() != nil:
		return ctx.Err()
	case !t.fresh:
		return Unreachable() // a stream retries
	case p.App != "" && a.GetApp() == nil:
		c.AuthFailure = authFailure(errAppDisconnected)
		return Unauthenticated()
	case p.KeyID != "" && a.GetKey() == nil:
		c.AuthFailure = authFailure(errRevoked)
		return Unauthenticated()
	case p.Session != "" && a.GetMember() == "":
		c.AuthFailure = authFailure(errSessionEnded)
		return Unauthenticated()
	}
	if err := auth.admitTenant(a); err != nil {
		if IsLockedOut(err) || IsUnavailable(err) {
			return err
		}
		c.AuthFailure = authFailure(err)
		return Unauthenticated()
	}
	p.checkedAt, p.hasGroups = t.checkedAt, a.GetHasGroups()
	switch {
	case p.IsDelegated():
		if err := auth.actForPerson(ctx, &p, a); err != nil {
			return err
		}
		if p.Subject != c.Principal.Subject { // the address is now another person's
			return Unauthenticated()
		}
	case p.App != "":
		p.actAsMember(a)
	case p.Scoped && p.Public == nil:
		if err := auth.delegate(ctx, &p, a); err != nil {
			return err
		}
	case p.Session != "":
		p.resumeSession(a)
	case p.KeyID != "":
		p.Grants = accessGrants(a)
	default:
		p.linkMember(a)
		p.Grants = append(tokenGrants(p), boundGrants(p, a)...)
	}
	if err := auth.resolveGroups(ctx, &p); err != nil {
		return err
	}
	c.Principal = p
	return nil
}

// Reauthorize is [Authenticator.Reauthenticate] for a method whose role no grain checks again.
func (auth *Authenticator) Reauthorize(ctx context.Context) error {
	info, ok := connect.CallInfoForServerContext(ctx)
	if !ok {
		return errors.New("gateway: call without call info")
	}
	if err := auth.Reauthenticate(ctx); err != nil {
		return err
	}
	return credentialKind{may: principalMay}.authorize(FromContext(ctx), info.Spec.Procedure)
}
