package access

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newMemberShowCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "show ADDRESS",
		Short:   "Show a member with their accounts at identity providers, and their API keys",
		Example: "  granary member show ada@example.com",
		Args:    cmdutil.ExactArgs("ADDRESS"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(ctx, s, s.Members.GetMember, &granaryv1.GetMemberRequest{Name: args[0]})
			return out.Show(res, err, func() { printMember(out, res.GetMember()) })
		}),
	}
}

func printMember(out *output.Printer, m *granaryv1.Member) {
	pairs := [][2]string{
		{"address", m.GetEmail()},
		{"former addresses", strings.Join(m.GetFormerEmails(), ", ")},
		{"subject", m.GetSubject()},
		{"status", memberStatus(m)},
		{"roles", grantTexts(m.GetGrants())},
		{"groups", strings.Join(m.GetGroups(), ", ")},
		{"groups by scim", strings.Join(m.GetProvisionedGroups(), ", ")},
		{"api keys", strings.Join(m.GetApiKeys(), ", ")},
		{"last sign-in", output.Time(m.GetLastSignInTime())},
	}

	for _, h := range m.GetEarlierHolders() {
		label := "earlier holder"
		if h.GetVacant() {
			label = "vacancy"
		}
		pairs = append(pairs, [][2]string{
			{label, h.GetPrincipal()},
			{"  its grants are with", cmp.Or(h.GetMember(), "nobody")},
		}...)
	}

	for _, i := range m.GetIdentities() {
		groups := strings.Join(i.GetGroups(), ", ")
		if i.GetGroupsIncomplete() {
			groups = strings.TrimSpace(groups + " (incomplete)")
		}
		pairs = append(pairs, [][2]string{
			{"account", cmp.Or(i.GetSubject(), "unlinked") + " at " + i.GetIssuer()},
			{"  its roles", strings.Join(i.GetRoles(), ", ")},
			{"  its groups", groups},
			{"  confirmed until", output.Time(i.GetExpireTime())},
		}...)
	}
	out.Pairs(nil, pairs)
}

func isLinked(i *granaryv1.MemberIdentity) bool { return i.GetSubject() != "" }

func newMemberChangeAddressCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "change-address ADDRESS NEW-ADDRESS",
		Short: "Give a member another email address",
		Long: `The member keeps their roles, groups, sessions, apps, keys and conversations. You do not need this
with single sign-on or SCIM, where the address follows the identity provider.`,
		Example: "  granary member change-address ada.byron@example.com ada.lovelace@example.com",
		Args:    cmdutil.ExactArgs("ADDRESS", "NEW-ADDRESS"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			req := &granaryv1.UpdateMemberRequest{Name: args[0], Email: args[1]}
			return updateField(ctx, s, out, req, "email", "updated")
		}),
	}
}

func newMemberMoveGrantsCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "move-grants FROM MEMBER",
		Short: "Give a member the documents of an address's earlier holders",
		Long: `What access rules grant to an address stays with its holder when the address changes hands. This
command moves those grants, in all knowledge bases. FROM is the address, for all its earlier holders, or
one of those that "granary member show" lists.`,
		Example: "  granary member move-grants kim@example.com kim@example.com\n" +
			"  granary member move-grants 'user:kim@example.com#until-20270102-113446.120' lou@example.com",
		Args: cmdutil.ExactArgs("FROM", "MEMBER"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			req := &granaryv1.UpdateMemberRequest{Name: args[1], GrantsFrom: args[0]}
			return updateField(ctx, s, out, req, "grants_from", "the earlier grants are now with")
		}),
	}
}

func newMemberDeactivateCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "deactivate ADDRESS",
		Short: "Lock a member out, and keep their account",
		Long: `Ends the member's sessions and apps, rejects their password and their tokens, and lists the API keys
that they created. Their roles, groups and conversations stay.`,
		Example: "  granary member deactivate ada@example.com",
		Args:    cmdutil.ExactArgs("ADDRESS"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			req := &granaryv1.UpdateMemberRequest{Name: args[0], Deactivated: true}
			return updateField(ctx, s, out, req, "deactivated", "deactivated")
		}),
	}
}

func newMemberReactivateCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "reactivate ADDRESS",
		Short:   "Let a deactivated member sign in again",
		Example: "  granary member reactivate ada@example.com",
		Args:    cmdutil.ExactArgs("ADDRESS"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			return updateField(ctx, s, out, &granaryv1.UpdateMemberRequest{Name: args[0]}, "deactivated", "reactivated")
		}),
	}
}

// updateField changes one field of a member, and prints the member after a verb.
func updateField(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	req *granaryv1.UpdateMemberRequest,
	path, verb string,
) error {
	req.UpdateMask = &fieldmaskpb.FieldMask{Paths: []string{path}}
	req.RequestId = cmdutil.RequestID()

	res, err := cmdutil.Call(ctx, s, s.Members.UpdateMember, req)
	return out.Show(res, err, func() { out.Printf("%s %s\n", verb, describeMember(res.GetMember())) })
}

func newMemberRelinkCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "relink [ADDRESS]",
		Short: "Link members to new accounts at the identity provider",
		Long: `Use it after a change of provider, or when somebody's account was created again. The next account
that signs in with a member's address becomes that member, with their conversations and documents. So
first remove the members who have left.`,
		Example: "  granary member relink ada@example.com\n  granary member relink --all",
		Args:    cobra.MaximumNArgs(1),
	}
	all := cmd.Flags().Bool("all", false, "relink all members")
	forget := cmd.Flags().Bool("forget-groups", false, "stop applying the rules that deny the old account's groups")

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		req := &granaryv1.RelinkMembersRequest{ForgetGroups: *forget, RequestId: cmdutil.RequestID()}
		switch {
		case *all == (len(args) == 1):
			return cmdutil.Usagef("pass either an address or --all")
		case *all:
			req.Members = &granaryv1.RelinkMembersRequest_All{All: true}
		default:
			req.Members = &granaryv1.RelinkMembersRequest_Name{Name: args[0]}
		}

		res, err := cmdutil.Call(ctx, s, s.Members.RelinkMembers, req)
		return out.Show(
			res,
			err,
			func() { out.Printf("members whom their next sign-in links again: %d\n", res.GetCount()) },
		)
	})
	return cmd
}
