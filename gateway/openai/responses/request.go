// Package responses serves POST /v1/responses: OpenAI's Responses API with the file_search tool.
//
// Authority: none. The API searches, answers and stores conversations.
//
// Invariants:
//
//   - The last event of a stream has the same response as a request without streaming.
//   - An answer that was broken off is never reported as completed.
package responses

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"granary.dev/granary/gateway/openai"
	"granary.dev/granary/gateway/openai/conversation"
	"granary.dev/granary/gateway/openai/wire"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	idPrefix       = "resp_"
	maxIDBytes     = 64
	fileSearchTool = "file_search"
)

// request has the fields that are read. Others, such as the temperature, are the operator's to decide.
type request struct {
	Model           string            `json:"model"`
	Input           input             `json:"input"`
	Instructions    *string           `json:"instructions"`
	Previous        *string           `json:"previous_response_id"`
	Tools           []json.RawMessage `json:"tools"`
	ToolChoice      any               `json:"tool_choice"`
	Include         []string          `json:"include"`
	MaxOutputTokens *int32            `json:"max_output_tokens"`
	Metadata        map[string]string `json:"metadata"`
	Store           *bool             `json:"store"`
	Stream          bool              `json:"stream"`
	Background      bool              `json:"background"`
	Conversation    any               `json:"conversation"`
	Prompt          any               `json:"prompt"`
	Text            struct {
		Format struct {
			Type string `json:"type"`
		} `json:"format"`
	} `json:"text"`
	// Granary has fields of AskRequest, such as asUser.
	Granary json.RawMessage `json:"granary"`

	fileSearch json.RawMessage // the tool, if there is one
}

// input is a question, or a list of items.
type input []conversation.Message

// UnmarshalJSON implements json.Unmarshaler.
func (in *input) UnmarshalJSON(data []byte) error {
	if bytes.HasPrefix(data, []byte("[")) {
		return json.Unmarshal(data, (*[]conversation.Message)(in))
	}
	*in = input{{Role: "user"}}
	return json.Unmarshal(data, &(*in)[0].Content)
}

func (r *request) stores() bool { return r.Store == nil || *r.Store }

// check rejects what would change the meaning of the response if it were ignored.
func (r *request) check() error {
	choice, _ := r.ToolChoice.(map[string]any)
	switch {
	case r.Model == "":
		return wire.Invalid("model", "Missing required parameter: 'model'.")
	case r.Background:
		return wire.Invalid("background", "Background responses are not supported.")
	case r.Conversation != nil:
		return wire.Invalid("conversation", "The Conversations API is not supported. Use 'previous_response_id'.")
	case r.Prompt != nil:
		return wire.Invalid("prompt", "Prompt templates are not supported. Use 'instructions'.")
	case r.Text.Format.Type != "" && r.Text.Format.Type != "text":
		return wire.Invalid("text.format", "Only text responses are supported.")
	case r.ToolChoice == "none", choice != nil && choice["type"] != fileSearchTool:
		return wire.Invalid("tool_choice", "Every response uses file_search and no other tool: 'tool_choice' must be auto, required or file_search.")
	case r.Previous != nil && (!strings.HasPrefix(*r.Previous, idPrefix) || *r.Previous == idPrefix || len(*r.Previous) > maxIDBytes):
		return previousNotFound(true)
	}
	return nil
}

func previousNotFound(own bool) *wire.Error {
	return &wire.Error{Status: http.StatusNotFound, Code: "ANSWER_NOT_FOUND", Param: "previous_response_id", Own: own,
		Message: "Previous response not found. Responses are kept for 72 hours, unless 'store' is false, and only for their caller."}
}

// question returns the request for the API.
func (r *request) question() (*v1.AskRequest, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	if r.Instructions != nil {
		r.Input = slices.Insert(r.Input, 0, conversation.Message{Role: "system", Content: conversation.Content{Text: *r.Instructions}})
	}
	out, err := conversation.NewRequest(r.Granary, "input", r.Input)
	if err != nil {
		return nil, err
	}
	out.Store = r.stores()
	if r.Previous != nil {
		out.PreviousAnswerId = strings.TrimPrefix(*r.Previous, idPrefix)
	}
	if r.MaxOutputTokens != nil {
		out.MaxTokens = *r.MaxOutputTokens
	}
	return out, r.setSearch(out)
}

// setSearch says where and how to search: as the file_search tool says, or else in the knowledge base that the model names.
func (r *request) setSearch(out *v1.AskRequest) error {
	for _, raw := range r.Tools {
		var tool struct{ Type string }
		switch err := json.Unmarshal(raw, &tool); {
		case err != nil:
			return wire.Invalid("tools", "Each tool must be an object with a 'type'.")
		case tool.Type != fileSearchTool: // offered, but never called
		case r.fileSearch != nil:
			return wire.Invalid("tools", "Only one file_search tool is supported. List all stores in its 'vector_store_ids'.")
		default:
			r.fileSearch = raw
		}
	}
	if r.fileSearch == nil {
		conversation.SetKnowledgeBases(out, strings.Split(r.Model, ","))
		return nil
	}
	search, err := openai.ParseFileSearch(r.fileSearch)
	switch {
	case err != nil:
		return err
	case out.GetFilter() != "" || out.GetRetrieval() != nil:
		return wire.Invalid("granary", "With file_search, set 'filters' and 'ranking_options' in the tool, not filter and retrieval in 'granary'.")
	}
	conversation.SetKnowledgeBases(out, search.KnowledgeBases)
	out.Retrieval, out.Filter = search.Retrieval, search.Filter
	return nil
}

// explain restates an error of the API in the terms of this request.
func (r *request) explain(err error) *wire.Error {
	e := wire.ErrorOf(err)
	switch missing := e.Code == "KNOWLEDGE_BASE_NOT_FOUND"; {
	case e.Code == "ANSWER_NOT_FOUND":
		return previousNotFound(false)
	case r.fileSearch == nil && (missing || e.Param == "knowledge_base"):
		e.Param, e.Message = "model", "There is nothing to answer from. Add the file_search tool, also to follow-ups, or set 'model' to a knowledge base id."
	case missing:
		e.Param = "vector_store_ids"
	}
	return e
}
