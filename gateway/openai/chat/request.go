package chat

import (
	"encoding/json"
	"strings"

	"granary.dev/granary/gateway/openai/conversation"
	"granary.dev/granary/gateway/openai/wire"
	v1 "granary.dev/granary/proto/gen/granary/v1"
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
func (r request) question() (*v1.AskRequest, error) {
	switch {
	case r.Model == "":
		return nil, wire.Invalid("model", "Missing required parameter: 'model'. Set it to a knowledge base id.")
	case r.N > 1:
		return nil, wire.Invalid("n", "Only one choice per request is supported: 'n' must be 1.")
	case r.ResponseFormat.Type != "" && r.ResponseFormat.Type != "text":
		return nil, wire.Invalid("response_format", "Only text responses are supported.")
	case forcesCall(r.ToolChoice):
		return nil, wire.ForcedFunction("tool_choice")
	case forcesCall(r.FunctionCall):
		return nil, wire.ForcedFunction("function_call")
	}
	out, err := conversation.NewRequest(r.Granary, "messages", r.Messages)
	if err != nil {
		return nil, err
	}
	conversation.SetKnowledgeBases(out, strings.Split(r.Model, ","))
	out.MaxTokens = max(r.MaxTokens, r.MaxCompletionTokens)
	return out, r.Apply(out)
}

// forcesCall reports whether a tool choice rules out an answer in text. Tools that are only offered can be ignored.
func forcesCall(choice any) bool {
	if object, ok := choice.(map[string]any); ok {
		allowed, _ := object["allowed_tools"].(map[string]any)
		return allowed["mode"] != "auto"
	}
	return choice != nil && choice != "" && choice != "auto" && choice != "none"
}
