package caller

import (
	"context"
	"encoding/base64"
	"errors"
	"strings"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// A delegated key is an API key that acts for a person, as a chat bot does. Its bearer token is KEY.AUDIENCE.ADDRESS,
// with the address in base64url. Nothing on the way can drop a part of it, and a token that is not understood is
// rejected. Clients that cannot build such a token name the member in a header, see member_header.go.

// Who will read the response.
const (
	audienceMember = "member" // only the member
	audiencePublic = "public" // others too, so it has only what a public key would get
)

const delegationSeparator = "."

var errDelegationMalformed = withCause(CauseMalformed, errors.New("the suffix of the API key is malformed"))

// delegation says for whom a key acts. The zero value means for itself.
type delegation struct{ audience, address string }

// parseDelegation reads what follows the key and its separator.
func parseDelegation(suffix string) (delegation, error) {
	audience, encoded, _ := strings.Cut(suffix, delegationSeparator)
	decoded, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(encoded, "="))
	address := tenant.NormalizeEmail(string(decoded))

	isAudience := audience == audienceMember || audience == audiencePublic
	if err != nil || !isAudience || !isPersonsAddress(address) {
		return delegation{}, errDelegationMalformed
	}
	return delegation{audience: audience, address: address}, nil
}

func isPersonsAddress(address string) bool {
	return ValidSubject(address) && principal.IsAddress(address)
}

// delegationRefusal denies a valid key to act for a person. Its holder is told why.
type delegationRefusal struct{ error }

// Unwrap returns the error for the caller.
func (r delegationRefusal) Unwrap() error { return r.error }

// IsDelegated reports whether the credential is an API key that acts for a person. The Subject is then the person's.
func (p Principal) IsDelegated() bool { return p.delegation.audience != "" }

// StoragePrefix separates what a key stores for a person from what they, or another key, have stored. It is empty for
// other credentials.
func (p Principal) StoragePrefix() string {
	if !p.IsDelegated() {
		return ""
	}
	return "\x00" + p.KeyID + "/" + p.delegation.audience + "/"
}

// admitDelegated authenticates an API key with a suffix.
func (auth *Authenticator) admitDelegated(ctx context.Context, key, suffix string) (Principal, error) {
	k, err := auth.readKey(key)
	if err != nil {
		return Principal{}, err
	}
	p, err := auth.admitKey(ctx, k)
	if err != nil {
		return p, err
	}

	// An expired key must not learn who is a member.
	if !p.Expires.IsZero() && !auth.now().Before(p.Expires) {
		return Principal{}, errExpired
	}
	d, err := parseDelegation(suffix)
	if err != nil {
		return Principal{}, err
	}

	err = auth.delegateKey(ctx, &p, d)
	return p, err
}

// delegateKey makes an admitted API key act for a person.
func (auth *Authenticator) delegateKey(ctx context.Context, p *Principal, d delegation) error {
	t, err := auth.lookupKey(ctx, p.Tenant, p.KeyID)
	if err != nil {
		return err
	}

	p.delegation = d
	return auth.actForPerson(ctx, p, t.access)
}

// actForPerson sets the subject, the grants and the reader of a delegated key. key is what the tenant says of the key.
func (auth *Authenticator) actForPerson(ctx context.Context, p *Principal, key *nodev1.Access) error {
	if !key.GetKey().GetActForMembers() {
		return delegationRefusal{apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonPermission,
			"This API key cannot act for members. An admin can create one with: granary key create --act-for-members")}
	}

	t, err := auth.lookupAccess(ctx, accessKey{tenant: p.Tenant, onBehalfOf: p.delegation.address})
	switch {
	case err != nil && ctx.Err() != nil:
		return ctx.Err()
	case !t.fresh:
		return Unreachable()
	}

	// The member is resolved as for a session of their own, so that the two cannot differ.
	member := Principal{Tenant: p.Tenant}
	member.resumeSession(t.access)
	member.noteTenant(t.access, t.checkedAt)

	p.Subject, p.Member, p.User = member.Subject, member.Member, ""
	p.memberID = member.Person.GetMemberId()
	if p.Member == "" {
		p.User = p.delegation.address
		p.Subject = tenant.EndUserSubject + p.User
	}
	if err := p.delegation.checkPerson(member); err != nil {
		return delegationRefusal{err}
	}

	if p.delegation.audience == audiencePublic {
		member.Grants = []tenant.Grant{{Role: tenant.RoleViewer}}
	} else if err := auth.resolveGroups(ctx, &member); err != nil {
		return err
	}

	held := accessGrants(key)
	p.Grants, p.Reader = tenant.DelegatedGrants(held, member.Grants), member.Reader
	if p.delegation.audience == audiencePublic || !tenant.MayDelegateRestricted(held) {
		p.Reader = &nodev1.Reader{IsPublic: true, Digest: kb.NewReader(nil).Digest}
	}
	if member.checkedAt.Before(p.checkedAt) { // the older answer decides when to ask again
		p.checkedAt = member.checkedAt
	}
	return nil
}

// checkPerson refuses a person for whom no key may act. A public response needs no member, since it uses none of their
// permissions.
func (d delegation) checkPerson(member Principal) error {
	switch {
	case member.Person.GetDeactivated():
		return apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonMemberDeactivated,
			"The member %s is deactivated.", d.address)
	case d.audience == audiencePublic:
		return nil
	case member.Member == "":
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonMemberRequired,
			"%s is not a member. Ask an admin to add this address.", d.address)
	case member.Person.GetUnconfirmed():
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonMemberRequired,
			"The identity provider has not confirmed %s. Sign in to Granary, and try again.", d.address)
	}
	return nil
}

// confine leaves a delegated key the methods of a scoped token, and the list of a member's knowledge bases. None of
// them reaches the member's account, conversations or apps.
func (d delegation) confine(procedure string) error {
	listsOwn := d.audience == audienceMember &&
		procedure == granaryv1connect.KnowledgeBaseServiceListKnowledgeBasesProcedure
	if openToScopedTokens[procedure] || listsOwn {
		return nil
	}
	return apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonPermission,
		"On behalf of a member, an API key can only search, ask, give feedback and open documents.")
}
