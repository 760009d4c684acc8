package tenant

import (
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// MemberPrefix starts the resource name of a member. The address follows.
const MemberPrefix = "members/"

const (
	maxMembers  = 10_000
	maxSessions = 20 // per member; a further sign-in ends the oldest
)

// Member is a person who signs in to the tenant. The member's roles and groups are not stored here: they are the
// role bindings of the address, and the groups that contain it. Its slices and pointers are replaced on change, so
// that snapshots may share them.
type Member struct {
	ID        string    `json:"id"` // random; tells a member from an earlier one with the same address
	Email     string    `json:"email"`
	Created   time.Time `json:"created"`
	CreatedBy string    `json:"created_by"`

	// FixedSubject is the member's [Member.Subject] if that is not their address.
	FixedSubject string `json:"subject,omitempty"`
	// TokenSubjects are the subjects of the member's accounts, under which they may have stored data before the link.
	TokenSubjects []string  `json:"token_subjects,omitempty"`
	FormerEmails  []string  `json:"former_emails,omitempty"` // oldest first
	EmailSet      time.Time `json:"email_set,omitzero"`      // when the address last changed

	Identities []Identity `json:"identities,omitempty"` // at most one for each provider
	// FormerSCIMUser is the provider's name for the member's user, once it has deleted that.
	FormerSCIMUser string `json:"former_scim_user,omitempty"`

	Deactivated     bool      `json:"deactivated,omitempty"`
	DeactivationSet time.Time `json:"deactivation_set,omitzero"` // when Deactivated last changed

	Apps []App `json:"apps,omitempty"` // oldest first

	PasswordHash   string      `json:"password_hash,omitempty"`
	Invitation     *Invitation `json:"invitation,omitempty"`
	CredentialsSet time.Time   `json:"credentials_set,omitzero"` // when either of them was last replaced

	SecondFactor    *SecondFactor `json:"second_factor,omitempty"`
	SecondFactorSet time.Time     `json:"second_factor_set,omitzero"` // when it was last replaced or removed

	Sessions   []Session      `json:"sessions,omitempty"` // oldest first
	LastSignIn time.Time      `json:"last_sign_in,omitzero"`
	History    []AccountEvent `json:"history,omitempty"` // oldest first
}

// isUnused reports whether nobody has ever acted as the member.
func (m Member) isUnused() bool {
	return len(m.Identities)+len(m.TokenSubjects) == 0 && m.PasswordHash == "" && m.LastSignIn.IsZero()
}

// Invitation is the stored form of an invitation or reset link.
type Invitation struct {
	Digest  string    `json:"digest"` // of the link's token
	Expires time.Time `json:"expires"`
	// Sponsor is the subject that issued the link, and must still be an admin when it is used. It is empty if the
	// admin role came from a token, whose revocation the tenant cannot see.
	Sponsor string `json:"sponsor,omitempty"`
}

// Session is the stored form of a member's session.
type Session struct {
	Digest      string        `json:"digest"` // of the session's token
	Expires     time.Time     `json:"expires"`
	IdleTimeout time.Duration `json:"idle_timeout"`
	LastUsed    time.Time     `json:"last_used"`     // see [Session.NeedsRenewal]
	SSO         bool          `json:"sso,omitempty"` // it began with single sign-on

	// These let a member recognize the session. Those of release 0.5 lack them.
	Created time.Time `json:"created,omitzero"`
	Client  string    `json:"client,omitempty"`
	Address string    `json:"address,omitempty"`
}

// sessionIDLength is enough of a digest to tell the sessions of one member apart.
const sessionIDLength = 12

// ID names the session to its member.
func (s Session) ID() string { return s.Digest[:min(len(s.Digest), sessionIDLength)] }

// renewalsPerIdleTimeout keeps the journal small. The price is that an unused session may end up to an eighth of its
// idle timeout early.
const renewalsPerIdleTimeout = 8

// IsValid reports whether the session has reached neither of its time limits.
func (s Session) IsValid(now time.Time) bool {
	return now.Before(s.Expires) && now.Sub(s.LastUsed) < s.IdleTimeout
}

// NeedsRenewal reports whether a use of the session at this time should be recorded.
func (s Session) NeedsRenewal(now time.Time) bool {
	return now.Sub(s.LastUsed) >= s.IdleTimeout/renewalsPerIdleTimeout
}

// NormalizeEmail returns an address as members have it: in lower case, as connectors write it. It returns "" unless
// the text is an ASCII address, because Unicode's case mapping can turn one person's address into another's.
func NormalizeEmail(text string) string {
	local, domain, _ := strings.Cut(text, "@")
	isForbidden := func(r rune) bool { return r <= ' ' || r > '~' || r == ':' }
	if local == "" || domain == "" || strings.ContainsFunc(text, isForbidden) || !kb.ValidPrincipalID(text) {
		return ""
	}
	return strings.ToLower(text)
}

// Members is the part of a tenant that has its members, with their passwords, links and sessions.
type Members struct {
	owner *Tenant

	list  []Member          // by address
	index map[string]string // the address of the member who has one of [Member.indexKeys]

	leavers []Leaver // by id

	providerMemberships int // the groups of all identities

	requireSecondFactor bool
}

// Members returns the tenant's members.
func (t *Tenant) Members() *Members { return &t.members }

func memberEmail(m Member) string { return m.Email }

// Find looks up a member by their normalized address.
func (ms *Members) Find(email string) (Member, bool) {
	at, found := searchByID(ms.list, email, memberEmail)
	if !found {
		return Member{}, false
	}
	return ms.list[at], true
}

// Named looks up a member by a resource name or an address in any case.
func (ms *Members) Named(name string) (Member, error) {
	address := strings.TrimPrefix(name, MemberPrefix)
	m, found := ms.Find(NormalizeEmail(address))
	if !found {
		return m, apierror.Errorf(apierror.CodeNotFound, apierror.ReasonMemberNotFound, "%q is not a member", address)
	}
	return m, nil
}

// SearchMembers returns up to limit members whose address sorts after the given one, and whether more follow. Each
// word of the query must occur in a member's address or in one of their groups, in any case.
func (ms *Members) SearchMembers(query, after string, limit int) (page []Member, more bool) {
	matching := ms.list
	if words := strings.Fields(strings.ToLower(query)); len(words) > 0 {
		matching = slices.DeleteFunc(slices.Clone(matching), func(m Member) bool {
			groups := append(ms.GroupsOfMember(m.Email), ms.owner.scim.GroupsOf(m)...)
			text := strings.ToLower(m.Email + " " + strings.Join(groups, " "))
			return slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
		})
	}
	return pageOf(matching, after, limit, memberEmail)
}

// FindSession looks up a session, which may have reached a time limit.
func (ms *Members) FindSession(digest string) (Member, Session, bool) {
	m, _ := ms.Find(ms.index[digest])
	at := slices.IndexFunc(m.Sessions, func(s Session) bool { return s.Digest == digest })
	if at < 0 {
		return Member{}, Session{}, false
	}
	return m, m.Sessions[at], true
}

// put inserts or replaces a member.
func (ms *Members) put(m Member) {
	if ms.index == nil {
		ms.index = make(map[string]string)
	}

	ms.unindex(m.Email)
	ms.list = put(ms.list, m, memberEmail)
	ms.providerMemberships += m.countProviderGroups()
	for _, key := range m.indexKeys() {
		ms.index[key] = m.Email
	}
}

func (ms *Members) remove(email string) {
	ms.unindex(email)
	ms.list = remove(ms.list, email, memberEmail)
}

func (ms *Members) unindex(email string) {
	m, found := ms.Find(email)
	if !found {
		return
	}

	ms.providerMemberships -= m.countProviderGroups()
	for _, key := range m.indexKeys() {
		delete(ms.index, key)
	}
}

// indexKeys lists what identifies the member besides their address: their id, subjects and accounts, the digests of their
// link and sessions, and the ids of their apps.
func (m Member) indexKeys() []string {
	all := []string{idKey(m.ID), subjectKey(m.Subject())}
	for _, subject := range m.TokenSubjects {
		all = append(all, subjectKey(subject))
	}
	for _, i := range m.Identities {
		if i.isLinked() {
			all = append(all, i.key())
		}
	}

	if m.Invitation != nil {
		all = append(all, m.Invitation.Digest)
	}
	for _, s := range m.Sessions {
		all = append(all, s.Digest)
	}
	for _, a := range m.Apps {
		all = append(all, a.ID)
	}
	return all
}

// keepRevoked changes the members of a backup so that the removed ones stay removed, and the others have their
// present passwords and second factors. See [Tenant.KeepRevoked].
func (ms *Members) keepRevoked(present *Members, withhold func(name string) bool) {
	ms.requireSecondFactor = ms.requireSecondFactor || present.requireSecondFactor
	for _, l := range present.leavers {
		ms.leavers = put(ms.leavers, l, leaverID)
	}

	for _, m := range slices.Clone(ms.list) {
		now, isMember := present.Find(m.Email)
		switch {
		case isMember && now.ID == m.ID:
			ms.put(now)
		case withhold(MemberPrefix + m.Email):
			ms.remove(m.Email)
		}
	}
}

// ClearPasswords removes all passwords and second factors from the members of a backup, and returns how many passwords
// there were.
func (ms *Members) ClearPasswords() (cleared int) {
	for i := range ms.list {
		ms.list[i].SecondFactor = nil
		if ms.list[i].PasswordHash != "" {
			ms.list[i].PasswordHash = ""
			cleared++
		}
	}
	return cleared
}
