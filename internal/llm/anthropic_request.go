package llm

import (
	"encoding/json"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline/service"
)

// newMessagesAPI returns Anthropic's Messages API below the endpoint of base. Only its earlier version takes a
// temperature, and reaches the models before Claude 4.7 on Amazon Bedrock.
func newMessagesAPI(base *service.Client) *api {
	client := base.At(base.Endpoint + "/messages")
	client.KeyHeader = "X-Api-Key"

	return &api{
		name:   "Messages",
		client: client,
		variants: []variant{
			{stream: true, anthropicVersion: "2026-10-21"},
			{stream: true, anthropicVersion: "2023-06-01"},
		},
		encode: encodeMessages,
		decode: decodeMessages,
	}
}

// messagesBaseURL also accepts the URL of the endpoint, and that of Anthropic's SDKs, which lacks /v1.
func messagesBaseURL(url string) string {
	return strings.TrimSuffix(strings.TrimSuffix(url, "/messages"), "/v1") + "/v1"
}

type messagesRequest struct {
	Model        string            `json:"model"`
	MaxTokens    int               `json:"max_tokens"`
	System       string            `json:"system,omitempty"`
	Messages     []messageParam    `json:"messages"`
	Tools        []toolParam       `json:"tools,omitempty"`
	Stream       bool              `json:"stream"`
	Temperature  *float64          `json:"temperature,omitempty"`
	Thinking     map[string]string `json:"thinking,omitempty"`
	OutputConfig map[string]string `json:"output_config,omitempty"`
}

type messageParam struct {
	Role    string       `json:"role"`
	Content []blockParam `json:"content"`
}

type blockParam map[string]any

type toolParam struct {
	Name        string `json:"name"`
	Description string `json:"description"`
	InputSchema any    `json:"input_schema"`
}

func encodeMessages(c Config, v variant, req Request) any {
	out := messagesRequest{Model: c.Model, MaxTokens: req.maxTokens, Stream: v.stream, Temperature: c.Temperature}
	for _, t := range req.Tools {
		out.Tools = append(out.Tools, toolParam{Name: t.Name, Description: t.Description, InputSchema: t.Parameters})
	}

	// An effort does not switch thinking on: that stays the model's default.
	switch effort := req.effort(c); {
	case effort == "":
	case effort == "none" && req.thinkingOff == offDisabled:
		out.Thinking = map[string]string{"type": "disabled"}
	case effort == "none" && req.thinkingOff == offBetweenTools:
		out.Thinking = map[string]string{"type": "between_tools"}
	case effort == "none", effort == "minimal":
		out.OutputConfig = map[string]string{"effort": "low"}
	default:
		out.OutputConfig = map[string]string{"effort": effort}
	}

	for _, m := range req.Messages {
		switch m.Role {
		case "system":
			out.System = m.Content
		case "assistant":
			out.add("assistant", assistantBlocks(m)...)
		case "tool":
			out.add("user", blockParam{"type": "tool_result", "tool_use_id": m.ToolCallID, "content": m.Content})
		default:
			out.add("user", userBlocks(m)...)
		}
	}

	if req.cacheControl && len(out.Messages) > 0 {
		blocks := out.Messages[len(out.Messages)-1].Content
		blocks[len(blocks)-1]["cache_control"] = map[string]string{"type": "ephemeral"}
	}
	return out
}

// add appends blocks to the turn of a role. The results of parallel calls must share one message.
func (r *messagesRequest) add(role string, blocks ...blockParam) {
	switch last := len(r.Messages) - 1; {
	case len(blocks) == 0:
	case last >= 0 && r.Messages[last].Role == role:
		r.Messages[last].Content = append(r.Messages[last].Content, blocks...)
	default:
		r.Messages = append(r.Messages, messageParam{Role: role, Content: blocks})
	}
}

// appendText leaves out a blank text, which the API rejects.
func appendText(blocks []blockParam, text string) []blockParam {
	if strings.TrimSpace(text) == "" {
		return blocks
	}
	return append(blocks, blockParam{"type": "text", "text": text})
}

// userBlocks converts a message in the order of [chatMessage].
func userBlocks(m Message) (blocks []blockParam) {
	for _, a := range m.Attachments {
		source := map[string]any{"type": "base64", "media_type": a.Image.MediaType, "data": a.Image.Data}
		blocks = appendText(blocks, a.Label)
		blocks = append(blocks, blockParam{"type": "image", "source": source})
	}
	return appendText(blocks, m.Content)
}

// assistantBlocks converts a reply. One with thinking must come back unchanged and in its order, but it ends with the
// last call that ran.
func assistantBlocks(m Message) (blocks []blockParam) {
	calls := m.ToolCalls
	if !slices.ContainsFunc(m.blocks, contentBlock.isThinking) {
		blocks = appendText(blocks, m.Content)
		for _, c := range calls {
			blocks = append(blocks, toolUseBlock(c))
		}
		return blocks
	}

	for _, b := range m.blocks {
		if len(calls) == 0 {
			break
		}

		switch b.Type {
		case "thinking":
			blocks = append(blocks, blockParam{"type": b.Type, "thinking": b.Thinking, "signature": b.Signature})
		case "redacted_thinking":
			blocks = append(blocks, blockParam{"type": b.Type, "data": b.Data})
		case "text":
			blocks = appendText(blocks, b.Text)
		case "tool_use":
			blocks = append(blocks, toolUseBlock(calls[0]))
			calls = calls[1:]
		}
	}
	return blocks
}

func toolUseBlock(c ToolCall) blockParam {
	return blockParam{
		"type":  "tool_use",
		"id":    c.ID,
		"name":  c.Function.Name,
		"input": json.RawMessage(c.Function.Arguments),
	}
}
