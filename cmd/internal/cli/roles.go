package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) roleCommand() *cobra.Command {
	cmd := a.client(a.group(&cobra.Command{
		Use:   "role",
		Short: "Grant, revoke and list roles",
		Long: `A role applies to the whole tenant, a workspace or a knowledge base. It adds to the roles in the
subject's token. A viewer can read and search, an editor can also write, and an admin can also
delete knowledge bases and grant roles.`,
		Example: `  granary role grant jane@example.com editor --workspace legal
  granary role list`,
	}))
	cmd.AddCommand(a.roleGrant(), a.roleRevoke(), a.roleList())
	return cmd
}

func (a *app) roleGrant() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "grant SUBJECT ROLE",
		Short: "Grant a role to a user, a service or a group",
		Long:  `Grants ROLE to SUBJECT in one scope, replacing the role that the subject had in that scope.`,
		Example: `  granary role grant jane@example.com editor --kb handbook
  granary role grant group:ops viewer
  granary role grant ops@example.com admin`,
		Args: exactArgs("SUBJECT", "ROLE"),
	}
	places := addPlaces(cmd).withAllDocuments(cmd)
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		grant, err := places.one(args[1])
		if err != nil {
			return err
		}
		res, err := call(ctx, s, s.access.SetRoleBinding, &granaryv1.SetRoleBindingRequest{
			Binding: &granaryv1.RoleBinding{Subject: args[0], Grant: grant},
		})
		return out.show(res, err, func() {
			out.printf("%s is %s\n", oneLine(args[0]), grantTexts([]*granaryv1.AccessGrant{grant}))
		})
	})
	return cmd
}

func (a *app) roleRevoke() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "revoke SUBJECT",
		Short:   "Revoke a role",
		Long:    `Removes the subject's role binding in one scope. All nodes apply the change within a second.`,
		Example: `  granary role revoke jane@example.com --kb handbook`,
		Args:    exactArgs("SUBJECT"),
	}
	places := addPlaces(cmd)
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		place, err := places.one("")
		if err != nil {
			return err
		}
		res, err := call(ctx, s, s.access.RemoveRoleBinding, &granaryv1.RemoveRoleBindingRequest{
			Subject: args[0], Workspace: place.GetWorkspace(), KnowledgeBase: place.GetKnowledgeBase(),
		})
		return out.show(res, err, func() { out.printf("%s has no role binding in %s\n", oneLine(args[0]), placeText(place)) })
	})
	return cmd
}

func (a *app) roleList() *cobra.Command {
	return &cobra.Command{
		Use:     "list [SUBJECT]",
		Short:   "List role bindings",
		Example: "  granary role list\n  granary role list jane@example.com",
		Args:    cobra.MaximumNArgs(1),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			all, err := listAll(ctx, s, s.access.ListRoleBindings, &granaryv1.ListRoleBindingsRequest{Subject: strings.Join(args, ""), PageSize: listPage})
			return out.show(all, err, func() {
				var rows [][]cell
				for _, b := range all.GetBindings() {
					g := b.GetGrant()
					role := g.GetRole()
					if g.GetAllDocuments() {
						role += "+all-documents"
					}
					rows = append(rows, cells(b.GetSubject(), role, dash(g.GetWorkspace()), dash(g.GetKnowledgeBase())))
				}
				out.list("no role bindings; roles in tokens still apply", []string{"SUBJECT", "ROLE", "WORKSPACE", "KNOWLEDGE BASE"}, rows)
			})
		}),
	}
}
