package access

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewRoleCmd returns the command "granary role".
func NewRoleCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "role",
		Short: "Grant, revoke and list roles",
		Long: `A role applies to the whole tenant, a workspace or a knowledge base. It adds to the roles in the
subject's token. A viewer can read and search, an editor can also write, and an admin can also
delete knowledge bases and grant roles.`,
		Example: `  granary role grant jane@example.com editor --workspace legal
  granary role list`,
	}))
	cmd.AddCommand(newRoleGrantCmd(a), newRoleRevokeCmd(a), newRoleListCmd(a))
	return cmd
}

func newRoleGrantCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "grant SUBJECT ROLE",
		Short: "Grant a role to a user, a service or a group",
		Long:  `Grants ROLE to SUBJECT in one scope, replacing the role that the subject had in that scope.`,
		Example: `  granary role grant jane@example.com editor --kb handbook
  granary role grant group:ops viewer
  granary role grant ops@example.com admin`,
		Args: cmdutil.ExactArgs("SUBJECT", "ROLE"),
	}
	scopes := addScopeFlags(cmd).withAllDocuments(cmd)
	a.AddWideningFlag(cmd)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		grant, err := scopes.singleGrant(args[1])
		if err != nil {
			return err
		}
		res, err := cmdutil.Call(ctx, s, s.Access.SetRoleBinding, &granaryv1.SetRoleBindingRequest{
			Binding: &granaryv1.RoleBinding{Subject: args[0], Grant: grant},
		})
		return out.Show(res, err, func() {
			out.Printf("%s is %s\n", output.OneLine(args[0]), grantTexts([]*granaryv1.AccessGrant{grant}))
		})
	})
	return cmd
}

func newRoleRevokeCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "revoke SUBJECT",
		Short:   "Revoke a role",
		Long:    `Removes the subject's role binding in one scope. All nodes apply the change within a second.`,
		Example: `  granary role revoke jane@example.com --kb handbook`,
		Args:    cmdutil.ExactArgs("SUBJECT"),
	}
	scopes := addScopeFlags(cmd)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		scope, err := scopes.singleGrant("")
		if err != nil {
			return err
		}
		res, err := cmdutil.Call(ctx, s, s.Access.RemoveRoleBinding, &granaryv1.RemoveRoleBindingRequest{
			Subject:       args[0],
			Workspace:     scope.GetWorkspace(),
			KnowledgeBase: scope.GetKnowledgeBase(),
		})
		return out.Show(res, err, func() {
			s.PrintRemoval(out, "revoked the role of %s in %s\n", output.OneLine(args[0]), scopeText(scope))
		})
	})
	return cmd
}

func newRoleListCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "list [SUBJECT]",
		Short:   "List role bindings",
		Example: "  granary role list\n  granary role list jane@example.com",
		Args:    cobra.MaximumNArgs(1),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			all, err := cmdutil.ListAll(ctx, s, s.Access.ListRoleBindings, &granaryv1.ListRoleBindingsRequest{
				Subject:  strings.Join(args, ""),
				PageSize: cmdutil.PageSize,
			})
			return out.Show(all, err, func() {
				var rows [][]output.Cell
				for _, b := range all.GetBindings() {
					g := b.GetGrant()
					role := g.GetRole()
					if g.GetAllDocuments() {
						role += "+all-documents"
					}
					rows = append(
						rows,
						output.Cells(
							b.GetSubject(),
							role,
							output.Dash(g.GetWorkspace()),
							output.Dash(g.GetKnowledgeBase()),
						),
					)
				}
				out.List("no role bindings; roles in tokens still apply",
					[]string{"SUBJECT", "ROLE", "WORKSPACE", "KNOWLEDGE BASE"}, rows)
			})
		}),
	}
}
