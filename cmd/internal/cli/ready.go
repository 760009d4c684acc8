package cli

import (
	"context"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
)

func newReadyCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(&cobra.Command{
		Use:   "ready",
		Short: "Check whether a server is ready for requests",
		Long: `Queries the server's readiness endpoint; no token is needed. The exit code is 1 if the server is not
ready. With --wait, it polls until the server is ready or --timeout expires.`,
		Example: `  granary ready
  granary ready --wait --timeout 2m && granary kb list`,
		Args: cobra.NoArgs,
	})
	wait := cmd.Flags().Bool("wait", false, "wait until the server is ready")
	cmd.RunE = a.RunLocal(func(ctx context.Context, out *output.Printer, _ []string) error {
		server, err := a.ServerURL()
		if err != nil {
			return err
		}
		s, err := a.NewSession(server, cmdutil.Token{})
		if err != nil {
			return err
		}
		defer s.Transport.Close()
		ctx, cancel := context.WithTimeout(ctx, s.Timeout)
		defer cancel()

		probe := s.ProbeReady
		if *wait {
			probe = s.AwaitReady
		}
		answer, err := probe(ctx, server)
		if err != nil {
			return err
		}
		if out.JSON {
			return out.RawJSON(answer)
		}
		out.Printf("%s is ready\n", s.Server)
		return nil
	})
	return cmd
}
