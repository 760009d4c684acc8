// Package responses serves /v1/responses: OpenAI's Responses API with the file_search tool.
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
	"cmp"
	"encoding/json"
	"net/http"
	"strings"

	"granary.dev/granary/gateway/openai"
	"granary.dev/granary/gateway/openai/conversation"
	"granary.dev/granary/gateway/openai/wire"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	idPrefix       = "resp_"
	messagePrefix  = "msg_"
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
	Reasoning struct {
		Effort string `json:"effort"`
	} `json:"reasoning"`
	// Granary has fields of AskRequest, such as asUser.
	Granary json.RawMessage `json:"granary"`
	conversation.Restrictions

	header     http.Header     // of the HTTP request
	fileSearch json.RawMessage // the tool, if there is one
}

// input is a question, or a list of items.
type input []inputItem

// inputItem is a message, or a reference to an item of a stored response.
type inputItem struct {
	conversation.Message
	Type string `json:"type"`
	ID   string `json:"id"`
}

// answerID returns the stored answer that the item refers to, or "".
func (i inputItem) answerID() string {
	id, ok := strings.CutPrefix(i.ID, messagePrefix)
	if !ok || len(i.ID) > maxIDBytes || i.Role != "" || i.Type != "" && i.Type != "item_reference" {
		return ""
	}
	return id
}

// UnmarshalJSON implements json.Unmarshaler.
func (in *input) UnmarshalJSON(data []byte) error {
	if bytes.HasPrefix(data, []byte("[")) {
		return json.Unmarshal(data, (*[]inputItem)(in))
	}
	*in = input{{Message: conversation.Message{Role: "user"}}}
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
		return wire.Invalid("tool_choice",
			"Every response uses file_search and no other tool: 'tool_choice' must be auto, required or file_search.")
	case r.Previous != nil && (!strings.HasPrefix(*r.Previous, idPrefix) || *r.Previous == idPrefix || len(*r.Previous) > maxIDBytes):
		return previousNotFound(true)
	}
	return nil
}

func previousNotFound(own bool) *wire.Error {
	return &wire.Error{
		Status:  http.StatusNotFound,
		Code:    "ANSWER_NOT_FOUND",
		Param:   "previous_response_id",
		Own:     own,
		Message: "Previous response not found. Responses are kept for 72 hours, unless 'store' is false, and only for their caller.",
	}
}

// messages returns the instructions and the input. If follow is set, it also returns the last answer
// that the input refers to, and omits the turns up to it: they are stored with that answer.
// A reference that is not followed is an empty answer.
func (r *request) messages(follow bool) (out []conversation.Message, answerID string) {
	if r.Instructions != nil {
		out = append(out, conversation.Message{Role: "system", Content: conversation.Content{Text: *r.Instructions}})
	}
	last := -1
	for i, item := range r.Input {
		if follow && item.answerID() != "" {
			last, answerID = i, item.answerID()
		}
	}
	for i, item := range r.Input {
		if item.answerID() != "" {
			item.Role = "assistant"
		}
		if i > last || item.Role != "user" && item.Role != "assistant" {
			out = append(out, item.Message)
		}
	}
	return out, answerID
}

// question returns the request for the API. followReferences is as in [request.messages].
func (r *request) question(followReferences bool) (*v1.AskRequest, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	messages, answerID := r.messages(followReferences && r.Previous == nil)
	asked, err := conversation.NewRequest(conversation.Chat{
		Messages:    messages,
		Param:       "input",
		Options:     r.Granary,
		Header:      r.header,
		IsStreamed:  r.Stream,
		IsContinued: r.Previous != nil || answerID != "",
	})
	if err != nil {
		return nil, err
	}

	out := asked.Ask
	if out.GetTask() { // it is never stored, and the response says so
		r.Store = new(false)
	}
	out.Store, out.PreviousAnswerId = r.stores(), cmp.Or(answerID, out.GetPreviousAnswerId())
	if !r.stores() { // that has always meant that nothing is stored
		out.AnnouncedLog = v1.AnswerLog_ANSWER_LOG_OFF
	}
	if r.Previous != nil {
		out.PreviousAnswerId = strings.TrimPrefix(*r.Previous, idPrefix)
	}
	if r.MaxOutputTokens != nil {
		out.MaxTokens = *r.MaxOutputTokens
	}
	if err := r.setSearch(out); err != nil {
		return nil, err
	}
	out.ClientData = r.echo().encode()
	return out, r.Apply(out)
}

// setSearch says where and how to search: as the file_search tool says, or else in the knowledge base that the model names.
func (r *request) setSearch(out *v1.AskRequest) error {
	r.fileSearch = nil
	for _, raw := range r.Tools {
		var tool struct{ Type string }
		switch err := json.Unmarshal(raw, &tool); {
		case err != nil:
			return wire.Invalid("tools", "Each tool must be an object with a 'type'.")
		case tool.Type != fileSearchTool: // offered, but never called
		case r.fileSearch != nil:
			return wire.Invalid("tools",
				"Only one file_search tool is supported. List all stores in its 'vector_store_ids'.")
		default:
			r.fileSearch = raw
		}
	}
	if r.fileSearch == nil {
		if r.ToolChoice == "required" && len(r.Tools) > 0 {
			return wire.ForcedFunction("tool_choice")
		}
		conversation.SetKnowledgeBases(out, strings.Split(r.Model, ","))
		return nil
	}
	search, err := openai.ParseFileSearch(r.fileSearch)
	switch {
	case err != nil:
		return err
	case out.GetFilter() != "" || out.GetRetrieval() != nil:
		return wire.Invalid("granary",
			"With file_search, set 'filters' and 'ranking_options' in the tool, not filter and retrieval in 'granary'.")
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
