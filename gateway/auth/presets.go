package auth

import (
	"errors"
	"fmt"
	"regexp"
	"slices"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// googleIssuer is the issuer of every Google account, whichever company manages it.
const googleIssuer = "https://accounts.google.com"

// A preset has what sets one provider apart, according to its documentation.
type preset struct {
	name string // for messages and the sign-in button

	scopes         []string
	optionalScopes []string // requested only if the discovery document lists them, since an unknown scope is an error
	parameters     map[string]string

	needsSecret bool
	// domainClaim names the company that manages an account. The settings must then list a domain.
	domainClaim string
	// fallbackEmailClaim has the address of a user without a mailbox.
	fallbackEmailClaim string
	// usesGraph means that userinfo adds nothing, and that Microsoft Graph lists the groups which a token leaves out.
	usesGraph bool
}

var presets = map[string]preset{
	"oidc": {scopes: []string{"email", "profile"}, optionalScopes: []string{"offline_access", groupsScope}},

	// Only Okta's org authorization server has the scope groups. At a custom one, the admin adds a claim.
	"okta": {
		name:           "Okta",
		scopes:         []string{"email", "profile", "offline_access"},
		optionalScopes: []string{groupsScope},
	},

	"entra": {
		name:               "Microsoft",
		scopes:             []string{"email", "profile", "offline_access", "User.Read"},
		needsSecret:        true,
		fallbackEmailClaim: "preferred_username",
		usesGraph:          true,
	},

	"google": {
		name:   "Google",
		scopes: []string{"email", "profile"},
		// Google has no scope offline_access, and issues a refresh token only when it asks for consent.
		parameters:  map[string]string{"access_type": "offline", "prompt": "consent"},
		needsSecret: true,
		// The address proves nothing: a private Google account can have one at the company's domain.
		domainClaim: "hd",
	},
}

// presetOf returns the zero value for a provider without a preset, and for nil.
func presetOf(provider *v1.IdentityProvider) preset { return presets[provider.GetPreset()] }

// defaultScopes returns the scopes to request from a provider that supports the given ones.
func (p preset) defaultScopes(supported []string) []string {
	isUnsupported := func(scope string) bool { return !slices.Contains(supported, scope) }
	return slices.Concat(p.scopes, slices.DeleteFunc(slices.Clone(p.optionalScopes), isUnsupported))
}

// entraAliases stand for any directory in the addresses of Entra ID.
var entraAliases = regexp.MustCompile(`/(common|organizations|consumers)(/|$)`)

func checkPreset(provider *v1.IdentityProvider) error {
	p, name := presetOf(provider), provider.GetPreset()

	switch {
	case name == "" && (provider.GetClientSecret() != "" || provider.GetDefaultRole() != ""):
		return errors.New("a client secret and a default role need a preset, such as oidc")
	case name == "":
		return nil
	case provider.GetClientId() == "":
		return errors.New("a preset needs a client id")
	case provider.GetIssuer() == googleIssuer && p.domainClaim == "":
		return errors.New("this issuer needs the preset google, which keeps out the accounts of other companies")
	case p.needsSecret && provider.GetClientSecret() == "":
		return fmt.Errorf("the preset %s needs the client secret of a web application", name)
	case p.domainClaim != "" && len(provider.GetDomains()) == 0:
		return fmt.Errorf("the preset %s needs your company's domain, since anybody can have an account there", name)
	case p.usesGraph && entraAliases.MatchString(provider.GetIssuer()):
		return errors.New("the issuer must name your directory: https://login.microsoftonline.com/DIRECTORY-ID/v2.0")
	}
	return nil
}
