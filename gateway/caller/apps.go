package caller

import (
	"cmp"
	"context"
	"errors"
	"time"

	"granary.dev/granary/gateway/apptoken"
	"granary.dev/granary/gateway/inprocess"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// A connected app calls as the member who consented. Each call derives its grants from what that member may do now, and
// [Authenticator.resolveGroups] limits them to reading.

var (
	errAppForged       = causedError{errors.New("no server issued the app's token"), CauseSignature, "unknown_app"}
	errAppAudience     = withCause(CauseAudience, errors.New("an app's token is valid only for MCP"))
	errAppDisconnected = causedError{errors.New("the app is not connected"), CauseTime, "app_disconnected"}
	errNoApps          = causedError{errors.New("connected apps are turned off"), CauseOther, "apps_disabled"}
)

// admitApp authenticates the access token of a connected app.
func (auth *Authenticator) admitApp(ctx context.Context, token string) (Principal, error) {
	var claims apptoken.Claims
	switch protocol, _, _, _ := inprocess.Caller(ctx); {
	case auth.cfg.AppsDisabled:
		return Principal{}, errNoApps
	case !apptoken.Access.Verify(token, auth.cfg.KeyPepper, &claims):
		return Principal{}, errAppForged
	case claims.HasExpired(auth.now()):
		return Principal{}, errExpired
	case protocol != apptoken.Protocol:
		return Principal{}, errAppAudience
	}

	p := Principal{Tenant: claims.Tenant, App: claims.App, Expires: time.Unix(claims.Expires, 0)}
	t, err := auth.lookupAccess(ctx, p.cacheKey())
	app := t.access.GetApp()
	switch {
	case err != nil && ctx.Err() != nil:
		return Principal{}, ctx.Err()
	case !t.fresh:
		return Principal{}, Unreachable()
	case app == nil:
		return Principal{}, errAppDisconnected
	case app.GetClaims() == nil && !t.access.GetPerson().GetSso() && auth.cfg.PasswordsDisabled:
		return Principal{}, errNoPasswords // it would outlast the session that connected it
	case app.GetClaims().GetProviderVersion() != 0 && auth.cfg.Providers == nil:
		return Principal{}, errProviderChanged
	}

	p.calls = t.calls
	p.actAsMember(t.access)
	p.noteTenant(t.access, t.checkedAt)
	return p, auth.admitTenant(t.access)
}

// actAsMember gives an app the identity and the roles of its member.
func (p *Principal) actAsMember(a *nodev1.Access) {
	claims := a.GetApp().GetClaims()

	p.notePerson(a)
	p.linkedSubject = claims.GetSubject()
	p.Aliases = claims.GetAliases()
	p.Groups = claims.GetGroups()
	p.GroupsIncomplete = claims.GetGroupsIncomplete()

	// The roles of the member's token become grants only, so that nothing reads them unlimited.
	p.Workspace = cmp.Or(claims.GetWorkspace(), a.GetPerson().GetWorkspace())
	p.appScope = a.GetApp().GetKnowledgeBase()
	p.Grants = append(tokenGrants(Principal{Roles: claims.GetRoles(), Workspace: p.Workspace}), boundGrants(*p, a)...)
}

// TokenClaims returns what an app must keep of the member's access token, or nil if they call with a session.
func (p Principal) TokenClaims() *nodev1.TokenClaims {
	if p.Session != "" {
		return nil
	}

	// The tenant keeps the denials of what no longer gives access.
	if p.Person.GetForeignAddress() {
		p.Aliases = nil
	}
	if p.Person.GetGroupsSuperseded() {
		p.Groups = nil
	}
	return &nodev1.TokenClaims{
		Subject:          p.TokenSubject(),
		Roles:            p.Roles,
		Workspace:        p.Workspace,
		Groups:           p.Groups,
		Aliases:          p.Aliases,
		GroupsIncomplete: p.GroupsIncomplete,
		ProviderVersion:  p.ProviderVersion,
	}
}
