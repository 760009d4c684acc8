package cli

import (
	"context"

	"github.com/spf13/cobra"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) clusterDeadLetters() *cobra.Command {
	return &cobra.Command{
		Use:   "dead-letters",
		Short: "List documents in the dead-letter queue",
		Long: `Lists documents of all tenants that ran out of retries or repeatedly crashed a node. They are not
processed again until you run "granary cluster retry".`,
		Example: `  granary cluster dead-letters
  granary cluster dead-letters --json | jq -r '.deadLetters[] | .tenant + " " + .document'`,
		Args: cobra.NoArgs,
		RunE: a.operate(func(ctx context.Context, s *session, out *output, _ []string) error {
			all, err := listAll(ctx, s, s.cluster.ListDeadLetters, &granaryv1.ListDeadLettersRequest{PageSize: listPage})
			return out.show(all, err, func() {
				var rows [][]cell
				for _, d := range all.GetDeadLetters() {
					rows = append(rows, cells(shortTenant(d.GetTenant()), shortGrain(d.GetDocument()), stamp(d.GetTime()), d.GetReason(), d.GetDisplayName()))
				}
				out.list("no dead letters", []string{"TENANT", "DOCUMENT", "SINCE", "REASON", "NAME"}, rows)
			})
		}),
	}
}

func (a *app) clusterRetry() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "retry kb/NAME/DOC",
		Short:   "Retry a document from the dead-letter queue",
		Long:    `Queues the document again. If it keeps crashing nodes, it returns to the dead-letter queue.`,
		Example: "  granary cluster retry kb/handbook/leave.md --tenant acme",
		Args:    exactArgs("kb/NAME/DOC"),
	}
	tenant := tenantFlag(cmd)
	cmd.RunE = a.operate(func(ctx context.Context, s *session, out *output, args []string) error {
		req := &granaryv1.RetryDeadLetterRequest{}
		var err error
		if req.Document, err = grainDoc(args[0]); err != nil {
			return err
		}
		if req.Tenant, err = tenant(s); err != nil {
			return err
		}
		res, err := call(ctx, s, s.cluster.RetryDeadLetter, req)
		return out.show(res, err, func() { out.printf("requeued %s\n", shortGrain(req.GetDocument())) })
	})
	return cmd
}
