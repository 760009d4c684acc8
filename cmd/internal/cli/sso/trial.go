package sso

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newTestCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "test",
		Short: "Try a sign-in, and show the claims and the access that it would give",
		Long: `Takes the flags of granary sso set, and saves nothing. Open the printed link in a browser, sign in, and
paste the address at which you arrive. The command fails if the person could not sign in.`,
		Example: "  granary sso test --preset google --client-id ID --client-secret-file secret.txt --domain example.com",
		Args:    cobra.NoArgs,
	}
	flags := addFlags(cmd, a.Env.Stdin)

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		if flags.secretFile == "-" {
			return cmdutil.Usagef("pass the secret in a file, because the test reads an address from standard input")
		}
		state, err := cmdutil.Call(ctx, s, s.Providers.GetIdentityProvider, &granaryv1.GetIdentityProviderRequest{})
		if err != nil {
			return err
		}
		provider, err := flags.apply(state.GetIdentityProvider())
		if err != nil {
			return err
		}

		res, err := testSignIn(ctx, a, s, provider)
		if err := out.Show(res, err, func() { printTest(out, res) }); err != nil || res.GetRejection() == "" {
			return err
		}
		return fmt.Errorf("this person could not sign in, and would read: %s", output.OneLine(res.GetRejection()))
	})
	return cmd
}

func testSignIn(
	ctx context.Context,
	a *cmdutil.App,
	s *cmdutil.Session,
	provider *granaryv1.IdentityProvider,
) (*granaryv1.FinishTestSignInResponse, error) {
	begun, err := cmdutil.Call(
		ctx,
		s,
		s.Providers.BeginTestSignIn,
		&granaryv1.BeginTestSignInRequest{IdentityProvider: provider},
	)
	if err != nil {
		return nil, err
	}

	callback, err := a.ReadLine(ctx, "Sign in at this link:\n\n"+output.OneLine(begun.GetAuthorizationUrl())+
		"\n\nThen paste the address at which you arrive:")
	if err != nil {
		return nil, err
	}

	finish := &granaryv1.FinishTestSignInRequest{Attempt: begun.GetAttempt(), CallbackUrl: callback}
	return cmdutil.Call(ctx, s, s.Providers.FinishTestSignIn, finish)
}

func printTest(out *output.Printer, res *granaryv1.FinishTestSignInResponse) {
	var pairs [][2]string
	for _, name := range slices.Sorted(maps.Keys(res.GetClaims())) {
		pairs = append(pairs, [2]string{"claim " + output.OneLine(name), res.GetClaims()[name]})
	}

	member := res.GetMember()
	if res.GetIsNewMember() {
		member += " (new)"
	}
	var roles []string
	for _, g := range res.GetGrants() {
		roles = append(roles, g.GetRole()+" of "+cmp.Or(g.GetKnowledgeBase(), g.GetWorkspace(), "the whole tenant"))
	}

	out.Pairs(nil, append(pairs, [][2]string{
		{"member", member},
		{"roles", strings.Join(roles, ", ")},
		{"matches", strings.Join(res.GetPrincipals(), ", ")},
	}...))
	for _, warning := range res.GetWarnings() {
		out.Notef("warning: %s", output.OneLine(warning))
	}
}
