package llm

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/pipeline/service"
)

// ollama is Ollama's native API. Its OpenAI-compatible one cannot set the context window, and silently drops the start
// of a prompt that exceeds it: the instructions.
type ollama struct {
	api
	root string // the URL without /v1

	// missingUntil is the Unix time until which a proxy is taken to serve only the compatible API.
	missingUntil atomic.Int64
}

// nativeRetryInterval is how long a missing native API is not tried.
const nativeRetryInterval = 10 * time.Minute

func newOllama(base *service.Client) *ollama {
	root := strings.TrimSuffix(base.Endpoint, "/v1")
	return &ollama{
		root: root,
		api: api{
			name:     "Ollama",
			client:   base.At(root + "/api/chat"),
			variants: []variant{{stream: true}},
			encode:   encodeOllama,
			decode:   decodeOllama,
		},
	}
}

// sendToOllama sends a request to the native API, or to the compatible one if a proxy serves only that.
func (c *Client) sendToOllama(ctx context.Context, req Request, r *reader) (outcome, error) {
	o := c.ollama

	var nativeErr error
	if time.Now().Unix() >= o.missingUntil.Load() {
		req.window = max(contextWindow(c.Config, req), o.loadedWindow(ctx))
		req.maxTokens = min(req.maxTokens, outputRoom(c.Config, req))

		var got outcome
		got, nativeErr = c.negotiateVariant(ctx, &o.api, req, r)
		if nativeErr == nil || r.read > 0 || !o.mayBeMissing(nativeErr) {
			return got, nativeErr
		}
	}

	// Only the prompt of an answer can be shortened, and reports that.
	if r.output != nil && !fitsUnknownWindow(c.Config, req) {
		overflow := &service.StatusError{Code: http.StatusBadRequest, ContextOverflow: true}
		return outcome{}, c.service.Error("REJECTED", overflow,
			"may have too small a context window for this question. Serve Ollama's /api/chat beside %s.url.",
			c.service.Settings)
	}

	req.maxTokens = min(req.maxTokens, c.Config.MaxTokens) // the window may have no room for more
	got, err := c.sendToOpenAI(ctx, req, r)
	if err == nil && nativeErr != nil {
		o.missingUntil.Store(time.Now().Add(nativeRetryInterval).Unix())
		c.Config.Log.WarnContext(ctx, "Ollama's /api/chat is unavailable, so its context window cannot be set",
			"error", nativeErr)
	}
	return got, err
}

// mayBeMissing reports whether err may come from a proxy that does not serve the native API. Proxies respond to an
// unknown path in many ways, so most failures count until the API has worked once.
func (o *ollama) mayBeMissing(err error) bool {
	status, ok := errors.AsType[*service.StatusError](err)
	switch {
	case !ok:
		return errors.Is(err, errOtherAPI)
	case status.ContextOverflow, status.Code == http.StatusTooManyRequests:
		return false
	}
	return isMissingEndpoint(err) || !o.accepted.Load()
}

type ollamaRequest struct {
	Model    string           `json:"model"`
	Messages []ollamaMessage  `json:"messages"`
	Tools    []toolDefinition `json:"tools,omitempty"`
	Stream   bool             `json:"stream"`
	Think    any              `json:"think,omitempty"`
	Options  map[string]any   `json:"options"`

	// Unless this is false, Ollama drops the start of the prompt to make room for its end. The related option shift
	// keeps its default, because Ollama reloads the model whenever it differs from another application's. The window
	// has room for the answer instead.
	Truncate bool `json:"truncate"`
}

type ollamaMessage struct {
	Role       string           `json:"role"`
	Content    string           `json:"content"`
	Thinking   string           `json:"thinking,omitempty"`
	Images     [][]byte         `json:"images,omitempty"`
	ToolCalls  []map[string]any `json:"tool_calls,omitempty"`
	ToolName   string           `json:"tool_name,omitempty"`
	ToolCallID string           `json:"tool_call_id,omitempty"`
}

// thinkLevels translates a reasoning effort as Ollama's compatible API does.
var thinkLevels = map[string]any{
	"none":    false,
	"minimal": "low",
	"low":     "low",
	"medium":  "medium",
	"high":    "high",
	"xhigh":   "max",
	"max":     "max",
}

// thinkLevel returns the option think. Most of Ollama's models know only on and off, and think fully at "low", so an
// auxiliary call switches thinking off. gpt-oss knows only levels.
func thinkLevel(c Config, req Request) any {
	isAuxiliary := req.lowEffort || req.Auxiliary && (c.ReasoningEffort == "low" || c.ReasoningEffort == "minimal")
	if isAuxiliary && !strings.Contains(strings.ToLower(c.Model), "gpt-oss") {
		return false
	}
	return thinkLevels[req.effort(c)]
}

func encodeOllama(c Config, v variant, req Request) any {
	out := ollamaRequest{
		Model:  c.Model,
		Tools:  req.toolDefinitions(),
		Stream: v.stream,
		Think:  thinkLevel(c, req),
		Options: map[string]any{
			"num_ctx":     req.window,
			"num_predict": req.maxTokens,
			"temperature": cmp.Or(c.Temperature, new(defaultTemperature)),
		},
	}

	toolNames := make(map[string]string) // by the id of a call
	for _, m := range req.Messages {
		// Ollama puts a message's images before its text, so a label needs a message of its own.
		for _, a := range m.Attachments {
			if a.Label != "" {
				out.Messages = append(out.Messages, ollamaMessage{Role: m.Role, Content: a.Label})
			}
			out.Messages = append(out.Messages, ollamaMessage{Role: m.Role, Images: [][]byte{a.Image.Data}})
		}

		next := ollamaMessage{
			Role:       m.Role,
			Content:    m.Content,
			Thinking:   m.ReasoningText,
			ToolName:   toolNames[m.ToolCallID],
			ToolCallID: m.ToolCallID,
		}
		for _, call := range m.ToolCalls {
			toolNames[call.ID] = call.Function.Name
			arguments := json.RawMessage(call.Function.Arguments)
			function := map[string]any{"name": call.Function.Name, "arguments": arguments}
			next.ToolCalls = append(next.ToolCalls, map[string]any{"id": call.ID, "function": function})
		}
		out.Messages = append(out.Messages, next)
	}
	return out
}

// ollamaEvent is a line of a stream.
type ollamaEvent struct {
	Model   string `json:"model"`
	Message struct {
		Content   string          `json:"content"`
		Thinking  json.RawMessage `json:"thinking"`
		ToolCalls []toolCallDelta `json:"tool_calls"`
	} `json:"message"`
	Done        *bool         `json:"done"`
	DoneReason  string        `json:"done_reason"`
	Input       int           `json:"prompt_eval_count"`
	Output      int           `json:"eval_count"`
	ReadingTime time.Duration `json:"prompt_eval_duration"`
	Error       string        `json:"error"`
}

func decodeOllama(s *stream, event []byte) error {
	var e ollamaEvent
	err := json.Unmarshal(event, &e)
	if e.Error != "" && s.model != "" { // Ollama reports an earlier failure with a status
		return s.failure(streamError{Message: e.Error})
	}
	if err != nil || e.Done == nil {
		s.accepted = s.reader.read > 0
		return s.client.BadResponse(errOtherAPI)
	}

	s.model = cmp.Or(e.Model, s.model)
	if *e.Done {
		s.finish = cmp.Or(e.DoneReason, "stop")
		s.input, s.output = e.Input, e.Output
		s.readingTime = e.ReadingTime
	}

	s.reasoning.add(part{Reasoning: e.Message.Thinking}, s.reader.maxBytes)
	if !s.calls.add(e.Message.ToolCalls) {
		return ErrStop
	}
	if e.Message.Content == "" {
		return nil
	}
	return s.reader.add(e.Message.Content)
}
