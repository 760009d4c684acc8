package access

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewAccountCmd returns the command "granary account".
func NewAccountCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:     "account",
		Short:   "Manage your own sessions and second factor",
		Long:    `These commands are for members. Sign in first with "granary login --email".`,
		Example: "  granary account show\n  granary account second-factor",
	}))
	cmd.AddCommand(newAccountShowCmd(a), newEndSessionCmd(a), newSecondFactorCmd(a))
	return cmd
}

func newAccountShowCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "show",
		Short:   "Show your second factor, your sessions, and resets by admins",
		Example: "  granary account show",
		Args:    cobra.NoArgs,
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			account, err := fetchAccount(ctx, s)
			return out.Show(account, err, func() { printAccount(out, account) })
		}),
	}
}

func newEndSessionCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "end-session [ID]",
		Short:   "End one of your sessions, or all others",
		Example: "  granary account end-session 3f9c2a71d0be\n  granary account end-session --others",
		Args:    cobra.MaximumNArgs(1),
	}
	others := cmd.Flags().Bool("others", false, "end all sessions but this one")

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		if *others == (len(args) > 0) {
			return cmdutil.Usagef("specify either the ID of a session or --others")
		}

		req := &granaryv1.RevokeSessionsRequest{Sessions: &granaryv1.RevokeSessionsRequest_Others{Others: true}}
		what := "your other sessions"
		if !*others {
			req.Sessions = &granaryv1.RevokeSessionsRequest_Id{Id: args[0]}
			what = "the session " + output.OneLine(args[0])
		}

		res, err := cmdutil.Call(ctx, s, s.Account.RevokeSessions, req)
		return out.Show(res, err, func() { s.PrintRemoval(out, "ended %s\n", what) })
	})
	return cmd
}

func fetchAccount(ctx context.Context, s *cmdutil.Session) (*granaryv1.Account, error) {
	res, err := cmdutil.Call(ctx, s, s.Account.GetAccount, &granaryv1.GetAccountRequest{})
	if err == nil && res.GetAccount() == nil {
		return nil, &cmdutil.Failure{
			Message: "this credential is not a member's, so it has no account",
			Notes:   []string{"sign in with: granary login --email ADDRESS"},
		}
	}
	return res.GetAccount(), err
}

func printAccount(out *output.Printer, account *granaryv1.Account) {
	factor := "none"
	if account.GetHasSecondFactor() {
		factor = fmt.Sprintf(
			"authenticator app, %s left",
			output.Plural(int(account.GetRecoveryCodesLeft()), "recovery code"),
		)
	}
	out.Pairs(nil, [][2]string{{"member", account.GetEmail()}, {"second factor", factor}})

	var sessions [][]output.Cell
	for _, s := range account.GetSessions() {
		client := output.Dash(s.GetClient())
		if s.GetCurrent() {
			client = "this session"
		}
		sessions = append(sessions, output.Cells(
			s.GetId(),
			client,
			output.Dash(s.GetIpAddress()),
			output.Time(s.GetCreateTime()),
			output.Time(s.GetLastUseTime()),
		))
	}
	out.Section([]string{"SESSION", "CLIENT", "FROM", "STARTED", "LAST USED"}, sessions)

	var events [][]output.Cell
	for _, e := range account.GetEvents() {
		events = append(events, output.Cells(output.Time(e.GetTime()), describeAccountEvent(e)))
	}
	out.Section([]string{"TIME", "EVENT"}, events)
}

func describeAccountEvent(e *granaryv1.AccountEvent) string {
	switch e.GetKind() {
	case granaryv1.AccountEventKind_ACCOUNT_EVENT_KIND_PASSWORD_RESET:
		return e.GetAdmin() + " reset your password"
	case granaryv1.AccountEventKind_ACCOUNT_EVENT_KIND_SECOND_FACTOR_RESET:
		return e.GetAdmin() + " removed your second factor"
	case granaryv1.AccountEventKind_ACCOUNT_EVENT_KIND_LINK_USED:
		return "a link set your password, from " + e.GetIpAddress()
	}
	return output.Enum(e.GetKind())
}
