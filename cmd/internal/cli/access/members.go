package access

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewMemberCmd returns the command "granary member".
func NewMemberCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "member",
		Short: "Invite, list and remove the people who sign in",
		Long: `A member signs in to the console with an email address and a password, or with single sign-on.
Access rules name a member as user:ADDRESS. Granary sends no mail: you pass the links on yourself.`,
		Example: `  granary member add ada@example.com --group finance
  granary member remove ada@example.com`,
	}))
	cmd.AddCommand(
		newMemberAddCmd(a),
		newMemberInviteCmd(a),
		newMemberListCmd(a),
		newMemberShowCmd(a),
		newMemberUpdateCmd(a),
		newMemberChangeAddressCmd(a),
		newMemberMoveGrantsCmd(a),
		newMemberRelinkCmd(a),
		newMemberDeactivateCmd(a),
		newMemberReactivateCmd(a),
		newMemberResetCmd(a),
		newMemberResetSecondFactorCmd(a),
		newMemberPolicyCmd(a),
		newMemberRemoveCmd(a),
		newMemberAccountsCmd(a),
		newMemberLinkCmd(a),
		newMemberUnlinkCmd(a),
		newMemberAppsCmd(a),
		newMemberDisconnectCmd(a),
	)
	return cmd
}

func newMemberAddCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add ADDRESS",
		Short: "Add a member and print their invitation link",
		Long: `Adds a member, and prints the link with which they set their password. The link works once, and is
the only text on standard output.`,
		Example: `  granary member add ada@example.com --group finance
  granary member add bob@example.com --role editor --kb handbook --expires 7d`,
		Args: cmdutil.ExactArgs("ADDRESS"),
	}
	role := cmd.Flags().String("role", "viewer", "role of the member: viewer, editor or admin")
	scopes := addScopeFlags(cmd).withAllDocuments(cmd)
	groups := cmd.Flags().StringSlice("group", nil, "add the member to this group (repeatable)")
	expires := cmd.Flags().String("expires", "", "how long the link works, such as 12h or 7d (default: 3d)")
	noLink := cmd.Flags().Bool("no-link", false, "issue no link, for a member who uses only single sign-on")

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		ttl, err := parseLinkTTL(*expires)
		if err != nil {
			return err
		}

		res, err := cmdutil.Call(ctx, s, s.Members.CreateMember, &granaryv1.CreateMemberRequest{
			Email:          args[0],
			Grants:         scopes.grants(*role),
			Groups:         groupIDs(*groups),
			InvitationTtl:  ttl,
			SkipInvitation: *noLink,
			RequestId:      cmdutil.RequestID(),
		})
		return out.Show(res, err, func() {
			out.Notef("added %s", describeMember(res.GetMember()))
			printInvitation(out, res.GetInvitation())
		})
	})
	return cmd
}

func newMemberListCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "list [WORD...]",
		Short:   "List members, or those whose address or groups contain some words",
		Example: "  granary member list\n  granary member list finance",
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, words []string) error {
			request := &granaryv1.ListMembersRequest{PageSize: cmdutil.PageSize, Query: strings.Join(words, " ")}
			all, err := cmdutil.ListAll(ctx, s, s.Members.ListMembers, request)
			return out.Show(all, err, func() {
				empty := "no members; add one with: granary member add ADDRESS"
				if len(words) > 0 {
					empty = "no member matches"
				}

				var rows [][]output.Cell
				for _, m := range all.GetMembers() {
					groups := strings.Join(slices.Concat(m.GetGroups(), m.GetProvisionedGroups()), ", ")
					status := memberStatus(m)
					if len(m.GetEarlierHolders()) > 0 {
						status += ", address had an earlier holder"
					}
					rows = append(rows, output.Cells(m.GetEmail(), grantTexts(m.GetGrants()), groups, status))
				}
				out.List(empty, []string{"ADDRESS", "ROLES", "GROUPS", "STATUS"}, rows)
			})
		}),
	}
}

func newMemberUpdateCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "update ADDRESS",
		Short: "Change a member's roles or groups",
		Long: `--role alone lowers the member's roles to that one, and keeps the workspaces and knowledge bases that
they apply to. For a role above all that the member has, a terminal asks for the scope. In a script it
applies to the whole tenant, with a warning, unless you pass --keep-scopes.
With --kb, --workspace or --whole-tenant, the role replaces all their roles.`,
		Example: `  granary member update ada@example.com --role viewer
  granary member update ada@example.com --role editor --kb handbook
  granary member update ada@example.com --group finance --group legal`,
		Args: cmdutil.ExactArgs("ADDRESS"),
	}
	role := cmd.Flags().String("role", "", "new role: viewer, editor or admin")
	wholeTenant := cmd.Flags().Bool("whole-tenant", false, "give the role in the whole tenant")
	keepScopes := cmd.Flags().Bool("keep-scopes", false, "give the role wherever the member has one now")
	scopes := addScopeFlags(cmd).withAllDocuments(cmd)
	groups := cmd.Flags().StringSlice("group", nil, `replace the groups with these (repeatable; "" for none)`)

	a.AddWideningFlag(cmd)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		req := &granaryv1.UpdateMemberRequest{
			Name:       args[0],
			Groups:     groupIDs(*groups),
			UpdateMask: &fieldmaskpb.FieldMask{},
			RequestId:  cmdutil.RequestID(),
		}

		isLimited := len(scopes.workspaces)+len(scopes.kbs) > 0
		hasScope := isLimited || *wholeTenant
		switch {
		case isLimited && *wholeTenant:
			return cmdutil.Usagef("--whole-tenant cannot be combined with --workspace or --kb")
		case *role == "" && (hasScope || scopes.allDocuments):
			return cmdutil.Usagef("--workspace, --kb, --whole-tenant and --all-documents require --role")
		case *keepScopes && (hasScope || *role == ""):
			return cmdutil.Usagef("--keep-scopes requires --role, and excludes --workspace, --kb and --whole-tenant")
		case *keepScopes:
			req.Role, req.AllDocuments = *role, scopes.allDocuments
			req.UpdateMask.Paths = append(req.UpdateMask.Paths, "role_in_scopes")
		case hasScope:
			req.Grants = scopes.grants(*role)
			req.UpdateMask.Paths = append(req.UpdateMask.Paths, "grants")
		case *role != "":
			req.Role, req.AllDocuments = *role, scopes.allDocuments
			req.UpdateMask.Paths = append(req.UpdateMask.Paths, "role")
		}

		if cmd.Flags().Changed("group") {
			req.UpdateMask.Paths = append(req.UpdateMask.Paths, "groups")
		}
		if len(req.GetUpdateMask().GetPaths()) == 0 {
			return cmdutil.Usagef("specify --role, --group or both")
		}

		res, err := updateMember(ctx, a, s, req)
		return out.Show(res, err, func() { out.Printf("updated %s\n", describeMember(res.GetMember())) })
	})
	return cmd
}

func newMemberResetCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "reset ADDRESS",
		Short: "End a member's password and sessions, and print a new link",
		Long: `Use it when a member has forgotten their password, when their invitation has expired, or when somebody
else may know their password. Their second factor stays. The member is shown that you made the reset.`,
		Example: "  granary member reset ada@example.com",
		Args:    cmdutil.ExactArgs("ADDRESS"),
	}
	expires := cmd.Flags().String("expires", "", "how long the link works, such as 12h or 7d (default: 1d)")

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		ttl, err := parseLinkTTL(*expires)
		if err != nil {
			return err
		}

		res, err := cmdutil.Call(ctx, s, s.Members.ResetMemberPassword, &granaryv1.ResetMemberPasswordRequest{
			Name:          args[0],
			InvitationTtl: ttl,
			RequestId:     cmdutil.RequestID(),
		})
		return out.Show(res, err, func() {
			out.Notef("ended the password and the sessions of %s", res.GetMember().GetEmail())
			printInvitation(out, res.GetInvitation())
		})
	})
	return cmd
}

// parseLinkTTL reads the flag --expires. It returns nil for the server's default.
func parseLinkTTL(text string) (*durationpb.Duration, error) {
	if text == "" {
		return nil, nil
	}

	ttl, err := cmdutil.ParseDuration(text)
	if err != nil {
		return nil, cmdutil.Usagef("--expires: %s", err)
	}
	return durationpb.New(ttl), nil
}

func groupIDs(names []string) (ids []string) {
	for _, name := range names {
		ids = append(ids, resource.GroupID(name))
	}
	return ids
}

func describeMember(m *granaryv1.Member) string {
	text := m.GetEmail() + ": " + cmp.Or(grantTexts(m.GetGrants()), "no role")
	if len(m.GetGroups()) > 0 {
		text += ", in " + strings.Join(m.GetGroups(), ", ")
	}
	return output.OneLine(text)
}

func memberStatus(m *granaryv1.Member) string {
	switch {
	case m.GetDeactivated() && len(m.GetApiKeys()) > 0:
		return "deactivated, but has valid API keys"
	case m.GetDeactivated():
		return "deactivated"
	case m.GetHasPassword() && m.GetHasSecondFactor():
		return "active, second factor"
	case m.GetHasPassword():
		return "active"
	case slices.ContainsFunc(m.GetIdentities(), isLinked):
		return "single sign-on"
	case m.GetInvitationExpireTime() != nil:
		return "invited"
	case m.GetProvisioned():
		return "provisioned"
	}
	return "no password"
}

func printInvitation(out *output.Printer, link *granaryv1.Invitation) {
	if link == nil {
		out.Notef("They have no link, and sign in with single sign-on.")
		return
	}

	out.Notef("Send them this link. It works once, until %s:", output.Time(link.GetExpireTime()))
	out.Printf("%s\n", link.GetUrl())
}
