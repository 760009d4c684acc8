package access

import (
	"context"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newMemberPolicyCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "policy",
		Short: "Show or set whether members need a second factor",
		Long: `Requiring a second factor ends the sessions of the members who have none. They set one up at their
next sign-in. It does not apply to single sign-on or API keys.`,
		Example: "  granary member policy --require-second-factor\n  granary member policy --require-second-factor=false",
		Args:    cobra.NoArgs,
	}
	require := cmd.Flags().Bool("require-second-factor", false, "require a second factor with every password")

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		show := func(policy *granaryv1.SignInPolicy, err error) error {
			return out.Show(policy, err, func() {
				out.Printf("second factor required: %s\n", output.YesNo(policy.GetRequireSecondFactor()))
			})
		}

		if !cmd.Flags().Changed("require-second-factor") {
			res, err := cmdutil.Call(ctx, s, s.Members.GetSignInPolicy, &granaryv1.GetSignInPolicyRequest{})
			return show(res.GetPolicy(), err)
		}
		res, err := cmdutil.Call(ctx, s, s.Members.UpdateSignInPolicy, &granaryv1.UpdateSignInPolicyRequest{
			Policy:    &granaryv1.SignInPolicy{RequireSecondFactor: *require},
			RequestId: cmdutil.RequestID(),
		})
		return show(res.GetPolicy(), err)
	})
	return cmd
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
