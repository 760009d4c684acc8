package auth

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
)

// isEmailSubject reports whether the subject is the token's email address. The claim sub is never treated as one,
// because the issuer guarantees that it is unique and case-sensitive.
func (i *issuer) isEmailSubject(claims map[string]any, subject string) bool {
	email, _ := claims["email"].(string)
	name := i.Claims.Subject
	return strings.HasSuffix(name, "email") || name != "sub" && email != "" && strings.EqualFold(subject, email)
}

// isLoginSubject reports whether the subject is the name with which the user signs in.
func (i *issuer) isLoginSubject() bool {
	return i.Claims.Subject == "upn" || i.Claims.Subject == "preferred_username"
}

// isUnverified reports whether a token says that the address in a claim is not verified. xms_edov is the claim of
// Microsoft Entra ID. Some issuers send these booleans as strings or numbers.
func (i *issuer) isUnverified(claims map[string]any, name string) bool {
	return slices.ContainsFunc(verificationFlags(name), func(flag string) bool {
		// xms_edov is false if another directory has claimed the address, for which no admin here can vouch.
		if flag != "xms_edov" && i.isVouchedFor(claims, name) {
			return false
		}

		value, there := claim(claims, flag)
		text := fmt.Sprint(value)
		return there && !strings.EqualFold(text, "true") && text != "1"
	})
}

// isVouchedFor reports whether an admin trusts the address in a claim, whatever email_verified says.
func (i *issuer) isVouchedFor(claims map[string]any, name string) bool {
	address, _, _ := text(claims, name)
	return i.provider.GetTrustUnverifiedEmail() && hasDomain(i.provider, domainOf(tenant.NormalizeEmail(address)))
}

// verificationFlags returns the claims that may say whether the address in a claim is verified.
func verificationFlags(name string) []string {
	return []string{"email_verified", "xms_edov", name + "_verified"}
}

// verifiedEmail returns the address that links a token to a member, or "". Unless the issuer's addresses are trusted,
// the token must say that it is verified: unlike for an alias, silence is not enough, because the link gives roles.
func (i *issuer) verifiedEmail(claims map[string]any) string {
	// A prefix separates the issuer's users from all others, unless the operator trusts its addresses explicitly.
	if i.SubjectPrefix != "" && i.Claims.Email == "" {
		return ""
	}

	name := cmp.Or(i.Claims.Email, "email")
	hasFlag := slices.ContainsFunc(verificationFlags(name), func(flag string) bool {
		_, there := claim(claims, flag)
		return there
	})
	isTrusted := i.TrustEmail || i.isVouchedFor(claims, name)
	if !hasFlag && !isTrusted || i.isUnverified(claims, name) {
		return ""
	}

	address, _, _ := text(claims, name)
	if fallback := presetOf(i.provider).fallbackEmailClaim; address == "" && fallback != "" && i.TrustEmail {
		address, _, _ = text(claims, fallback)
	}
	return tenant.NormalizeEmail(address)
}

// checkSubject refuses a subject that is an unverified email address, which anyone could have entered.
func (i *issuer) checkSubject(claims map[string]any, subject string) error {
	if i.isEmailSubject(claims, subject) && i.isUnverified(claims, i.Claims.Subject) {
		return errShape("unverified email")
	}
	return nil
}

// aliases returns the further user ids that a token matches in access rules and groups: email addresses in lower
// case, as connectors write them. The subject keeps its case, because role bindings and rules may name it so.
func (i *issuer) aliases(claims map[string]any, subject string) (ids []string) {
	add := func(id string) {
		if id != i.SubjectPrefix+subject && kb.ValidPrincipalID(id) {
			ids = append(ids, id)
		}
	}
	if i.isEmailSubject(claims, subject) || i.isLoginSubject() && strings.Contains(subject, "@") {
		add(i.SubjectPrefix + lowerEmail(subject))
	}

	// Without a preset, naming the claim is how release 0.6.0 let an admin trust its addresses.
	isTrusted := i.provider.GetPreset() == "" || i.verifiedEmail(claims) != ""
	if name := i.Claims.Email; name != "" && isTrusted && !i.isUnverified(claims, name) {
		if email, _, _ := text(claims, name); strings.Contains(email, "@") {
			add(lowerEmail(email))
		}
	}
	return ids
}

// lowerEmail lowers only letters that are the capital of their lower case. Otherwise the Kelvin sign would become a k,
// and match another user's address.
func lowerEmail(email string) string {
	return strings.Map(func(r rune) rune {
		if lower := unicode.ToLower(r); unicode.ToUpper(lower) == r {
			return lower
		}
		return r
	}, email)
}
