package auth

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// identity returns what a token states about its account, for the tenant to match with a member.
func (i *issuer) identity(c checked, p caller.Principal) *nodev1.Identity {
	issued, hasTime := date(c.claims["iat"])
	if !hasTime {
		issued = c.expires // it orders the tokens of one issuer just as well
	}

	return &nodev1.Identity{
		Issuer:           i.Issuer,
		ProviderVersion:  caller.ProviderVersion(i.provider),
		Account:          i.account(c.claims),
		Subject:          p.Subject,
		Email:            p.VerifiedEmail,
		Addresses:        i.addresses(c.claims),
		Groups:           sortedSet(p.Groups),
		GroupsIncomplete: p.GroupsIncomplete,
		Roles:            sortedSet(p.Roles),
		Workspace:        p.Workspace,
		IssueTime:        timestamppb.New(issued),
	}
}

// account returns the id that is the same in all tokens of one person, and in nobody else's.
func (i *issuer) account(claims map[string]any) string {
	subject, _, _ := text(claims, i.Claims.Subject)

	switch {
	case i.Claims.Subject == "sub":
		return i.permanentID(claims)
	case i.isEmailSubject(claims, subject) || i.isLoginSubject():
		// Such a name can be given to somebody else. It stays part of the id, since sub may be missing or name a program.
		return lowerEmail(subject) + " " + i.permanentID(claims)
	}
	return subject
}

// permanentID returns the claim sub, except for the two providers at which that differs between a person's tokens.
func (i *issuer) permanentID(claims map[string]any) string {
	get := func(name string) string {
		value, _, _ := text(claims, name)
		return fmt.Sprintf("%.256s", value)
	}

	switch {
	case get("oid") != "" && get("tid") != "" && strings.Contains(i.Issuer, "/"+get("tid")+"/"):
		return get("oid") // Entra ID has another sub for each application
	case strings.HasPrefix(get("uid"), "00u") && get("cid") != "":
		return get("uid") // Okta's access tokens have the login in sub, and here the sub of its ID tokens
	}
	return get("sub")
}

// addresses returns every email address that a token states, verified or not. A rule that denies one must apply.
func (i *issuer) addresses(claims map[string]any) (all []string) {
	for _, name := range []string{cmp.Or(i.Claims.Email, "email"), "email", "upn", "preferred_username"} {
		if address, _, _ := text(claims, name); principal.IsAddress(address) && kb.ValidPrincipalID(address) {
			all = append(all, lowerEmail(address))
		}
	}
	return sortedSet(all)
}

// admitsDomain reports whether the account belongs to one of the provider's domains, if it lists any.
func (i *issuer) admitsDomain(claims map[string]any, verifiedEmail string) bool {
	domain := domainOf(verifiedEmail)
	if name := presetOf(i.provider).domainClaim; name != "" {
		domain, _, _ = text(claims, name)
	}

	return len(i.provider.GetDomains()) == 0 || hasDomain(i.provider, domain)
}

func domainOf(address string) string { return address[strings.LastIndex(address, "@")+1:] }

func hasDomain(provider *v1.IdentityProvider, domain string) bool {
	return slices.ContainsFunc(
		provider.GetDomains(),
		func(d string) bool { return lowerEmail(d) == lowerEmail(domain) },
	)
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
