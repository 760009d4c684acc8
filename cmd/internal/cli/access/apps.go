package access

import (
	"cmp"
	"context"
	"path"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newMemberAppsCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "apps [ADDRESS]",
		Short: "List the assistants and editors that a member has connected",
		Long: `Lists the MCP clients that read documents as a member. Without an address, it lists your own.
Each app chooses its name, so check its destination.`,
		Example: "  granary member apps ada@example.com",
		Args:    cobra.MaximumNArgs(1),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			request := &granaryv1.ListConnectedAppsRequest{}
			if len(args) > 0 {
				request.Member = args[0]
			}

			list, err := cmdutil.Call(ctx, s, s.Apps.ListConnectedApps, request)
			return out.Show(list, err, func() {
				var rows [][]output.Cell
				for _, app := range list.GetApps() {
					rows = append(rows, output.Cells(
						path.Base(app.GetName()),
						app.GetDisplayName(),
						app.GetDestination(),
						cmp.Or(app.GetKnowledgeBase(), "all"),
						output.Time(app.GetRefreshTime()),
					))
				}
				out.List("no apps", []string{"ID", "NAME", "DESTINATION", "KNOWLEDGE BASE", "LAST ACTIVE"}, rows)
			})
		}),
	}
}

func newMemberDisconnectCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "disconnect APP",
		Short:   "End the access of a member's assistant or editor",
		Example: "  granary member disconnect x4kq2mzt7bnw5hd3ry6cfa2plv",
		Args:    cmdutil.ExactArgs("APP"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(ctx, s, s.Apps.DisconnectApp, &granaryv1.DisconnectAppRequest{Name: args[0]})
			return out.Show(res, err, func() { out.Printf("%s is not connected\n", args[0]) })
		}),
	}
}
