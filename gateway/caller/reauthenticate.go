package caller

import "context"

// Reauthenticate looks again who calls, in a call that has gone on for longer than what is
// known of callers is good for: an open stream ends, and a long upload is refused,
// when a key was revoked, a role taken or the tenant suspended meanwhile. A role may
// have been given, too. The knowledge base has the last word, as ever, with the
// grants it is told of now.
func (auth *Authenticator) Reauthenticate(ctx context.Context) error {
	c := FromContext(ctx)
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
		return Unreachable() // as at the adapter; a stream waits and tries again
	case p.KeyID != "" && a.GetKey() == nil:
		c.AuthFailure = authFailure(errRevoked)
		return Unauthenticated()
	}
	if err := auth.admitTenant(a); err != nil {
		if IsLockedOut(err) {
			return err
		}
		c.AuthFailure = authFailure(err)
		return Unauthenticated()
	}
	p.checkedAt, p.hasGroups = t.checkedAt, a.GetHasGroups()
	switch {
	case p.Scoped:
		if err := auth.delegate(ctx, &p, a); err != nil {
			return err
		}
	case p.KeyID != "":
		p.Grants = accessGrants(a)
	default:
		p.Grants = append(tokenGrants(p), boundGrants(p, a)...)
	}
	if err := auth.resolveGroups(ctx, &p); err != nil {
		return err
	}
	c.Principal = p
	return nil
}
