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
)

const (
	// readyEvery is the pause between two questions whether a server is ready.
	readyEvery = 250 * time.Millisecond
	// maxReadyAnswer is more than a server says of itself.
	maxReadyAnswer = 64 << 10
)

func (a *app) readyCommand() *cobra.Command {
	cmd := a.client(&cobra.Command{
		Use:   "ready",
		Short: "Check whether a server is ready for requests",
		Long: `Queries the server's readiness endpoint; no token is needed. The exit code is 1 if the server is not
ready. With --wait, it polls until the server is ready or --timeout expires.`,
		Example: `  granary ready
  granary ready --wait --timeout 2m && granary kb list`,
		Args: cobra.NoArgs,
	})
	wait := cmd.Flags().Bool("wait", false, "wait until the server is ready")
	cmd.RunE = a.local(func(ctx context.Context, out *output, _ []string) error {
		server, err := a.server()
		if err != nil {
			return err
		}
		s, err := a.session(server, foundToken{})
		if err != nil {
			return err
		}
		defer s.transport.close()
		ctx, cancel := context.WithTimeout(ctx, s.timeout)
		defer cancel()
		answer, err := s.ready(ctx, addressOf(server))
		for err != nil && *wait && a.env.Sleep(ctx, readyEvery) == nil {
			var next error
			if answer, next = s.ready(ctx, addressOf(server)); ctx.Err() == nil || next == nil {
				err = next // the end of the wait says less than what was wrong before it
			}
		}
		if err != nil {
			return err
		}
		if out.json {
			return out.rawJSON(answer)
		}
		out.printf("%s is ready\n", s.server)
		return nil
	})
	return cmd
}

// ready asks a server once. Its answer is JSON.
func (s *session) ready(ctx context.Context, address string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address+"/ready", http.NoBody)
	if err != nil {
		return nil, err
	}
	res, err := s.transport.RoundTrip(req)
	switch mismatch, ok := errors.AsType[*tlsError](err); {
	case ok:
		return nil, &mismatch.failure
	case isDialError(err):
		return nil, &failure{message: "cannot reach " + s.server, notes: []string{dialCause(err)}, cause: err}
	case err != nil:
		return nil, &failure{message: s.server + " is not responding", notes: []string{err.Error()}, cause: err}
	}
	raw, err := io.ReadAll(io.LimitReader(res.Body, maxReadyAnswer))
	if err = errors.Join(err, res.Body.Close()); err != nil {
		return nil, &failure{message: s.server + " is not responding", notes: []string{err.Error()}, cause: err}
	}
	var answer struct {
		Status string `json:"status"`
		Reason string `json:"reason"`
	}
	if err := json.Unmarshal(raw, &answer); err != nil || answer.Status == "" {
		return nil, &failure{message: fmt.Sprintf("%s is not a Granary server: it responded with HTTP status %d", s.server, res.StatusCode), cause: err}
	}
	if res.StatusCode != http.StatusOK {
		return nil, &failure{message: s.server + " is " + answer.Status, notes: []string{answer.Reason}}
	}
	return raw, nil
}
