package cmdutil

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

const (
	// readyPollInterval is the pause between two probes of AwaitReady.
	readyPollInterval = 250 * time.Millisecond
	// maxReadyResponseBytes limits how much of a readiness response is read, in bytes.
	maxReadyResponseBytes = 64 << 10
)

// AwaitReady polls until the server is ready, and returns its JSON response. When ctx ends, it returns the last reason
// why the server was not ready.
func (s *Session) AwaitReady(ctx context.Context, server *url.URL) ([]byte, error) {
	answer, err := s.ProbeReady(ctx, server)
	for err != nil && s.Sleep(ctx, readyPollInterval) == nil {
		var next error
		if answer, next = s.ProbeReady(ctx, server); ctx.Err() == nil || next == nil {
			err = next // at the deadline, keep the previous error, which is more useful
		}
	}
	return answer, err
}

// ProbeReady queries the readiness endpoint once, and returns its JSON response.
func (s *Session) ProbeReady(ctx context.Context, server *url.URL) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, AddressOf(server)+"/ready", http.NoBody)
	if err != nil {
		return nil, err
	}
	res, err := s.Transport.RoundTrip(req)
	switch mismatch, ok := errors.AsType[*TLSError](err); {
	case ok:
		return nil, &Failure{Message: mismatch.Message, Notes: mismatch.Notes, Cause: mismatch}
	case IsDialError(err):
		return nil, &Failure{
			Message: "cannot reach " + s.Server,
			Notes:   []string{DialCause(err)},
			Cause:   err,
		}
	case err != nil:
		return nil, &Failure{Message: s.Server + " is not responding", Notes: []string{err.Error()}, Cause: err}
	}
	raw, err := io.ReadAll(io.LimitReader(res.Body, maxReadyResponseBytes))
	if err = errors.Join(err, res.Body.Close()); err != nil {
		return nil, &Failure{Message: s.Server + " is not responding", Notes: []string{err.Error()}, Cause: err}
	}
	var answer struct {
		Status string `json:"status"`
		Reason string `json:"reason"`
	}
	if err := json.Unmarshal(raw, &answer); err != nil || answer.Status == "" {
		return nil, &Failure{
			Message: fmt.Sprintf("%s is not a Granary server: it responded with HTTP status %d",
				s.Server, res.StatusCode),
			Cause: err,
		}
	}
	if res.StatusCode != http.StatusOK {
		return nil, &Failure{Message: s.Server + " is " + answer.Status, Notes: []string{answer.Reason}}
	}
	return raw, nil
}
