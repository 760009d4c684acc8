package sso

import (
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// googleIssuer is the same for all companies.
const googleIssuer = "https://accounts.google.com"

// providerFlags are the settings of an identity provider on the command line.
type providerFlags struct {
	set        *pflag.FlagSet
	passed     granaryv1.IdentityProvider
	roles      []string
	parameters []string
	secretFile string
	stdin      io.Reader
}

func addFlags(cmd *cobra.Command, stdin io.Reader) *providerFlags {
	f := &providerFlags{set: cmd.Flags(), stdin: stdin}
	p := &f.passed

	f.set.StringVar(
		&p.Preset,
		"preset",
		"",
		"google, entra, okta, or oidc for any other; the server then performs the sign-in",
	)
	f.set.StringVar(&p.Issuer, "issuer", "", "the provider's `URL`, exactly as in the iss claim of its tokens")
	f.set.StringVar(&p.Audience, "audience", "", "what the aud claim must contain (default urn:granary:tenant:TENANT)")

	f.set.StringVar(&p.ClientId, "client-id", "", "the console's OAuth client at the provider")
	f.set.StringVar(
		&f.secretFile,
		"client-secret-file",
		"",
		"read its secret from this `file`, or - for standard input",
	)
	f.set.StringSliceVar(&p.Domains, "domain", nil, "admit only people of this email domain; repeatable")
	f.set.BoolVar(&p.TrustEmail, "trust-email", false, "treat addresses as verified unless the provider says otherwise")
	f.set.BoolVar(&p.TrustUnverifiedEmail, "trust-unverified-email", false,
		"treat addresses within --domain as verified even if the provider says otherwise")
	f.set.StringVar(
		&p.DefaultRole,
		"default-role",
		"",
		"viewer or editor: the role of people whom their first sign-in adds",
	)
	f.set.StringVar(&p.DisplayName, "name", "", "the label of the sign-in button (default: the issuer's host)")
	f.set.StringArrayVar(
		&p.Scopes,
		"scope",
		nil,
		"a scope to request besides openid; repeatable (default: the preset's, or email)",
	)
	f.set.StringArrayVar(&f.parameters, "parameter", nil, "`NAME=VALUE` for the authorization request; repeatable")
	f.set.BoolVar(&p.UseIdToken, "use-id-token", false, "accept ID tokens in the API, not access tokens")

	f.set.StringVar(&p.SubjectClaim, "subject-claim", "", "the claim that identifies the user (default sub)")
	f.set.StringVar(&p.RolesClaim, "roles-claim", "", "the claim with the user's roles (default roles)")
	f.set.StringVar(&p.GroupsClaim, "groups-claim", "", "the claim with the user's groups (default groups)")
	f.set.StringVar(&p.EmailClaim, "email-claim", "", "the claim with an address that also matches in access rules")
	f.set.StringArrayVar(
		&f.roles,
		"map-role",
		nil,
		"`THEIRS=OURS` maps a role of the provider to viewer, editor or admin; repeatable, and replaces the stored list",
	)
	return f
}

// apply returns the stored settings, which may be nil, with the flags applied.
func (f *providerFlags) apply(stored *granaryv1.IdentityProvider) (*granaryv1.IdentityProvider, error) {
	changesIssuer := f.set.Changed("issuer")
	if !changesIssuer && f.passed.GetPreset() == "google" && stored.GetPreset() != "google" {
		f.passed.Issuer, changesIssuer = googleIssuer, true
	}

	// The roles and claims of one provider may mean something else at another.
	p := stored
	if p == nil || changesIssuer && f.passed.GetIssuer() != p.GetIssuer() {
		p = &granaryv1.IdentityProvider{Issuer: f.passed.GetIssuer()}
	}
	if p.GetIssuer() == "" {
		return nil, cmdutil.Usagef("pass the provider's URL with --issuer")
	}

	roles, err := parsePairs("map-role", f.roles, strings.LastIndex) // an LDAP name has equals signs
	if err != nil {
		return nil, err
	}
	parameters, err := parsePairs("parameter", f.parameters, strings.Index)
	if err != nil {
		return nil, err
	}
	scopes := slices.DeleteFunc(f.passed.GetScopes(), func(scope string) bool { return scope == "" })

	cmdutil.Override(f.set, "audience", &p.Audience, f.passed.GetAudience())
	cmdutil.Override(f.set, "client-id", &p.ClientId, f.passed.GetClientId())
	cmdutil.Override(f.set, "name", &p.DisplayName, f.passed.GetDisplayName())
	cmdutil.Override(f.set, "scope", &p.Scopes, scopes)
	cmdutil.Override(f.set, "parameter", &p.Parameters, parameters)
	cmdutil.Override(f.set, "use-id-token", &p.UseIdToken, f.passed.GetUseIdToken())
	cmdutil.Override(f.set, "subject-claim", &p.SubjectClaim, f.passed.GetSubjectClaim())
	cmdutil.Override(f.set, "roles-claim", &p.RolesClaim, f.passed.GetRolesClaim())
	cmdutil.Override(f.set, "groups-claim", &p.GroupsClaim, f.passed.GetGroupsClaim())
	cmdutil.Override(f.set, "email-claim", &p.EmailClaim, f.passed.GetEmailClaim())
	cmdutil.Override(f.set, "map-role", &p.Roles, roles)
	cmdutil.Override(f.set, "preset", &p.Preset, f.passed.GetPreset())
	cmdutil.Override(f.set, "domain", &p.Domains, f.passed.GetDomains())
	cmdutil.Override(f.set, "trust-email", &p.TrustEmail, f.passed.GetTrustEmail())
	cmdutil.Override(f.set, "trust-unverified-email", &p.TrustUnverifiedEmail, f.passed.GetTrustUnverifiedEmail())
	cmdutil.Override(f.set, "default-role", &p.DefaultRole, f.passed.GetDefaultRole())

	cmdutil.Override(f.set, "client-secret-file", &p.HasClientSecret, false)
	if f.secretFile != "" {
		p.ClientSecret, err = cmdutil.ReadSecret(f.secretFile, f.stdin)
	}
	return p, err
}

// parsePairs splits each value of a flag at the equals sign that index finds. It skips empty values.
func parsePairs(flag string, values []string, index func(text, separator string) int) (map[string]string, error) {
	pairs := make(map[string]string)
	for _, value := range values {
		if value == "" {
			continue
		}

		at := index(value, "=")
		if at < 1 {
			return nil, cmdutil.Usagef("--%s %q: expected a name, an equals sign and a value", flag, value)
		}
		if _, isRepeated := pairs[value[:at]]; isRepeated {
			return nil, cmdutil.Usagef("--%s names %q twice", flag, value[:at])
		}
		pairs[value[:at]] = value[at+1:]
	}
	return pairs, nil
}
