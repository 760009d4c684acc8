package answer

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"time"

	"granary.dev/granary/internal/pipeline/service"
)

const (
	longestEvent = 1 << 20
	longestWhole = 8 << 20
	// lastWords is how long a service that has finished may take to tell what it used.
	lastWords = 2 * time.Second
)

// ended is what a service says of an answer.
type ended struct {
	finish        string // why it ended
	model         string
	input, output int
	refused       bool // the model does not want to answer
	cut           bool
}

// stream reads the answer to one request: as it comes, or whole from servers that do not stream.
type stream struct {
	ended
	client  *service.Client
	reader  *reader
	more    func(time.Duration) // the service is there, and may now be silent for so long
	silence time.Duration
	broken  error // the connection ended before the answer did
}

var (
	errCut    = errors.New("the connection closed mid-response")
	errFailed = errors.New("the service reported an error in its response")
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
	Content content `json:"content"`
	Refusal string  `json:"refusal"`
}

// content is a text, or a list of parts of which some are one.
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

// read reads the answer to its end. A connection that breaks is in s.broken.
func (s *stream) read(resp *http.Response) error {
	kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	switch kind {
	case "text/event-stream":
		return s.events(resp.Body)
	case "application/json":
		return s.whole(resp.Body)
	}
	return s.client.BadAnswer(fmt.Errorf("unexpected content type %q", kind))
}

func (s *stream) whole(body io.Reader) error {
	data, err := io.ReadAll(io.LimitReader(body, longestWhole+1))
	switch {
	case err != nil:
		s.broken = err
		return nil
	case len(data) > longestWhole:
		return s.client.BadAnswer(fmt.Errorf("more than %d bytes", longestWhole))
	}
	if err := s.event(data); err != nil {
		return err
	}
	if s.finish == "" {
		s.finish = "stop"
	}
	return nil
}

// events reads server-sent events. Lines that are none, such as comments, say that the service
// is there.
func (s *stream) events(body io.Reader) error {
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, longestEvent)
	for lines.Scan() {
		data, is := bytes.CutPrefix(lines.Bytes(), []byte("data:"))
		data = bytes.TrimSpace(data)
		if !is || len(data) == 0 {
			s.goesOn()
			continue
		}
		if string(data) == "[DONE]" {
			if s.finish == "" {
				s.finish = "stop"
			}
			return nil
		}
		if err := s.event(data); err != nil {
			return err
		}
		s.goesOn()
	}
	switch err := lines.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return s.client.BadAnswer(err)
	case err != nil:
		s.broken = err
	default:
		s.broken = errCut
	}
	return nil
}

func (s *stream) goesOn() {
	if s.finish != "" {
		s.more(lastWords)
		return
	}
	s.more(s.silence)
}

func (s *stream) event(data []byte) error {
	var c completion
	if err := json.Unmarshal(data, &c); err != nil {
		return s.client.BadAnswer(errors.New("the response is not a JSON chat completion")) // its text may be a tenant's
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
		s.cut = s.cut || choice.FinishReason == "length"
		s.refused = s.refused || choice.FinishReason == "content_filter" || choice.Delta.Refusal != "" || choice.Message.Refusal != ""
		if text := string(choice.Delta.Content + choice.Message.Content); text != "" {
			if err := s.reader.add(text); err != nil {
				return err
			}
		}
	}
	return nil
}
