package answer

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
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
	refused       bool // the model refused to answer
	truncated     bool
	calls         toolCalls
	reasoning     []byte // some services want it back with the tool calls
	accepted      bool   // the service began to respond, so it charges for the call
}

// stream reads one response, whether or not the server streams it.
type stream struct {
	outcome
	client      *service.Client
	reader      *reader
	resetIdle   func(time.Duration) // resets the idle timeout to the given duration
	idleTimeout time.Duration
	broken      error // the connection ended before the answer did
}

var (
	errTruncated = errors.New("the connection closed mid-response")
	errNoOutage  = errors.New("the service is available")
	errFailed    = errors.New("the service reported an error in its response")
)

// completion is an event of a stream, or a whole answer.
type completion struct {
	Model   string `json:"model"`
	Choices []struct {
		Delta        part   `json:"delta"`
		Message      part   `json:"message"`
		FinishReason string `json:"finish_reason"`
	} `json:"choices"`
	Usage struct {
		Input  int `json:"prompt_tokens"`
		Output int `json:"completion_tokens"`
	} `json:"usage"`
	Error json.RawMessage `json:"error"`
}

type part struct {
	Content   content         `json:"content"`
	Refusal   string          `json:"refusal"`
	Reasoning content         `json:"reasoning_content"`
	ToolCalls []toolCallDelta `json:"tool_calls"`
}

// content is a string, or a list of parts whose text parts are concatenated.
type content string

// UnmarshalJSON implements json.Unmarshaler.
func (c *content) UnmarshalJSON(data []byte) error {
	if !bytes.HasPrefix(data, []byte("[")) {
		return json.Unmarshal(data, (*string)(c))
	}
	var parts []struct{ Type, Text string }
	if err := json.Unmarshal(data, &parts); err != nil {
		return err
	}
	for _, p := range parts {
		if p.Type == "text" {
			*c += content(p.Text)
		}
	}
	return nil
}

// read reads the whole response. A broken connection is recorded in s.broken.
func (s *stream) read(resp *http.Response) error {
	kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	switch kind {
	case "text/event-stream":
		return s.events(resp.Body)
	case "application/json":
		return s.whole(resp.Body)
	}
	return s.client.BadResponse(fmt.Errorf("unexpected content type %q", kind))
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

// events reads server-sent events. Other lines, such as comments, count as keep-alives.
func (s *stream) events(body io.Reader) error {
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxEventBytes)
	for lines.Scan() {
		data, is := bytes.CutPrefix(lines.Bytes(), []byte("data:"))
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

func (s *stream) event(data []byte) error {
	var c completion
	if err := json.Unmarshal(data, &c); err != nil {
		// the decoder's error may quote tenant data
		return s.client.BadResponse(errors.New("the response is not a JSON chat completion"))
	}
	if len(c.Error) > 0 && string(c.Error) != "null" {
		return s.client.Error("UNAVAILABLE", errFailed, "failed mid-response.")
	}
	if c.Model != "" {
		s.model = c.Model
	}
	if c.Usage.Output > 0 || c.Usage.Input > 0 {
		s.input, s.output = c.Usage.Input, c.Usage.Output
	}
	for _, choice := range c.Choices[:min(len(c.Choices), 1)] {
		if choice.FinishReason != "" {
			s.finish = choice.FinishReason
		}
		s.refused = s.refused || choice.Delta.Refusal != "" || choice.Message.Refusal != ""
		if len(s.reasoning) < s.reader.maxBytes {
			s.reasoning = append(s.reasoning, choice.Delta.Reasoning+choice.Message.Reasoning...)
		}
		if !s.calls.add(append(choice.Delta.ToolCalls, choice.Message.ToolCalls...)) {
			return errStop
		}
		if text := string(choice.Delta.Content + choice.Message.Content); text != "" {
			if err := s.reader.add(text); err != nil {
				return err
			}
		}
	}
	return s.checkFinish()
}

// checkFinish returns an error if the finish reason says that the answer was broken off.
func (s *stream) checkFinish() error {
	switch finish, _, _ := strings.Cut(strings.ToLower(s.finish), ":"); finish { // Gemini appends its own reason after a colon
	case "length", "model_length", "max_tokens":
		s.truncated = true
	case "content_filter",
		"content_filtered",
		"safety",
		"recitation",
		"sensitive",
		"guardrail_intervened",
		"prohibited_content",
		"blocklist",
		"spii":
		return filteredError(s.client, errNoOutage)
	case "error", "abort", "aborted", "cancelled", "network_error", "insufficient_system_resource":
		return s.client.Error("UNAVAILABLE", errFailed, "broke off its answer with the finish reason %q.", finish)
	}
	return nil
}

func filteredError(c *service.Client, cause error) error {
	return c.Error("FILTERED", cause, "blocked the question or the answer with its content filter.")
}
