package backup

import (
	"context"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newRunCmd(a *cmdutil.App) *cobra.Command {
	req := &granaryv1.RunBackupRequest{}
	cmd := a.WithCredentialFlags(&cobra.Command{
		Use:   "run",
		Short: "Write the next scheduled backup now, incremental if so configured",
		Long: `The server writes a backup into its backup.directory, verifies it, and prunes all but the newest
backup.keep. With backup.incremental, it writes only what changed since the previous backup.`,
		Example: "  granary backup run",
		Args:    cobra.NoArgs,
		RunE: a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			stream, err := s.Backups.RunBackup(ctx, req)
			if err != nil {
				return err
			}
			defer func() { _ = stream.Close() }()
			var res *granaryv1.RunBackupResponse
			for err == nil && res.GetLocation() == "" {
				res, err = stream.Receive()
			}
			if err == nil {
				_, _ = stream.Receive() // lets the call end normally
			}
			return out.Show(res, err, func() {
				out.Printf("backup:  %s\nsize:    %s\nwritten: %s\n", output.OneLine(res.GetLocation()),
					output.SizeWithUnit(out, res.GetSizeBytes()), output.SizeWithUnit(out, res.GetWrittenBytes()))
			})
		}),
	}, cmdutil.OperatorCredential())
	cmd.Flags().BoolVar(&req.Full, "full", false, "copy everything again, and share nothing with earlier backups")
	return cmd
}
