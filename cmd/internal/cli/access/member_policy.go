package access

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newMemberPolicyCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "policy",
		Short: "Show or set whether members need a second factor, single sign-on or SCIM",
		Long: `Requiring a second factor ends the sessions of the members who have none. They set one up at their
next sign-in. It does not apply to single sign-on or API keys.

Requiring single sign-on ends the sessions and apps that began with a password. Exempt an admin who has
one, so that somebody can sign in if the identity provider fails.

Requiring SCIM keeps sign-ins from adding members. The present members stay, and admins can still invite.`,
		Example: `  granary member policy --require-second-factor
  granary member policy --require-sso --exempt admin@example.com
  granary member policy --require-sso=false`,
		Args: cobra.NoArgs,
	}
	flags := cmd.Flags()
	secondFactor := flags.Bool("require-second-factor", false, "require a second factor with every password")
	sso := flags.Bool("require-sso", false, "require single sign-on, so that passwords stop working")
	scim := flags.Bool("require-scim", false, "refuse the sign-in of anybody whom SCIM or an admin has not added")
	exempt := flags.StringSlice(
		"exempt",
		nil,
		`replace the members who may still use a password (repeatable; "" for none)`,
	)

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		stored, err := cmdutil.Call(ctx, s, s.Members.GetSignInPolicy, &granaryv1.GetSignInPolicyRequest{})
		changesSSO := flags.Changed("require-sso") || flags.Changed("exempt")
		if err != nil || !changesSSO && !flags.Changed("require-second-factor") && !flags.Changed("require-scim") {
			return showPolicy(out, stored.GetPolicy(), err)
		}

		policy := &granaryv1.SignInPolicy{RequireSecondFactor: stored.GetPolicy().GetRequireSecondFactor()}
		cmdutil.Override(flags, "require-second-factor", &policy.RequireSecondFactor, *secondFactor)
		if flags.Changed("require-scim") {
			policy.RequireScim = scim
		}
		if changesSSO {
			policy.Sso = cmp.Or(stored.GetPolicy().GetSso(), &granaryv1.SsoPolicy{})
			cmdutil.Override(flags, "require-sso", &policy.Sso.Required, *sso)
			cmdutil.Override(flags, "exempt", &policy.Sso.ExemptMembers, *exempt)
		}

		req := &granaryv1.UpdateSignInPolicyRequest{Policy: policy, RequestId: cmdutil.RequestID()}
		res, err := cmdutil.Call(ctx, s, s.Members.UpdateSignInPolicy, req)
		return showPolicy(out, res.GetPolicy(), err)
	})
	return cmd
}

func showPolicy(out *output.Printer, policy *granaryv1.SignInPolicy, err error) error {
	return out.Show(policy, err, func() {
		out.Printf("second factor required: %s\n", output.YesNo(policy.GetRequireSecondFactor()))
		out.Printf("single sign-on required: %s\n", output.YesNo(policy.GetSso().GetRequired()))
		if exempt := policy.GetSso().GetExemptMembers(); len(exempt) > 0 {
			out.Printf("exempt: %s\n", strings.Join(exempt, ", "))
		}
		if policy.GetRequireScim() {
			out.Printf("SCIM required: yes\n")
		}
	})
}

func newMemberResetSecondFactorCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "reset-second-factor ADDRESS",
		Short: "Remove a member's second factor, and end their sessions",
		Long: `Use it when a member has lost both their authenticator app and their recovery codes. Their password
then signs in alone, so first make sure who is asking. The member is shown that you made the reset.`,
		Example: "  granary member reset-second-factor ada@example.com",
		Args:    cmdutil.ExactArgs("ADDRESS"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			req := &granaryv1.ResetMemberSecondFactorRequest{Name: args[0], RequestId: cmdutil.RequestID()}
			res, err := cmdutil.Call(ctx, s, s.Members.ResetMemberSecondFactor, req)
			return out.Show(res, err, func() {
				s.PrintRemoval(out, "removed the second factor and the sessions of %s\n", res.GetMember().GetEmail())
			})
		}),
	}
}
