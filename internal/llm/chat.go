package llm

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/service"
)

// newChatAPI returns the Chat Completions API below the endpoint of base. Newer OpenAI models reject
// max_tokens and temperature, some servers do not support usage reports, and some do not stream.
func newChatAPI(base *service.Client) *api {
	return &api{
		name:   "Chat Completions",
		client: base.At(base.Endpoint + "/chat/completions"),
		variants: []variant{
			{stream: true, streamUsage: true, lowTemperature: true},
			{stream: true, streamUsage: true, maxCompletionTokens: true},
			{stream: true},
			{},
			{maxCompletionTokens: true},
		},
		encode: encodeChat,
		decode: decodeChat,
	}
}

// chatRequest has the fields of all variants.
type chatRequest struct {
	Model               string           `json:"model"`
	Messages            []any            `json:"messages"`
	Tools               []toolDefinition `json:"tools,omitempty"`
	Stream              bool             `json:"stream"`
	Store               *bool            `json:"store,omitempty"`
	StreamOptions       *streamOptions   `json:"stream_options,omitempty"`
	MaxTokens           int              `json:"max_tokens,omitempty"`
	MaxCompletionTokens int              `json:"max_completion_tokens,omitempty"`
	Temperature         *float64         `json:"temperature,omitempty"`
	ReasoningEffort     string           `json:"reasoning_effort,omitempty"`
	CacheOptions        cacheOptions     `json:"prompt_cache_options,omitzero"`
}

type cacheOptions struct {
	Mode string `json:"mode"`
}

// noCaching caches only up to the breakpoints of a request, which has none.
var noCaching = cacheOptions{Mode: "explicit"}

type streamOptions struct {
	IncludeUsage bool `json:"include_usage"`
}

// defaultTemperature is low, to keep the wording close to the passages.
const defaultTemperature = 0.2

var (
	openAIAddress = lazyregexp.New(`(?i)^https://([a-z0-9-]+\.)*(api\.openai\.com|openai\.azure\.com)([:/]|$)`)
	openAIModel   = lazyregexp.New(`(^|/)(gpt-|o)\d`)
	// freeCacheModel matches OpenAI's models before GPT-5.6, which have no options for caching.
	freeCacheModel = lazyregexp.New(`(^|/)(o\d|gpt-([34]|5(\.[0-5])?($|-)))`)
)

// chargesForCaching reports whether the service may cache prompts unasked, and charge for that.
func (c Config) chargesForCaching() bool {
	mayBeOpenAI := openAIModel.MatchString(c.Model) || openAIAddress.MatchString(c.BaseURL) ||
		azureAddress.MatchString(c.BaseURL)
	return mayBeOpenAI && !freeCacheModel.MatchString(c.Model)
}

func encodeChat(c Config, v variant, req Request) any {
	out := chatRequest{
		Model:           c.Model,
		Tools:           req.toolDefinitions(),
		Stream:          v.stream,
		Temperature:     c.Temperature,
		ReasoningEffort: req.effort(c),
	}
	for _, m := range req.Messages {
		out.Messages = append(out.Messages, chatMessage(m))
	}
	if req.cacheControl {
		out.CacheOptions = noCaching
	}
	if v.streamUsage {
		out.StreamOptions = &streamOptions{IncludeUsage: true}
	}

	// Without the field, a project's settings may make OpenAI store the passages, where an erasure cannot reach them.
	// Other services refuse it. A proxy for OpenAI's models may do so too, and then takes one of the plain variants.
	// So may the models of other vendors on Azure.
	mayBeOpenAI := openAIModel.MatchString(c.Model) || azureAddress.MatchString(c.BaseURL)
	if openAIAddress.MatchString(c.BaseURL) || v.streamUsage && mayBeOpenAI {
		out.Store = new(false)
	}

	if v.maxCompletionTokens {
		out.MaxCompletionTokens = req.maxTokens
	} else {
		out.MaxTokens = req.maxTokens
	}

	// Gemini accepts a low temperature, but Google warns that the model may then loop.
	isGemini := strings.Contains(strings.ToLower(c.Model), "gemini")
	if c.Temperature == nil && v.lowTemperature && !isGemini {
		out.Temperature = new(defaultTemperature)
	}
	return out
}

// chatMessage returns a message in its form for the API. Its content is a list of parts only if it has images,
// because some servers take only a string. The images come first, so that the instructions end the prompt.
func chatMessage(m Message) any {
	if len(m.Attachments) == 0 {
		return m
	}

	var parts []map[string]any
	for _, a := range m.Attachments {
		if a.Label != "" {
			parts = append(parts, map[string]any{"type": "text", "text": a.Label})
		}
		parts = append(parts, map[string]any{"type": "image_url", "image_url": map[string]string{"url": a.dataURL()}})
	}
	parts = append(parts, map[string]any{"type": "text", "text": m.Content})
	return map[string]any{"role": m.Role, "content": parts}
}

// completion is an event of a stream, or a whole answer.
type completion struct {
	Model   string `json:"model"`
	Choices []struct {
		Delta        part   `json:"delta"`
		Message      part   `json:"message"`
		FinishReason string `json:"finish_reason"`
	} `json:"choices"`
	Usage struct {
		Input   int           `json:"prompt_tokens"`
		Output  int           `json:"completion_tokens"`
		Total   int           `json:"total_tokens"`
		Details outputDetails `json:"completion_tokens_details"`
	} `json:"usage"`
	Error json.RawMessage `json:"error"`
}

type outputDetails struct {
	Reasoning int `json:"reasoning_tokens"`
}

type part struct {
	Content   content         `json:"content"`
	Refusal   string          `json:"refusal"`
	ToolCalls []toolCallDelta `json:"tool_calls"`

	ReasoningContent *content        `json:"reasoning_content"`
	Reasoning        json.RawMessage `json:"reasoning"`
	ReasoningDetails json.RawMessage `json:"reasoning_details"`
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

func decodeChat(s *stream, event []byte) error {
	var c completion
	if err := json.Unmarshal(event, &c); err != nil {
		// the decoder's error may quote tenant data
		return s.client.BadResponse(errors.New("the response is not a JSON chat completion"))
	}
	if len(c.Error) > 0 && string(c.Error) != "null" {
		var e streamError
		if json.Unmarshal(c.Error, &e) != nil {
			_ = json.Unmarshal(c.Error, &e.Message) // some servers send only a text
		}
		return s.failure(e)
	}

	s.model = cmp.Or(c.Model, s.model)
	if c.Usage.Output > 0 || c.Usage.Input > 0 {
		s.input = c.Usage.Input
		// Gemini bills its thinking as output, but reports it only in the total.
		s.output = max(c.Usage.Output, c.Usage.Total-c.Usage.Input)
		s.thought = c.Usage.Details.Reasoning > 0 || s.output > c.Usage.Output
	}
	if len(c.Choices) == 0 {
		return nil
	}

	choice := c.Choices[0]
	s.finish = cmp.Or(choice.FinishReason, s.finish)
	for _, p := range []part{choice.Delta, choice.Message} {
		s.refused = s.refused || p.Refusal != ""
		s.reasoning.add(p, s.reader.maxBytes)
		if !s.calls.add(p.ToolCalls) {
			return ErrStop
		}
	}

	if text := string(choice.Delta.Content + choice.Message.Content); text != "" {
		return s.reader.add(text)
	}
	return nil
}
