package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
)

const (
	// readyPollInterval is the polling interval of "ready --wait".
	readyPollInterval = 250 * time.Millisecond
	// maxReadyResponseBytes limits how much of a readiness response is read, in bytes.
	maxReadyResponseBytes = 64 << 10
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
		answer, err := probeReady(ctx, s, cmdutil.AddressOf(server))
		for err != nil && *wait && a.Env.Sleep(ctx, readyPollInterval) == nil {
			var next error
			if answer, next = probeReady(ctx, s, cmdutil.AddressOf(server)); ctx.Err() == nil || next == nil {
				err = next // at the deadline, keep the previous error, which is more useful
			}
		}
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

// probeReady queries the readiness endpoint once, and returns its JSON response.
func probeReady(ctx context.Context, s *cmdutil.Session, address string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address+"/ready", http.NoBody)
	if err != nil {
		return nil, err
	}
	res, err := s.Transport.RoundTrip(req)
	switch mismatch, ok := errors.AsType[*cmdutil.TLSError](err); {
	case ok:
		return nil, &mismatch.Failure
	case cmdutil.IsDialError(err):
		return nil, &cmdutil.Failure{
			Message: "cannot reach " + s.Server,
			Notes:   []string{cmdutil.DialCause(err)},
			Cause:   err,
		}
	case err != nil:
		return nil, &cmdutil.Failure{Message: s.Server + " is not responding", Notes: []string{err.Error()}, Cause: err}
	}
	raw, err := io.ReadAll(io.LimitReader(res.Body, maxReadyResponseBytes))
	if err = errors.Join(err, res.Body.Close()); err != nil {
		return nil, &cmdutil.Failure{Message: s.Server + " is not responding", Notes: []string{err.Error()}, Cause: err}
	}
	var answer struct {
		Status string `json:"status"`
		Reason string `json:"reason"`
	}
	if err := json.Unmarshal(raw, &answer); err != nil || answer.Status == "" {
		return nil, &cmdutil.Failure{
			Message: fmt.Sprintf("%s is not a Granary server: it responded with HTTP status %d",
				s.Server, res.StatusCode),
			Cause: err,
		}
	}
	if res.StatusCode != http.StatusOK {
		return nil, &cmdutil.Failure{Message: s.Server + " is " + answer.Status, Notes: []string{answer.Reason}}
	}
	return raw, nil
}
