package cli

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) connectorRun() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "run KB CONNECTOR",
		Short: "Sync a connector now",
		Long: `Lists the source, and fetches what is new or changed. If the run would delete more than half of the
connector's documents, it keeps them until you confirm with --force.`,
		Example: `  granary connector run handbook files --dry-run
  granary connector run handbook files --wait`,
		Args: exactArgs("KB", "CONNECTOR"),
	}
	req := &granaryv1.RunConnectorRequest{}
	cmd.Flags().BoolVar(&req.Force, "force", false, "allow deleting most of the connector's documents")
	cmd.Flags().BoolVar(&req.Incremental, "incremental", false, "list only the changes since the previous run, if the source can tell them")
	wait := cmd.Flags().Bool("wait", false, "wait until the run has ended and its documents are processed")
	dryRun := cmd.Flags().Bool("dry-run", false, "show what the run would do, without changing anything")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		if req.Name, req.RequestId = connectorName(args), requestID(); *dryRun {
			return previewConnector(ctx, s, out, args[0], &granaryv1.Connector{Name: req.GetName()})
		}
		begun, err := callWithRetry(ctx, s, s.sources.RunConnector, req)
		if err == nil && *wait {
			return awaitConnector(ctx, s, out, args, begun.GetRun().GetNumber())
		}
		return out.show(begun, err, func() {
			out.printf("started run %d; check progress with: granary connector show %s %s\n", begun.GetRun().GetNumber(), shortKB(args[0]), lastSegment(args[1]))
		})
	})
	return cmd
}

func previewConnector(ctx context.Context, s *session, out *output, kb string, c *granaryv1.Connector) error {
	res, err := call(ctx, s, s.sources.PreviewConnector, &granaryv1.PreviewConnectorRequest{Parent: kbName(kb), Connector: c})
	return out.show(res, err, func() {
		for i, paths := range [][]string{res.GetNewPaths(), res.GetChangedPaths(), res.GetDeletedPaths()} {
			for _, path := range paths {
				out.printf("%-9s  %s\n", [...]string{"new", "changed", "deleted"}[i], oneLine(path))
			}
		}
		for _, note := range res.GetNotes() {
			out.notef("%s", note)
		}
		out.notef("dry run: %d new, %d changed, %d unchanged, %d deleted, %d skipped",
			res.GetNewCount(), res.GetChangedCount(), res.GetUnchangedCount(), res.GetDeletedCount(), res.GetSkippedCount())
		if res.GetNeedsForce() {
			out.notef("this run would delete most of the connector's documents, which requires --force")
		}
	})
}

// awaitConnector follows a run to its end, and then its documents.
func awaitConnector(ctx context.Context, s *session, out *output, args []string, number int64) error {
	run, err := awaitConnectorRun(ctx, s, out, connectorName(args), number)
	if err != nil {
		return err
	}
	if err := out.show(run, nil, func() { out.connectorRun(run) }); err != nil {
		return err
	}
	return awaitSourceDocuments(ctx, s, run, sourceLabels{args[0], "connector", lastSegment(args[1]), "item"}, func() (syncedSource, error) {
		res, err := callWithRetry(ctx, s, s.sources.GetConnector, &granaryv1.GetConnectorRequest{Name: connectorName(args)})
		return res.GetConnector(), err
	})
}

func awaitConnectorRun(ctx context.Context, s *session, out *output, name string, number int64) (*granaryv1.ConnectorRun, error) {
	for said := int32(0); ; {
		res, err := callWithRetry(ctx, s, s.sources.ListConnectorRuns, &granaryv1.ListConnectorRunsRequest{Parent: name})
		if err != nil {
			return nil, err
		}
		var run *granaryv1.ConnectorRun
		for _, r := range res.GetRuns() {
			if r.GetNumber() == number {
				run = r
			}
		}
		switch {
		case run == nil:
			return nil, &failure{message: fmt.Sprintf("run %d is no longer in the connector's history", number)}
		case run.GetEndTime() != nil:
			return run, nil
		case out.errTTY && run.GetDoneCount() != said:
			said = run.GetDoneCount()
			out.notef("%d of %d items listed so far", said, run.GetListedCount())
		}
		if err := s.sleep(ctx, siteLook); err != nil {
			return nil, err
		}
	}
}

func (a *app) connectorRuns() *cobra.Command {
	return &cobra.Command{
		Use:     "runs KB CONNECTOR",
		Short:   "List a connector's recent runs, newest first",
		Example: "  granary connector runs handbook files",
		Args:    exactArgs("KB", "CONNECTOR"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			res, err := call(ctx, s, s.sources.ListConnectorRuns, &granaryv1.ListConnectorRunsRequest{Parent: connectorName(args)})
			return out.show(res, err, func() { out.connectorRuns(res.GetRuns()...) })
		}),
	}
}

func (o *output) connectorRuns(runs ...*granaryv1.ConnectorRun) {
	var rows [][]cell
	for _, r := range runs {
		row := []string{strconv.FormatInt(r.GetNumber(), 10), stamp(r.GetBeginTime()), dash(stamp(r.GetEndTime()))}
		for _, n := range []int32{r.GetNewCount(), r.GetChangedCount(), r.GetUnchangedCount(), r.GetMovedCount(), r.GetAccessChangedCount(),
			r.GetDeletedCount(), r.GetSkippedCount(), r.GetFailedCount()} {
			row = append(row, strconv.Itoa(int(n)))
		}
		rows = append(rows, cells(append(row, runOutcome(r, "item"))...))
	}
	o.table([]string{"RUN", "STARTED", "ENDED", "NEW", "CHANGED", "UNCHANGED", "MOVED", "ACCESS", "DELETED", "SKIPPED", "FAILED", "OUTCOME"}, rows)
}

// connectorRun shows a run with its notes and failures.
func (o *output) connectorRun(run *granaryv1.ConnectorRun) {
	o.connectorRuns(run)
	noteRun(o, run, "item", run.GetFailures(), (*granaryv1.ConnectorItemFailure).GetPath)
}
