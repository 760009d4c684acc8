package cluster

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newBucketCmd(a *cmdutil.App) *cobra.Command {
	cmd := cmdutil.Group(&cobra.Command{
		Use:   "bucket",
		Short: "Manage the S3 bucket that stores source files",
		Long: `With the bucket settings, the server stores large source files in an S3-compatible bucket instead of
its database. These commands work on a cluster and on a standalone server.`,
		Example: `  granary cluster bucket status
  granary cluster bucket move --to bucket`,
	})
	cmd.AddCommand(newBucketStatusCmd(a), newBucketMoveCmd(a), newBucketSweepCmd(a), newBucketAdoptCmd(a))
	return cmd
}

func newBucketStatusCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "status",
		Short:   "Check the bucket and count its objects",
		Long:    `Checks that the server can write, read, list and delete, and warns if the bucket would keep erased data.`,
		Example: `  granary cluster bucket status`,
		Args:    cobra.NoArgs,
		RunE: a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			res, err := cmdutil.Call(ctx, s, s.Bucket.GetBucket, &granaryv1.GetBucketRequest{})
			return out.Show(res, err, func() { printBucketStatus(out, res) })
		}),
	}
}

func printBucketStatus(o *output.Printer, b *granaryv1.GetBucketResponse) {
	if b.GetLocation() == "" && b.GetProblem() == "" {
		o.Printf("no bucket is configured; all source files are in the database\n")
		return
	}
	state, uploads := "available", "database"
	if b.GetProblem() != "" {
		state = "unavailable: " + output.OneLine(b.GetProblem())
	}
	if b.GetReceivesUploads() {
		uploads = "bucket"
	}
	o.Printf(
		"bucket:     %s\nstate:      %s\nuploads to: %s\nfiles:      %d (%s)\nuploading:  %d\nto delete:  %d\n",
		output.Dash(
			output.OneLine(b.GetLocation()),
		),
		state,
		uploads,
		b.GetObjectCount(),
		output.SizeWithUnit(o, b.GetObjectBytes()),
		b.GetUploadingCount(),
		b.GetDeletedCount(),
	)
	if n := b.GetInheritedCount(); n > 0 {
		o.Printf("inherited:  %d\n", n)
	}
	for _, warning := range b.GetWarnings() {
		o.Printf("warning:    %s\n", output.OneLine(warning))
	}
}

func newBucketMoveCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "move",
		Short: "Move existing source files to the bucket, or back",
		Long: `Moves the source files of all tenants without downtime, and shows the progress. Files up to
bucket.min_bytes stay in the database. You can interrupt the command and run it again. Before moving
back, set bucket.uploads to database on all nodes, so that no new files go to the bucket.`,
		Example: `  granary cluster bucket move --to bucket
  granary cluster bucket move --to database`,
		Args: cobra.NoArgs,
	}
	to := cmd.Flags().String("to", "", "where to move the files: bucket or database (required)")
	cmd.RunE = a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		target, ok := map[string]granaryv1.SourceLocation{"bucket": granaryv1.SourceLocation_SOURCE_LOCATION_BUCKET,
			"database": granaryv1.SourceLocation_SOURCE_LOCATION_DATABASE}[*to]
		if !ok {
			return cmdutil.Usagef("--to must be bucket or database")
		}
		stream, err := s.Bucket.MoveSources(ctx, &granaryv1.MoveSourcesRequest{Target: target})
		if err != nil {
			return err
		}
		describe := func(p *granaryv1.MoveSourcesResponse) string {
			return fmt.Sprintf(
				"%d of %d files checked, %d moved to the %s (%s)",
				p.GetCheckedCount(),
				max(p.GetTotalCount(), p.GetCheckedCount()),
				p.GetMovedCount(),
				*to,
				output.SizeWithUnit(out, p.GetMovedBytes()),
			)
		}
		res, err := followProgress(out, stream, describe)
		if err := out.Show(
			res,
			err,
			func() { out.Printf("%s\n", describe(res)) },
		); err != nil ||
			res.GetDamagedCount() == 0 {
			return err
		}
		return fmt.Errorf("%d damaged files were not moved; see the server log", res.GetDamagedCount())
	})
	return cmd
}

// followProgress prints each message of a stream except the last to standard error, and returns the last.
func followProgress[T any](
	out *output.Printer,
	stream cmdutil.ServerStream[*T],
	describe func(*T) string,
) (last *T, err error) {
	err = cmdutil.ReceiveAll(stream, func(next *T) error {
		if last != nil && !out.JSON {
			out.Notef("%s", describe(last))
		}
		last = next
		return nil
	})
	return last, err
}

func newBucketSweepCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "sweep",
		Short: "Delete objects that no source file needs",
		Long: `Deletes the objects of replaced files and orphaned objects once bucket.keep_deleted has passed, and
aborts interrupted uploads after a day. The server also does this on a schedule.

With --now, it does not wait. Uploads in progress fail with a retryable error, and a database that is
later restored to an earlier time lacks the deleted objects.`,
		Example: `  granary cluster bucket sweep`,
		Args:    cobra.NoArgs,
	}
	now := cmd.Flags().Bool("now", false, "ignore bucket.keep_deleted, and abort all unfinished uploads")
	cmd.RunE = a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		stream, err := s.Bucket.SweepBucket(ctx, &granaryv1.SweepBucketRequest{Immediately: *now})
		if err != nil {
			return err
		}
		describe := func(p *granaryv1.SweepBucketResponse) string {
			return fmt.Sprintf("%d objects listed, %d orphans found, %d objects deleted, %d multipart uploads aborted",
				p.GetListedCount(), p.GetOrphanCount(), p.GetDeletedCount(), p.GetAbortedCount())
		}
		res, err := followProgress(out, stream, describe)
		return out.Show(res, err, func() { out.Printf("%s\n", describe(res)) })
	})
	return cmd
}

func newBucketAdoptCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "adopt",
		Short: "Let a copy of a cluster delete the original's objects",
		Long: `A copy of the database or data directory reads the original's objects, but never deletes them, so
their erasures wait. Run this when the copy replaces the original for good. If the original runs
again afterwards, it loses source files.`,
		Example: `  granary cluster bucket adopt`,
		Args:    cobra.NoArgs,
	}
	yes := cmd.Flags().BoolP("yes", "y", false, "do not ask for confirmation")
	cmd.RunE = a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		if !*yes {
			if err := a.Confirm(ctx,
				"Take over the original's objects? The original must never run again."); err != nil {
				return err
			}
		}
		res, err := cmdutil.Call(ctx, s, s.Bucket.AdoptBucket, &granaryv1.AdoptBucketRequest{})
		return out.Show(res, err, func() { out.Printf("%d objects adopted\n", res.GetAdoptedCount()) })
	})
	return cmd
}
