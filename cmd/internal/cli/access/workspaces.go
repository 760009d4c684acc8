package access

import (
	"context"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewWorkspaceCmd returns the command "granary workspace".
func NewWorkspaceCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "workspace",
		Short: "Manage workspaces, which group knowledge bases",
		Long: `A role granted in a workspace applies to all its knowledge bases. A knowledge base belongs to the
workspace "default" unless you choose another.`,
		Example: `  granary workspace create legal --display-name "Legal department"
  granary kb create contracts --workspace legal
  granary role grant jane@example.com editor --workspace legal`,
	}))
	cmd.AddCommand(
		newWorkspaceCreateCmd(a),
		newWorkspaceGetCmd(a),
		newWorkspaceListCmd(a),
		newWorkspaceUpdateCmd(a),
		newWorkspaceDeleteCmd(a),
	)
	return cmd
}

func printWorkspaces(o *output.Printer, list ...*granaryv1.Workspace) {
	var rows [][]output.Cell
	for _, w := range list {
		rows = append(
			rows,
			output.Cells(
				resource.WorkspaceID(w.GetName()),
				output.Dash(output.Time(w.GetCreateTime())),
				w.GetDisplayName(),
			),
		)
	}
	o.Table([]string{"NAME", "CREATED", "DISPLAY NAME"}, rows)
}

func newWorkspaceCreateCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "create NAME",
		Short:   "Create a workspace",
		Example: `  granary workspace create legal --display-name "Legal department"`,
		Args:    cmdutil.ExactArgs("NAME"),
	}
	name := cmd.Flags().String("display-name", "", "human-readable name")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		res, err := cmdutil.Call(ctx, s, s.Access.CreateWorkspace, &granaryv1.CreateWorkspaceRequest{
			RequestId:   cmdutil.RequestID(),
			WorkspaceId: resource.WorkspaceID(args[0]),
			DisplayName: *name,
		})
		return out.Show(res, err, func() { printWorkspaces(out, res.GetWorkspace()) })
	})
	return cmd
}

func newWorkspaceGetCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "get NAME",
		Short:   "Show a workspace",
		Example: "  granary workspace get legal",
		Args:    cmdutil.ExactArgs("NAME"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(ctx, s, s.Access.GetWorkspace, &granaryv1.GetWorkspaceRequest{Name: args[0]})
			return out.Show(res, err, func() { printWorkspaces(out, res.GetWorkspace()) })
		}),
	}
}

func newWorkspaceListCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List workspaces",
		Example: "  granary workspace list",
		Args:    cobra.NoArgs,
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			all, err := cmdutil.ListAll(
				ctx,
				s,
				s.Access.ListWorkspaces,
				&granaryv1.ListWorkspacesRequest{PageSize: cmdutil.PageSize},
			)
			return out.Show(all, err, func() { printWorkspaces(out, all.GetWorkspaces()...) })
		}),
	}
}

func newWorkspaceUpdateCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "update NAME",
		Short:   "Change a workspace's display name",
		Example: `  granary workspace update legal --display-name "Legal and compliance"`,
		Args:    cmdutil.ExactArgs("NAME"),
	}
	name := cmd.Flags().String("display-name", "", "human-readable name")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		if !cmd.Flags().Changed("display-name") {
			return cmdutil.Usagef("nothing to change: pass --display-name")
		}
		res, err := cmdutil.Call(ctx, s, s.Access.UpdateWorkspace, &granaryv1.UpdateWorkspaceRequest{
			Workspace: &granaryv1.Workspace{
				Name:        resource.WorkspacePrefix + resource.WorkspaceID(args[0]),
				DisplayName: *name,
			},
		})
		return out.Show(res, err, func() { printWorkspaces(out, res.GetWorkspace()) })
	})
	return cmd
}

func newWorkspaceDeleteCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "delete NAME",
		Short:   "Delete an empty workspace and its role bindings",
		Example: "  granary workspace delete legal",
		Args:    cmdutil.ExactArgs("NAME"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(ctx, s, s.Access.DeleteWorkspace, &granaryv1.DeleteWorkspaceRequest{Name: args[0]})
			return out.Show(res, err, func() { out.Printf("deleted workspace %s\n", resource.WorkspaceID(args[0])) })
		}),
	}
}
