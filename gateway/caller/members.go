package caller

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"granary.dev/granary/gateway/membertoken"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// A member calls with the token of a session, or with an access token of an account that is linked to them. Either
// way they have the same subject, so they are one end user for quotas, the audit log, export and erasure.

var (
	errSessionForged = causedError{errors.New("no server issued the session token"), CauseSignature, "unknown_session"}
	errSessionEnded  = causedError{errors.New("the session has ended"), CauseTime, "session_ended"}
	errNoPasswords   = causedError{errors.New("passwords are turned off"), CauseOther, "passwords_disabled"}
	errDeactivated   = causedError{errors.New("the member is deactivated"), CauseOther, "member_deactivated"}
	errSubjectTaken  = causedError{errors.New("the subject is another person's address"), CauseClaims, "subject_taken"}
)

// admitSession authenticates the token of a member's session.
func (auth *Authenticator) admitSession(ctx context.Context, token string) (Principal, error) {
	tenant, digest, ok := membertoken.Session.Parse(token, auth.cfg.KeyPepper)
	if !ok {
		return Principal{}, errSessionForged
	}

	t, err := auth.lookupAccess(ctx, accessKey{tenant: tenant, session: digest})
	switch {
	case err != nil && ctx.Err() != nil:
		return Principal{}, ctx.Err()
	case !t.fresh:
		return Principal{}, Unreachable()
	case t.access.GetMember() == "":
		return Principal{}, errSessionEnded
	case auth.cfg.PasswordsDisabled && !t.access.GetPerson().GetSso():
		return Principal{}, errNoPasswords
	}

	p := Principal{
		Tenant:  tenant,
		Session: digest,
		Expires: t.access.GetSessionExpireTime().AsTime(),
		calls:   t.calls,
	}
	p.resumeSession(t.access)
	p.noteTenant(t.access, t.checkedAt)
	return p, auth.admitTenant(t.access)
}

// resumeSession gives a session the identity and the roles of its member.
func (p *Principal) resumeSession(a *nodev1.Access) {
	p.notePerson(a)
	p.Workspace = a.GetPerson().GetWorkspace()
	p.Grants = boundGrants(*p, a)
}

// checkPerson rejects a valid credential whose holder the tenant does not admit.
func (auth *Authenticator) checkPerson(person *nodev1.PersonAccess) error {
	switch {
	case person.GetDeactivated():
		return errDeactivated
	case person.GetSubjectTaken():
		return errSubjectTaken
	case person.GetNotProvisioned():
		return tenant.NotProvisionedError("you")
	case person.GetSso() && auth.cfg.Rechecker == nil:
		return errNoProvider
	case person.GetUnconfirmed():
		return apierror.Errorf(
			apierror.CodeUnavailable,
			apierror.ReasonUnavailable,
			"Your identity provider cannot confirm your account right now. Retry later, or sign in again.",
		).After(time.Second)
	}
	return nil
}

// renewSession restarts the idle timeout of a session. If that fails, the next refresh of its access tries again.
func (auth *Authenticator) renewSession(id accessKey) {
	ctx, cancel := context.WithTimeout(auth.base, accessTimeout)
	defer cancel()

	_, err := auth.askTenant(ctx, id.tenant, &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_RenewSession{RenewSession: &nodev1.RenewSession{Session: id.session}},
	})
	if err != nil {
		auth.log.DebugContext(
			ctx,
			"failed to renew a session",
			slog.String("tenant", id.tenant),
			slog.Any("error", err),
		)
	}
}

// linkMember makes the holder of an access token the member that the tenant names, or no member if it names none. The
// token's own subject keeps its roles, and still matches in access rules.
func (p *Principal) linkMember(a *nodev1.Access) {
	stated := p.TokenSubject()
	p.notePerson(a)
	p.Subject = cmp.Or(p.Subject, stated)

	p.linkedSubject = ""
	if p.Member != "" || p.Subject != stated {
		p.linkedSubject = stated
	}
}

func (p *Principal) notePerson(a *nodev1.Access) {
	p.Member = a.GetMember()
	p.Person = a.GetPerson()
	p.Subject = SubjectOf(a)
}

// SubjectOf returns the subject by which a tenant knows a caller. A node of release 0.6.0 names only members.
func SubjectOf(a *nodev1.Access) string {
	if subjects := a.GetPerson().GetSubjects(); len(subjects) > 0 {
		return subjects[0]
	}
	return a.GetMember()
}

// TokenSubject returns the subject that the credential states, whether or not it is linked to a member. That of a
// session is the member's address.
func (p Principal) TokenSubject() string { return cmp.Or(p.linkedSubject, p.Member, p.Subject) }

// MemberID returns the id of the member who calls, or for whom a key acts. It is "" for anybody else.
func (p Principal) MemberID() string { return cmp.Or(p.memberID, p.Person.GetMemberId()) }

// isColleague reports whether a person calls, and not an application. The access token of a service has no address.
func (p Principal) isColleague() bool {
	hasAddress := p.VerifiedEmail != "" || len(p.Identity.GetAddresses()) > 0
	return p.Member != "" || p.IsDelegated() || hasAddress && !p.Scoped
}

// userID returns the id by which role bindings and access rules name the caller.
func (p Principal) userID() string { return cmp.Or(p.Member, p.TokenSubject()) }

// PendingEmail returns the address under which a caller who is no member may become one, or "".
func (p Principal) PendingEmail() string {
	if p.Member != "" || p.Person.GetForeignAddress() {
		return ""
	}
	return cmp.Or(p.VerifiedEmail, cmp.Or(p.Identity.GetAddresses()...))
}
