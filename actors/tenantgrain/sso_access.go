package tenantgrain

import (
	"slices"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// completeAccess adds the person behind a credential, with their roles, or the groups of some principals.
func (p *singleSignOn) completeAccess(q *nodev1.GetAccess, out *nodev1.Access) {
	out.Person = &nodev1.PersonAccess{}

	switch {
	case q.GetSession() != "":
		p.addSession(q.GetSession(), out)
	case q.GetApp() != "":
		p.addApp(q.GetApp(), out)
	case q.GetOnBehalfOf() != "":
		p.addRepresented(q.GetOnBehalfOf(), out)
	case q.GetSubject() != "":
		p.addToken(q, out)
	case len(q.GetPrincipals())+len(q.GetDeniedAs()) > 0:
		p.addReader(q, out)
	}
}

func (p *singleSignOn) addSession(digest string, out *nodev1.Access) {
	m, s, found := p.tenant.Members().FindSession(digest)
	if !found || !s.IsValid(p.cfg.Now()) {
		return
	}

	out.SessionExpireTime = wire.Timestamp(s.Expires)
	out.RenewSession = s.NeedsRenewal(p.cfg.Now())
	p.addMember(m, s.SSO, out)
}

// addApp adds the roles of an app's member. The gateway limits them to reading.
func (p *singleSignOn) addApp(id string, out *nodev1.Access) {
	m, app, _ := p.tenant.Members().FindApp(id)
	if !app.IsConnected(p.cfg.Now()) {
		return
	}

	out.App = &nodev1.AppAccess{KnowledgeBase: app.KnowledgeBase, Claims: claimsProto(app.Claims)}
	p.addMember(m, app.SSO, out)

	if claims := app.Claims; claims != nil {
		out.Person.ForeignAddress = m.EmailSet.After(app.Created)
		p.addSubject(m, claims.Subject, out)
	}
}

// addRepresented adds the member for whom a key acts, if the address is a member's.
func (p *singleSignOn) addRepresented(address string, out *nodev1.Access) {
	m, found := p.tenant.Members().Find(address)
	if !found {
		return
	}

	p.addMember(m, false, out)
	out.Person.Unconfirmed = p.tenant.SSO().NeedsSignIn(m)
	out.Person.Workspace = m.StatedWorkspace()
}

// addToken handles an access token, and the parent of a scoped token.
func (p *singleSignOn) addToken(q *nodev1.GetAccess, out *nodev1.Access) {
	members, subject := p.tenant.Members(), q.GetSubject()

	m, found := members.Find(q.GetEmail()) // from a gateway or a scoped token of release 0.6.0
	switch {
	case q.GetIdentity() != nil:
		m, found = p.matchIdentity(q.GetIdentity(), out.GetPerson())
	case q.GetMemberId() != "":
		m, found = members.FindID(q.GetMemberId())
		if !found && principal.SameUser(subject, q.GetEmail()) {
			return // the roles of the address are its next holder's
		}
	}
	if found {
		p.addMember(m, false, out)
		p.addSubject(m, subject, out)
		return
	}

	// A subject that is an address has the roles and the data of its member, so it ends with them too.
	namesake, _ := members.Find(tenant.NormalizeEmail(subject))
	out.Person.Deactivated = out.GetPerson().GetDeactivated() || namesake.Deactivated
	out.Grants = grantProtos(p.tenant.GrantsOf(subject))

	if i := identityOf(q.GetIdentity()); i.Own {
		out.Person.Subjects = members.SubjectsOf(p.tenant.SSO().DataSubject(i))
	} else {
		out.Person.Subjects = members.SubjectsOf(subject)
	}
	if q.GetAllSubjects() {
		out.Person.Subjects = append(out.Person.Subjects, p.tenant.SSO().LaterSubjects(subject)...)
		out.Person.Candidates = personProtos(p.tenant.People().Find(subject))
	}
}

// matchIdentity finds the member of a provider's token, and notes what the gateway must do about the token.
func (p *singleSignOn) matchIdentity(stated *nodev1.Identity, out *nodev1.PersonAccess) (tenant.Member, bool) {
	sso, now, i := p.tenant.SSO(), p.cfg.Now(), identityOf(stated)

	match := sso.MatchToken(i)
	out.Deactivated = match.Member.Deactivated
	out.ForeignAddress = match.ForeignAddress
	out.SubjectTaken = match.SubjectTaken
	out.NotProvisioned = p.tenant.SCIM().RefusesToken(i, match)

	confirmed, isConfirmed := sso.Confirmed(match.Member, now)
	out.GroupsSuperseded = isConfirmed && i.Own && !i.Issued.After(confirmed.Issued)
	out.Record = p.cfg.Allows(kb.FeatureIdentities) && len(sso.RecordToken(i, stated.GetProviderVersion(), now)) > 0
	return match.Member, match.Found
}

// addMember adds a member and their roles. isSSO means that the credential depends on the provider's confirmation.
func (p *singleSignOn) addMember(m tenant.Member, isSSO bool, out *nodev1.Access) {
	out.Member = m.Email
	out.Grants = grantProtos(p.tenant.SSO().GrantsOf(m, p.cfg.Now()))

	person := out.GetPerson()
	person.MemberId = m.ID
	person.Subjects = p.tenant.Members().SubjectsOf(m.Email)
	person.SubjectSince = wire.Timestamp(p.tenant.Members().SubjectSince(m))
	person.Deactivated = m.Deactivated
	p.requestRecheck(m, person)

	if isSSO {
		identity, isConfirmed := p.tenant.SSO().Confirmed(m, p.cfg.Now())
		person.Sso = true
		person.Unconfirmed = !isConfirmed
		person.Workspace = identity.Workspace
	}
}

// addSubject adds the roles of the subject in a member's token, unless that is an address which they have given up.
func (p *singleSignOn) addSubject(m tenant.Member, subject string, out *nodev1.Access) {
	confirmed, _ := p.tenant.SSO().Confirmed(m, p.cfg.Now())

	switch {
	case slices.Contains(m.FormerEmails, principal.Fold(subject)):
		out.Person.ForeignAddress = true
	case subject != m.Email && subject != confirmed.Subject:
		out.Grants = append(grantProtos(p.tenant.GrantsOf(subject)), out.GetGrants()...)
	}
}

func (p *singleSignOn) addReader(q *nodev1.GetAccess, out *nodev1.Access) {
	reader, grants := p.tenant.SSO().Expand(q.GetPrincipals(), q.GetDeniedAs(), p.cfg.Now())
	out.Grants = grantProtos(grants)
	out.Reader = &nodev1.Reader{
		Principals:       reader.Principals,
		DeniedAs:         reader.DeniedAs,
		Digest:           reader.Digest,
		GroupsIncomplete: reader.GroupsIncomplete,
		PeriodCount:      int32(p.tenant.Addresses().Count()),
	}

	// An explanation must not depend on whether the member has been active lately.
	for _, name := range q.GetPrincipals() {
		if m, found := p.tenant.SSO().MemberNamedBy(name); found {
			p.requestRecheck(m, out.GetPerson())
		}
	}
}
