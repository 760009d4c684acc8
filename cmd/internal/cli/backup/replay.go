package backup

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/backup"
)

func newReplayCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithCredentialFlags(&cobra.Command{
		Use:   "replay FILE",
		Short: "Repeat a newer backup's erasures and revocations after a full restore",
		Long: `FILE is a newer backup of the same store, or a ledger, such as the one that the restore has named. The
command lists what FILE has erased or revoked and the running server has not, and with --yes repeats
that. Run it before you admit clients. It needs the master key only if the server does not have FILE's.` +
			configHelp,
		Example: "  granary backup replay newest.backup --yes",
		Args:    cmdutil.ExactArgs("FILE"),
	}, cmdutil.OperatorCredential())
	o := &restoreOptions{key: addKeyFlags(cmd), server: &serverConfig{env: a.Env}}
	o.server.addFlag(cmd, "the backups' folder and the master key")
	yes := cmd.Flags().BoolP("yes", "y", false, "erase and revoke the items; otherwise they are only listed")
	cmd.Flags().StringArrayVar(&o.bringBack, "bring-back", nil, "leave this `item` as it was restored; repeatable")
	cmd.RunE = a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		if err := o.open(args[0]); err != nil {
			return err
		}
		return backupFailure(replay(ctx, s, out, o, !*yes))
	})
	return cmd
}

func replay(ctx context.Context, s *cmdutil.Session, out *output.Printer, o *restoreOptions, dryRun bool) error {
	summary, err := verifyFile(ctx, out, o.file, o.keys)
	if err != nil {
		return err
	}

	key, rewrap, err := oneTimeKey(ctx, o.keys)
	if err != nil {
		return err
	}

	send := func(bringBack []string, validateOnly bool) (res *granaryv1.RestoreBackupResponse, err error) {
		spec := &granaryv1.ReplayBackupSpec{MasterKey: key, BringBack: bringBack, ValidateOnly: validateOnly}
		first := &granaryv1.RestoreBackupRequest{Part: &granaryv1.RestoreBackupRequest_Replay{Replay: spec}}
		err = o.file.read(ctx, out, "uploading", func(r *backup.Reader) (err error) {
			r.Expect(summary)
			res, err = upload(ctx, s, first, func(w io.Writer) error { return backup.ExtractLedger(w, r, rewrap) })
			return err
		})
		return res, err
	}

	// With a mistyped name, the replay would erase the very item that the operator wants to keep.
	if len(o.bringBack) > 0 {
		all, err := send(nil, true)
		if err != nil {
			return err
		}
		if err := checkItemsAreListed(o.bringBack, all); err != nil {
			return err
		}
	}

	res, err := send(o.bringBack, dryRun)
	err = out.Show(res, err, func() {
		for _, name := range res.GetWithheld() {
			out.Printf("%s\n", output.OneLine(name))
		}
		if items := output.Plural(len(res.GetWithheld()), "item"); dryRun {
			out.Notef("would erase or revoke %s; repeat the command with --yes", items)
		} else {
			out.Notef("erased or revoked %s", items)
		}
		out.Notef(
			"not covered: changes after %s, new versions with their metadata, and changes of workspaces and connectors",
			summary.Created.Format(time.RFC3339),
		)
	})
	if err == nil && len(res.GetWarnings()) > 0 {
		return &cmdutil.Failure{
			Message: "the replay is incomplete; fix these errors and repeat it",
			Notes:   res.GetWarnings(),
		}
	}

	return err
}

// checkItemsAreListed checks that each value of --bring-back is a wildcard, or an item that a dry run has listed.
func checkItemsAreListed(items []string, dryRun *granaryv1.RestoreBackupResponse) error {
	for _, item := range items {
		isWildcard := item == "*" || item == "*/metadata"
		if isWildcard || slices.Contains(dryRun.GetWithheld(), item) {
			continue
		}

		const hint = "run the command without --yes and --bring-back, and pass a whole line of its list"
		return &cmdutil.Failure{
			Reason:  apierror.ReasonRequestInvalid,
			Message: fmt.Sprintf("--bring-back %q is not an item of this replay; nothing was changed", item),
			Notes:   append([]string{hint}, dryRun.GetWarnings()...),
		}
	}
	return nil
}
