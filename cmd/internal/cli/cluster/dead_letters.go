package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newDeadLettersCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "dead-letters",
		Short: "List documents in the dead-letter queue",
		Long: `Lists documents of all tenants that ran out of retries or repeatedly crashed a node. They are not
processed again until you run "granary cluster retry".`,
		Example: `  granary cluster dead-letters
  granary cluster dead-letters --json | jq -r '.deadLetters[] | .tenant + " " + .document'`,
		Args: cobra.NoArgs,
		RunE: a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			all, err := cmdutil.ListAll(
				ctx,
				s,
				s.Cluster.ListDeadLetters,
				&granaryv1.ListDeadLettersRequest{PageSize: cmdutil.PageSize},
			)
			return out.Show(all, err, func() {
				var rows [][]output.Cell
				for _, d := range all.GetDeadLetters() {
					rows = append(
						rows,
						output.Cells(
							resource.TenantID(d.GetTenant()),
							shortGrain(d.GetDocument()),
							output.Time(d.GetTime()),
							d.GetReason(),
							d.GetDisplayName(),
						),
					)
				}
				out.List("no dead letters", []string{"TENANT", "DOCUMENT", "SINCE", "REASON", "NAME"}, rows)
			})
		}),
	}
}

func newRetryCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "retry kb/NAME/DOC",
		Short:   "Retry a document from the dead-letter queue",
		Long:    `Queues the document again. If it keeps crashing nodes, it returns to the dead-letter queue.`,
		Example: "  granary cluster retry kb/handbook/leave.md --tenant acme",
		Args:    cmdutil.ExactArgs("kb/NAME/DOC"),
	}
	tenant := tenantFlag(cmd)
	cmd.RunE = a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		req := &granaryv1.RetryDeadLetterRequest{}
		var err error
		if req.Document, err = grainDoc(args[0]); err != nil {
			return err
		}
		if req.Tenant, err = tenant(s); err != nil {
			return err
		}
		res, err := cmdutil.Call(ctx, s, s.Cluster.RetryDeadLetter, req)
		return out.Show(res, err, func() { out.Printf("requeued %s\n", shortGrain(req.GetDocument())) })
	})
	return cmd
}
