package llm

import (
	"encoding/json"
	"errors"

	"granary.dev/granary/internal/pipeline/service"
)

// newResponsesAPI returns OpenAI's Responses API below the endpoint of base. Only reasoning models need it, and
// they reject a low temperature.
func newResponsesAPI(base *service.Client) *api {
	return &api{
		name:     "Responses",
		client:   base.At(base.Endpoint + "/responses"),
		variants: []variant{{stream: true}, {}},
		encode:   encodeResponses,
		decode:   decodeResponses,
	}
}

type responsesRequest struct {
	Model           string            `json:"model"`
	Input           []any             `json:"input"`
	Tools           []functionTool    `json:"tools,omitempty"`
	Stream          bool              `json:"stream"`
	Store           bool              `json:"store"`
	Include         []string          `json:"include"`
	MaxOutputTokens int               `json:"max_output_tokens"`
	Temperature     *float64          `json:"temperature,omitempty"`
	Reasoning       map[string]string `json:"reasoning,omitempty"`
	CacheOptions    cacheOptions      `json:"prompt_cache_options,omitzero"`
}

type functionTool struct {
	Type string `json:"type"`
	Tool
	Strict bool `json:"strict"` // false, or the service makes all arguments required
}

// minOutputTokens is the lowest max_output_tokens that OpenAI accepts.
const minOutputTokens = 16

func encodeResponses(c Config, v variant, req Request) any {
	out := responsesRequest{
		Model:           c.Model,
		Stream:          v.stream,
		MaxOutputTokens: max(req.maxTokens, minOutputTokens),
		Temperature:     c.Temperature,

		// By default the service stores the passages, where an erasure cannot reach them. Without that state,
		// the reasoning must come back with each request.
		Store:   false,
		Include: []string{"reasoning.encrypted_content"},
	}
	if effort := req.effort(c); effort != "" {
		out.Reasoning = map[string]string{"effort": effort}
	}
	if req.cacheControl {
		out.CacheOptions = noCaching
	}

	for _, t := range req.Tools {
		out.Tools = append(out.Tools, functionTool{Type: "function", Tool: t})
	}
	for _, m := range req.Messages {
		out.Input = append(out.Input, inputItems(m)...)
	}
	return out
}

// inputItems converts a message to items of the Responses API.
func inputItems(m Message) (items []any) {
	if m.Role == "tool" {
		return []any{map[string]string{"type": "function_call_output", "call_id": m.ToolCallID, "output": m.Content}}
	}
	if len(m.Attachments) > 0 {
		return []any{imageItem(m)}
	}
	if m.items == nil && m.Content != "" {
		items = append(items, map[string]string{"role": m.Role, "content": m.Content})
	}

	// The service wants its own items back in their order, because a reasoning item belongs to the next one.
	// Only the calls that ran come back, in their repaired form.
	calls := m.ToolCalls
	for _, item := range m.items {
		if len(calls) == 0 {
			break
		}
		if item.Type != functionCall {
			items = append(items, item.raw)
			continue
		}
		items = append(items, callItem(item.ID, calls[0]))
		calls = calls[1:]
	}

	for _, c := range calls { // the model made these in the other API
		items = append(items, callItem("", c))
	}
	return items
}

// imageItem converts a message with images, in the order of [chatMessage].
func imageItem(m Message) map[string]any {
	var parts []map[string]string
	for _, a := range m.Attachments {
		if a.Label != "" {
			parts = append(parts, map[string]string{"type": "input_text", "text": a.Label})
		}
		parts = append(parts, map[string]string{"type": "input_image", "image_url": a.dataURL(), "detail": "auto"})
	}
	parts = append(parts, map[string]string{"type": "input_text", "text": m.Content})
	return map[string]any{"role": m.Role, "content": parts}
}

func callItem(itemID string, c ToolCall) map[string]string {
	item := map[string]string{
		"type":      functionCall,
		"call_id":   c.ID,
		"name":      c.Function.Name,
		"arguments": c.Function.Arguments,
	}
	if itemID != "" {
		item["id"] = itemID
	}
	return item
}

const functionCall = "function_call"

// outputItem is a message, a tool call or a piece of reasoning.
type outputItem struct {
	Type      string          `json:"type"`
	ID        string          `json:"id"`
	Content   []outputPart    `json:"content"`
	CallID    string          `json:"call_id"`
	Name      string          `json:"name"`
	Arguments json.RawMessage `json:"arguments"`

	raw json.RawMessage
}

type outputPart struct {
	Text    string `json:"text"`
	Refusal string `json:"refusal"`
}

// response is the result of a request. The last event of a stream has it too.
type response struct {
	Model             string            `json:"model"`
	Status            string            `json:"status"`
	Output            []json.RawMessage `json:"output"`
	IncompleteDetails struct {
		Reason string `json:"reason"`
	} `json:"incomplete_details"`
	Error streamError `json:"error"`
	Usage struct {
		Input   int           `json:"input_tokens"`
		Output  int           `json:"output_tokens"`
		Details outputDetails `json:"output_tokens_details"`
	} `json:"usage"`
}

// responseEvent is an event of a stream. If it has no type, it is a whole response.
type responseEvent struct {
	Type     string          `json:"type"`
	Delta    json.RawMessage `json:"delta"`
	Item     json.RawMessage `json:"item"`
	Code     any             `json:"code"` // of an error
	Message  any             `json:"message"`
	Response response        `json:"response"`
	response
}

// errNoResponse replaces the decoder's error, which may quote tenant data.
var errNoResponse = errors.New("the response is not JSON of the Responses API")

func decodeResponses(s *stream, event []byte) error {
	var e responseEvent
	if json.Unmarshal(event, &e) != nil {
		return s.client.BadResponse(errNoResponse)
	}

	switch e.Type {
	case "response.output_text.delta":
		var text string
		if json.Unmarshal(e.Delta, &text) != nil {
			return s.client.BadResponse(errNoResponse)
		}
		return s.reader.add(text)
	case "response.refusal.delta":
		s.refused = true
	case "response.output_item.done":
		return s.addItem(e.Item)
	case "response.completed", "response.incomplete", "response.failed":
		return s.finishResponse(e.Response)
	case "error":
		if e.Code != nil {
			return s.failure(streamError{Code: e.Code, Message: e.Message})
		}
		return s.failure(e.Error)
	case "":
		return s.finishResponse(e.response)
	}
	return nil
}

// addItem reads a complete output item.
func (s *stream) addItem(data json.RawMessage) error {
	item := outputItem{raw: data}
	if json.Unmarshal(data, &item) != nil {
		return s.client.BadResponse(errNoResponse)
	}
	if !s.reasoning.addItem(item) {
		s.truncated = true
		return ErrStop
	}

	if item.Type != functionCall {
		return nil
	}

	call := toolCallDelta{Index: new(len(s.calls.list)), ID: item.CallID}
	call.Function.Name = item.Name
	call.Function.Arguments = item.Arguments
	if !s.calls.add([]toolCallDelta{call}) {
		return ErrStop
	}
	return nil
}

// finishResponse reads the usage and the status, and the output unless it was streamed.
func (s *stream) finishResponse(r response) error {
	s.model = r.Model
	s.input, s.output = r.Usage.Input, r.Usage.Output
	s.thought = r.Usage.Details.Reasoning > 0

	switch {
	case r.Status == "completed":
		s.finish = "stop"
	case r.Status == "incomplete" && r.IncompleteDetails.Reason == "content_filter":
		s.finish = "content_filter"
	case r.Status == "incomplete":
		s.finish = "length"
	case r.Status == "failed", r.Status == "cancelled":
		return s.failure(r.Error)
	default:
		return s.client.BadResponse(errNoResponse)
	}

	if len(s.reasoning.items) == 0 {
		for _, item := range r.Output {
			if err := s.addItem(item); err != nil {
				return err
			}
		}
	}

	if s.reader.read > 0 {
		return nil
	}
	for _, item := range s.reasoning.items {
		if item.Type != "message" {
			continue
		}
		for _, part := range item.Content {
			s.refused = s.refused || part.Refusal != ""
			if err := s.reader.add(part.Text); err != nil {
				return err
			}
		}
	}
	return nil
}
