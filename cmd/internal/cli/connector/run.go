package connector

import (
	"context"
	"strconv"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newRunCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "run KB CONNECTOR",
		Short: "Sync a connector now",
		Long: `Lists the external system, and fetches what is new or changed. If the run would delete more than half of the
connector's documents, it keeps them until you confirm with --force.`,
		Example: `  granary connector run handbook files --dry-run
  granary connector run handbook files --wait`,
		Args: cmdutil.ExactArgs("KB", "CONNECTOR"),
	}
	req := &granaryv1.RunConnectorRequest{}
	cmd.Flags().BoolVar(&req.Force, "force", false, "allow deleting most of the connector's documents")
	cmd.Flags().BoolVar(&req.Incremental, "incremental", false,
		"list only the changes since the previous run, if the external system can tell them")
	wait := cmd.Flags().Bool("wait", false, "wait until the run has ended and its documents are processed")
	dryRun := cmd.Flags().Bool("dry-run", false, "show what the run would do, without changing anything")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		if req.Name, req.RequestId = connectorName(args), cmdutil.RequestID(); *dryRun {
			return previewConnector(ctx, s, out, args[0], &granaryv1.Connector{Name: req.GetName()})
		}
		started, err := cmdutil.CallWithRetry(ctx, s, s.Connectors.RunConnector, req)
		if err == nil && *wait {
			return awaitConnector(ctx, s, out, args, started.GetRun().GetNumber())
		}
		return out.Show(started, err, func() {
			out.Printf("started run %d; check progress with: granary connector show %s %s\n",
				started.GetRun().GetNumber(), resource.KBID(args[0]), resource.LastSegment(args[1]))
		})
	})
	return cmd
}

func previewConnector(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	kb string,
	c *granaryv1.Connector,
) error {
	res, err := cmdutil.Call(ctx, s, s.Connectors.PreviewConnector, &granaryv1.PreviewConnectorRequest{
		Parent:    resource.KBName(kb),
		Connector: c,
	})
	return out.Show(res, err, func() {
		for i, paths := range [][]string{res.GetNewPaths(), res.GetChangedPaths(), res.GetDeletedPaths()} {
			for _, path := range paths {
				out.Printf("%-9s  %s\n", [...]string{"new", "changed", "deleted"}[i], output.OneLine(path))
			}
		}
		for _, note := range res.GetNotes() {
			out.Notef("%s", note)
		}
		out.Notef(
			"dry run: %d new, %d changed, %d unchanged, %d deleted, %d skipped",
			res.GetNewCount(),
			res.GetChangedCount(),
			res.GetUnchangedCount(),
			res.GetDeletedCount(),
			res.GetSkippedCount(),
		)
		if res.GetNeedsForce() {
			out.Notef("this run would delete most of the connector's documents, which requires --force")
		}
	})
}

// awaitConnector waits for a run to finish, and then for its documents to be processed.
func awaitConnector(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string, number int64) error {
	run, err := awaitRun(
		ctx,
		s,
		out,
		number,
		"connector",
		"%d of %d items listed so far",
		func() ([]*granaryv1.ConnectorRun, error) {
			res, err := cmdutil.CallWithRetry(
				ctx,
				s,
				s.Connectors.ListConnectorRuns,
				&granaryv1.ListConnectorRunsRequest{Parent: connectorName(args)},
			)
			return res.GetRuns(), err
		},
	)
	if err != nil {
		return err
	}
	if err := out.Show(run, nil, func() { printConnectorRun(out, run) }); err != nil {
		return err
	}
	return awaitSourceDocuments(
		ctx,
		s,
		run,
		sourceLabels{args[0], "connector", resource.LastSegment(args[1]), "item"},
		func() (syncedSource, error) {
			res, err := cmdutil.CallWithRetry(
				ctx,
				s,
				s.Connectors.GetConnector,
				&granaryv1.GetConnectorRequest{Name: connectorName(args)},
			)
			return res.GetConnector(), err
		},
	)
}

func newRunsCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "runs KB CONNECTOR",
		Short:   "List a connector's recent runs, newest first",
		Example: "  granary connector runs handbook files",
		Args:    cmdutil.ExactArgs("KB", "CONNECTOR"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(
				ctx,
				s,
				s.Connectors.ListConnectorRuns,
				&granaryv1.ListConnectorRunsRequest{Parent: connectorName(args)},
			)
			return out.Show(res, err, func() { printConnectorRuns(out, res.GetRuns()...) })
		}),
	}
}

func printConnectorRuns(o *output.Printer, runs ...*granaryv1.ConnectorRun) {
	var rows [][]output.Cell
	for _, r := range runs {
		row := []string{
			strconv.FormatInt(r.GetNumber(), 10),
			output.Time(r.GetBeginTime()),
			output.Dash(output.Time(r.GetEndTime())),
		}
		for _, n := range []int32{r.GetNewCount(), r.GetChangedCount(), r.GetUnchangedCount(), r.GetMovedCount(), r.GetAccessChangedCount(),
			r.GetDeletedCount(), r.GetSkippedCount(), r.GetFailedCount()} {
			row = append(row, strconv.Itoa(int(n)))
		}
		rows = append(rows, output.Cells(append(row, runOutcome(r, "item"))...))
	}
	o.Table(
		[]string{
			"RUN", "STARTED", "ENDED", "NEW", "CHANGED", "UNCHANGED", "MOVED", "ACCESS", "DELETED", "SKIPPED",
			"FAILED", "OUTCOME",
		},
		rows,
	)
}

// printConnectorRun shows a run with its notes and failures.
func printConnectorRun(o *output.Printer, run *granaryv1.ConnectorRun) {
	printConnectorRuns(o, run)
	noteRun(o, run, "item", run.GetFailures(), (*granaryv1.ConnectorItemFailure).GetPath)
}
