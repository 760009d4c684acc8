package chat

import (
	"encoding/json"
	"net/http"
	"strings"

	"granary.dev/granary/gateway/openai/conversation"
	"granary.dev/granary/gateway/openai/wire"
)

// request has the fields that are read. Others, such as the temperature, are the operator's to decide, or do not apply.
type request struct {
	Model         string                 `json:"model"`
	Messages      []conversation.Message `json:"messages"`
	Stream        bool                   `json:"stream"`
	StreamOptions struct {
		IncludeUsage bool `json:"include_usage"`
	} `json:"stream_options"`
	MaxTokens           int32  `json:"max_tokens"`
	MaxCompletionTokens int32  `json:"max_completion_tokens"`
	N                   int    `json:"n"`
	ReasoningEffort     string `json:"reasoning_effort"`
	ResponseFormat      struct {
		Type string `json:"type"`
	} `json:"response_format"`
	ToolChoice any `json:"tool_choice"`
	// FunctionCall is the predecessor of ToolChoice.
	FunctionCall any `json:"function_call"`
	// Granary has fields of AskRequest, such as filter and retrieval.
	Granary json.RawMessage `json:"granary"`
	conversation.Restrictions
}

// question returns the request for the API.
func (r request) question(header http.Header) (conversation.Request, error) {
	if err := r.check(); err != nil {
		return conversation.Request{}, err
	}

	out, err := conversation.NewRequest(conversation.Chat{
		Messages:   r.Messages,
		Param:      "messages",
		Options:    r.Granary,
		Header:     header,
		IsStreamed: r.Stream,
	})
	if err != nil {
		return out, err
	}

	conversation.SetKnowledgeBases(out.Ask, strings.Split(r.Model, ","))
	out.Ask.MaxTokens = max(r.MaxTokens, r.MaxCompletionTokens)
	return out, r.Apply(out.Ask)
}

// check rejects what would change the meaning of the response if it were ignored.
func (r request) check() error {
	switch {
	case r.Model == "":
		return wire.Invalid("model", "Missing required parameter: 'model'. Set it to a knowledge base id.")
	case r.N > 1:
		return wire.Invalid("n", "Only one choice per request is supported: 'n' must be 1.")
	case r.ResponseFormat.Type != "" && r.ResponseFormat.Type != "text":
		return wire.Invalid("response_format", "Only text responses are supported.")
	case forcesCall(r.ToolChoice):
		return wire.ForcedFunction("tool_choice")
	case forcesCall(r.FunctionCall):
		return wire.ForcedFunction("function_call")
	}
	return nil
}

// forcesCall reports whether a tool choice rules out an answer in text. Tools that are only offered can be ignored.
func forcesCall(choice any) bool {
	if object, ok := choice.(map[string]any); ok {
		allowed, _ := object["allowed_tools"].(map[string]any)
		return allowed["mode"] != "auto"
	}
	return choice != nil && choice != "" && choice != "auto" && choice != "none"
}
