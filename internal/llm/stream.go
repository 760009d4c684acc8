package llm

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strings"
	"time"

	"granary.dev/granary/internal/pipeline/service"
)

const (
	maxEventBytes    = 1 << 20
	maxResponseBytes = 8 << 20
	// usageTimeout is how long to wait for the usage report after the answer has finished.
	usageTimeout = 2 * time.Second
)

// outcome is the service's metadata about an answer.
type outcome struct {
	finish        string // finish reason
	model         string
	input, output int
	thought       bool          // the service reports that the model has thought
	readingTime   time.Duration // of the prompt, if the service reports it
	maxTokens     int           // as sent
	refused       bool          // the model refused to answer
	truncated     bool
	calls         toolCalls
	reasoning     Reasoning // some services want it back with the tool calls
	accepted      bool      // the service began to respond, so it charges for the call
}

// stream reads one response, whether or not the server streams it.
type stream struct {
	outcome
	client      *service.Client
	decode      func(*stream, []byte) error
	reader      *reader
	resetIdle   func(time.Duration) // resets the idle timeout to the given duration
	idleTimeout time.Duration
	broken      error // the connection ended before the answer did
}

var (
	errTruncated  = errors.New("the connection closed mid-response")
	errNoOutage   = errors.New("the service is available")
	errFailed     = errors.New("the service reported an error in its response")
	errOtherAPI   = errors.New("the response is not in the format of the API")
	errEmptyReply = errors.New("the reply has neither text nor a valid tool call")
)

// send sends one request and reads the answer.
func (c *Client) send(parent context.Context, to *api, v variant, body []byte, r *reader) (outcome, error) {
	ctx, cancel := context.WithTimeoutCause(parent, c.Config.Timeout, errTotalTimeout)
	defer cancel()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	watchdog := time.AfterFunc(c.Config.IdleTimeout, func() { stop(ErrIdleTimeout) })
	defer watchdog.Stop()

	resp, err := to.clientFor(v).Send(parent, ctx, body)
	if err != nil {
		// A service works on a request that is abandoned.
		return outcome{accepted: ctx.Err() != nil}, c.adviseOnTimeout(err)
	}
	defer func() { _ = resp.Body.Close() }()

	s := stream{
		client:      c.service,
		decode:      to.decode,
		reader:      r,
		resetIdle:   func(d time.Duration) { watchdog.Reset(min(d, c.Config.IdleTimeout)) },
		idleTimeout: c.Config.IdleTimeout,
	}
	s.accepted = true
	err = s.read(resp)

	switch {
	case s.broken != nil && s.finish == "":
		return s.outcome, c.adviseOnTimeout(c.service.TransportError(parent, ctx, s.broken))
	case err != nil && !errors.Is(err, ErrStop):
		return s.outcome, err
	case s.isEmpty():
		return s.outcome, c.service.Error("EMPTY_REPLY", errEmptyReply, "sent an empty reply.")
	}
	return s.outcome, nil
}

// read reads the whole response. A broken connection is recorded in s.broken.
func (s *stream) read(resp *http.Response) error {
	kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	switch kind {
	case "text/event-stream":
		return s.events(resp.Body, "data:")
	case "application/x-ndjson":
		return s.events(resp.Body, "")
	case "application/json":
		return s.whole(resp.Body)
	}

	s.accepted = false
	return s.client.BadResponse(fmt.Errorf("%w: unexpected content type %q", errOtherAPI, kind))
}

func (s *stream) whole(body io.Reader) error {
	data, err := io.ReadAll(io.LimitReader(body, maxResponseBytes+1))
	switch {
	case err != nil:
		s.broken = err
		return nil
	case len(data) > maxResponseBytes:
		return s.client.BadResponse(fmt.Errorf("more than %d bytes", maxResponseBytes))
	}
	if err := s.event(data); err != nil {
		return err
	}
	s.finish = cmp.Or(s.finish, "stop")
	return nil
}

// events reads the lines that start with prefix. Other lines, such as comments, count as keep-alives.
func (s *stream) events(body io.Reader, prefix string) error {
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxEventBytes)
	for lines.Scan() {
		data, is := bytes.CutPrefix(lines.Bytes(), []byte(prefix))
		data = bytes.TrimSpace(data)
		if !is || len(data) == 0 {
			s.keepAlive()
			continue
		}
		if string(data) == "[DONE]" {
			s.finish = cmp.Or(s.finish, "stop")
			return nil
		}
		if err := s.event(data); err != nil {
			return err
		}
		s.keepAlive()
	}
	switch err := lines.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return s.client.BadResponse(err)
	case err != nil:
		s.broken = err
	default:
		s.broken = errTruncated
	}
	return nil
}

func (s *stream) keepAlive() {
	if s.finish != "" {
		s.resetIdle(usageTimeout)
		return
	}
	s.resetIdle(s.idleTimeout)
}

// event reads an event of a stream, or a whole response.
func (s *stream) event(data []byte) error {
	if err := s.decode(s, data); err != nil {
		return err
	}
	return s.checkFinish()
}

// isEmpty reports whether the model ended normally, and yet said nothing. Gemini and DeepSeek sometimes do.
func (s *stream) isEmpty() bool {
	r := s.reader
	if s.refused || s.truncated || r.truncated {
		return false
	}
	hasCalls := r.output == nil && len(s.calls.list) > 0
	return !hasCalls && strings.TrimSpace(withoutReasoning(r.text.String())) == ""
}

// checkFinish returns an error if the finish reason says that the answer was broken off.
func (s *stream) checkFinish() error {
	switch finish, _, _ := strings.Cut(strings.ToLower(s.finish), ":"); finish { // Gemini appends its own reason after a colon
	case "length", "model_length", "max_tokens", "model_context_window_exceeded":
		s.truncated = true
	case "content_filter", "content_filtered", "safety", "recitation", "sensitive", "guardrail_intervened",
		"prohibited_content", "blocklist", "spii":
		return filteredError(s.client, errNoOutage)
	case "malformed_function_call", "schema_enforcement_failed":
		return s.client.Error("EMPTY_REPLY", errEmptyReply, "made a malformed tool call.")
	case "error", "abort", "aborted", "cancelled", "network_error", "insufficient_system_resource":
		return s.client.Error("UNAVAILABLE", errFailed, "broke off its answer with the finish reason %q.", finish)
	}
	return nil
}

func filteredError(c *service.Client, cause error) error {
	return c.Error("FILTERED", cause, "blocked the question or the answer with its content filter.")
}
