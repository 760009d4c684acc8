package caller

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The gateway says who reads, and the knowledge base enforces its access rules. See actors/kbgrain/restricted.go.

// Reasons of successful calls in the audit log.
const (
	auditAllDocuments = "ALL_DOCUMENTS"
	auditAsUser       = "AS_USER"
)

// principalSeparator joins principals in a [accessKey]. No principal contains a control character.
const principalSeparator = "\x00"

// principalsOf lists what a credential or a request states about a user.
func principalsOf(user string, groups []string) []string {
	out := make([]string, 0, 1+len(groups))
	if user != "" {
		out = append(out, kb.UserPrefix+user)
	}
	for _, group := range groups {
		out = append(out, kb.GroupPrefix+group)
	}
	return out
}

// principals returns what the credential itself matches in access rules, and what it matches only in deny lists. A
// scoped token never acts as its key.
func (p Principal) principals() (allowed, deniedAs []string) {
	switch {
	case p.Scoped || p.User != "":
		return principalsOf(p.User, p.Groups), nil
	case p.KeyID != "":
		return []string{kb.KeyPrefix + p.KeyID}, nil
	}

	add := func(givesAccess bool, prefix string, ids ...string) {
		for _, id := range ids {
			if givesAccess {
				allowed = append(allowed, prefix+id)
			} else {
				deniedAs = append(deniedAs, prefix+id)
			}
		}
	}

	ownsAddress := !p.Person.GetForeignAddress()
	add(true, kb.UserPrefix, p.userID())
	add(!p.Person.GetGroupsSuperseded(), kb.GroupPrefix, p.Groups...)
	if p.linkedSubject != "" {
		add(ownsAddress || !principal.IsAddress(p.linkedSubject), kb.UserPrefix, p.linkedSubject)
	}
	add(ownsAddress, kb.UserPrefix, p.Aliases...)
	add(false, kb.UserPrefix, p.Identity.GetAddresses()...)

	// This tells the tenant that an account states the address, as in Okta's access tokens. See [tenant.SSO.Expand].
	if account := p.Identity.GetAccount(); account != "" && account != p.userID() && principal.IsAddress(p.userID()) {
		add(false, kb.UserPrefix, p.userID())
	}
	return allowed, deniedAs
}

// SeesAllDocuments reports whether the principal bypasses the access rules of every knowledge base.
func (p Principal) SeesAllDocuments() bool {
	return !p.Scoped && tenant.SeesAllDocuments(p.Grants, "", "")
}

// expand adds the groups of the tenant's directory to a credential's principals. It also returns the tenant's answer, which
// has the roles that are bound to the groups, or nil if the tenant has no groups.
func (auth *Authenticator) expand(ctx context.Context, p *Principal) (*nodev1.Reader, *nodev1.Access, error) {
	principals, deniedAs := p.principals()

	// An id with a control character could pass for two, and no rule can name it.
	principals = slices.DeleteFunc(principals, func(s string) bool {
		return strings.Contains(s, principalSeparator)
	})
	if !p.hasGroups || p.Unverified || len(principals) == 0 {
		r := kb.NewReader(principals, deniedAs...)
		return &nodev1.Reader{
			Principals:       r.Principals,
			DeniedAs:         r.DeniedAs,
			Digest:           r.Digest,
			GroupsIncomplete: p.Unverified,
			IsPublic:         p.Public != nil,
		}, nil, nil
	}
	t, err := auth.lookupAccess(ctx, accessKey{
		tenant:     p.Tenant,
		principals: strings.Join(principals, principalSeparator),
		deniedAs:   strings.Join(deniedAs, principalSeparator),
		member:     p.Person.GetMemberId(), // the next holder of an address must not get this entry
	})
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, nil, ctx.Err()
	case !t.fresh || t.access.GetReader() == nil:
		return nil, nil, Unreachable()
	}
	if t.checkedAt.Before(p.checkedAt) { // the older answer decides when to ask again
		p.checkedAt = t.checkedAt
	}
	return t.access.GetReader(), t.access, nil
}

// resolveGroups completes a principal with its groups, and with the roles that they give to a token's subject.
func (auth *Authenticator) resolveGroups(ctx context.Context, p *Principal) error {
	if p.IsDelegated() { // see [Authenticator.actForPerson]
		return nil
	}

	reader, access, err := auth.expand(ctx, p)
	if err != nil {
		return err
	}
	if p.Reader = reader; p.GroupsIncomplete && !p.Person.GetGroupsSuperseded() {
		p.Reader = &nodev1.Reader{
			Principals:       reader.GetPrincipals(),
			DeniedAs:         reader.GetDeniedAs(),
			Digest:           reader.GetDigest(),
			GroupsIncomplete: true,
			PeriodCount:      reader.GetPeriodCount(),
		}
	}
	if p.KeyID == "" && !p.Scoped && len(access.GetGrants()) > 0 {
		p.Grants = slices.Concat(p.Grants, boundGrants(*p, access))
	}
	if p.App != "" { // last, so that it also covers the roles of groups
		p.Grants = tenant.AppGrants(p.Grants, p.appScope)
	}
	return nil
}

// PrepareAccess completes the header of a call that names another user. It refuses a call that involves access
// rules while the knowledge base may be on a node of the previous release, which would ignore them.
func (auth *Authenticator) PrepareAccess(ctx context.Context, msg *nodev1.KnowledgeBaseCall, h *nodev1.Header) error {
	user := cmp.Or(asUserOf(msg), FromContext(ctx).AsUser)
	hasRule := msg.GetAddDocument().GetSpec().GetAccess() != nil || msg.GetAddDraftSource().GetSpec().GetAccess() != nil
	if (hasRule || user != nil) && !auth.cfg.Allows(kb.FeatureAccessRules) {
		return kb.UpgradeUnfinished()
	}
	if connectorRuleOf(msg) != nil && !auth.cfg.Allows(kb.FeatureConnectorRules) {
		return kb.UpgradeUnfinished()
	}
	if user == nil {
		return nil
	}
	principals := principalsOf(user.GetUser(), user.GetGroups())
	if len(principals) == 0 {
		h.AsUser = &nodev1.Reader{}
		return nil
	}
	// The answer is not cached: the caller chooses the user, and may just have changed their groups.
	var a *nodev1.Access
	var err error
	auth.awaitRecheck(ctx, func() *nodev1.Access {
		a, err = auth.fetchAccess(ctx, accessKey{
			tenant:     h.GetTenant(),
			principals: strings.Join(principals, principalSeparator),
		})
		return a
	})
	if h.AsUser = a.GetReader(); err == nil && h.GetAsUser() == nil {
		return rpc.ErrReply
	}
	return err
}

// connectorRuleOf returns the rule that a call gives to a connector or a website, or nil.
func connectorRuleOf(msg *nodev1.KnowledgeBaseCall) *v1.AccessRule {
	return cmp.Or(
		msg.GetCreateConnector().GetConnector().GetAccess(),
		msg.GetUpdateConnector().GetConnector().GetAccess(),
		msg.GetCreateSite().GetSite().GetAccess(),
		msg.GetUpdateSite().GetSite().GetAccess(),
	)
}

func asUserOf(msg *nodev1.KnowledgeBaseCall) *v1.EndUser {
	return cmp.Or(searchUserOf(msg), msg.GetExplainAccess().GetAsUser())
}

// searchUserOf returns the user on whose behalf a call reads the index or a document, or nil.
func searchUserOf(msg *nodev1.KnowledgeBaseCall) *v1.EndUser {
	return cmp.Or(
		msg.GetSearch().GetAsUser(),
		msg.GetSuggest().GetAsUser(),
		msg.GetListFacets().GetRequest().GetAsUser(),
		msg.GetListTables().GetRequest().GetAsUser(),
		msg.GetQueryTables().GetAsUser(),
		msg.GetLocatePassage().GetAsUser(),
		msg.GetGetImage().GetAsUser(),
	)
}

// NoteBypass records for the audit log that a call used the permission to see all documents.
func (c *Call) NoteBypass(msg *nodev1.KnowledgeBaseCall, reply *nodev1.KnowledgeBaseReply) {
	switch user := searchUserOf(msg); {
	case user != nil:
		c.Bypass = strings.TrimSpace(auditAsUser + " " + user.GetUser())
	case reply.GetUsedAllDocuments():
		c.Bypass = auditAllDocuments
	}
}

// Self returns the principal by which access rules name a key or the subject of an access token.
func (p Principal) Self() string {
	if p.KeyID != "" {
		return kb.KeyPrefix + p.KeyID
	}
	return kb.UserPrefix + p.userID()
}
