// Package sso implements the commands for a tenant's own identity provider.
package sso

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewCmd returns the command "granary sso".
func NewCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "sso",
		Short: "Set the tenant's own identity provider",
		Long: `With an OpenID Connect provider of its own, a tenant's users sign in to the console with their company
account, and the API accepts the provider's tokens. A change applies on every node within a second.
These commands require the admin role.`,
		Example: `  granary sso get
  granary sso set --preset oidc --issuer https://login.example.com/realms/acme --client-id granary-console`,
	}))
	cmd.AddCommand(newSetCmd(a), newTestCmd(a), newGetCmd(a), newDeleteCmd(a))
	return cmd
}

func newSetCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set",
		Short: "Set the identity provider, or change its settings",
		Long: `Changes only the settings that you pass, and an empty value restores a default. Another --issuer starts
from the defaults. The server reads the provider's discovery document and keys before it saves anything,
so without flags the command checks the provider, and picks up changed endpoints.

Name a nested claim by its path, such as /realm_access/roles.`,
		Example: `  granary sso set --preset oidc --issuer https://login.example.com/realms/acme --client-id granary-console
  granary sso set --preset google --client-id ID --client-secret-file secret.txt --domain example.com
  granary sso set --roles-claim /realm_access/roles --map-role staff=viewer --map-role kb-admins=admin`,
		Args: cobra.NoArgs,
	}
	flags := addFlags(cmd, a.Env.Stdin)
	allowLockout := addLockoutFlag(cmd)

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		state, err := cmdutil.Call(ctx, s, s.Providers.GetIdentityProvider, &granaryv1.GetIdentityProviderRequest{})
		if err != nil {
			return err
		}
		provider, err := flags.apply(state.GetIdentityProvider())
		if err != nil {
			return err
		}

		req := &granaryv1.SetIdentityProviderRequest{
			IdentityProvider: provider,
			AllowLockout:     *allowLockout,
			RequestId:        cmdutil.RequestID(),
		}
		res, err := cmdutil.Call(ctx, s, s.Providers.SetIdentityProvider, req)
		return out.Show(res, err, func() { printProvider(out, res.GetIdentityProvider(), state) })
	})
	return cmd
}

func addLockoutFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool("allow-lockout", false, "make the change even if you could then not sign in as an admin")
}

func newGetCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "get",
		Short:   "Show the identity provider, and the values to register there",
		Example: "  granary sso get",
		Args:    cobra.NoArgs,
	}
	check := cmd.Flags().Bool(
		"check",
		false,
		"also contact the provider, and fail for a problem such as an expired secret",
	)

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		req := &granaryv1.GetIdentityProviderRequest{Check: *check}
		res, err := cmdutil.Call(ctx, s, s.Providers.GetIdentityProvider, req)
		err = out.Show(res, err, func() {
			printProvider(out, res.GetIdentityProvider(), res)
			if res.GetForbidden() {
				out.Notef("the operator forbids tenants' own identity providers, so none is in use")
			}
			for _, p := range res.GetProblems() {
				out.Notef("%s", output.OneLine(p.GetMessage()+" "+p.GetFix()))
			}
		})

		if count := len(res.GetProblems()); err == nil && count > 0 {
			return &cmdutil.Failure{Message: output.Plural(count, "problem")}
		}
		return err
	})
	return cmd
}

func newDeleteCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete",
		Short:   "Remove the identity provider, which ends its tokens",
		Example: "  granary sso delete",
		Args:    cobra.NoArgs,
	}
	allowLockout := addLockoutFlag(cmd)

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		req := &granaryv1.DeleteIdentityProviderRequest{AllowLockout: *allowLockout, RequestId: cmdutil.RequestID()}
		res, err := cmdutil.Call(ctx, s, s.Providers.DeleteIdentityProvider, req)
		return out.Show(res, err, func() { s.PrintRemoval(out, "removed the identity provider\n") })
	})
	return cmd
}

// printProvider prints a provider, which may be nil, with the addresses in state.
func printProvider(o *output.Printer, p *granaryv1.IdentityProvider, state *granaryv1.GetIdentityProviderResponse) {
	audience, consoleToken, signInURL := state.GetTenantAudience(), "", ""
	if p.GetUseIdToken() {
		audience = p.GetClientId()
		consoleToken = "ID token"
	}
	if p.GetClientId() != "" {
		signInURL = state.GetSignInUrl()
	}

	o.Pairs(nil, [][2]string{
		{"issuer", cmp.Or(p.GetIssuer(), "none; set one with: granary sso set")},
		{"preset", p.GetPreset()},
		{"audience", cmp.Or(p.GetAudience(), audience)},
		{"name", p.GetDisplayName()},
		{"client id", p.GetClientId()},
		{"client secret", yesOrNothing(p.GetHasClientSecret())},
		{"domains", strings.Join(p.GetDomains(), ", ")},
		{"trusts addresses", yesOrNothing(p.GetTrustEmail() || p.GetTrustUnverifiedEmail())},
		{"also unverified", yesOrNothing(p.GetTrustUnverifiedEmail())},
		{"default role", p.GetDefaultRole()},
		{"scopes", strings.Join(p.GetScopes(), " ")},
		{"parameters", formatPairs(p.GetParameters())},
		{"console uses", consoleToken},
		{"subject claim", p.GetSubjectClaim()},
		{"roles claim", p.GetRolesClaim()},
		{"groups claim", p.GetGroupsClaim()},
		{"email claim", p.GetEmailClaim()},
		{"roles", formatPairs(p.GetRoles())},
		{"redirect uri", state.GetRedirectUri()},
		{"sign in at", signInURL},
		{"scim url", state.GetScimUrl()},
		{"updated", output.Time(p.GetUpdateTime())},
	})
}

// yesOrNothing leaves out the line of a setting that is off.
func yesOrNothing(isSet bool) string {
	if isSet {
		return "yes"
	}
	return ""
}

func formatPairs(pairs map[string]string) string {
	var texts []string
	for _, name := range slices.Sorted(maps.Keys(pairs)) {
		texts = append(texts, name+"="+pairs[name])
	}
	return strings.Join(texts, ", ")
}
