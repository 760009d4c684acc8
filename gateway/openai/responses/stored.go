package responses

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"granary.dev/granary/gateway/openai/conversation"
	"granary.dev/granary/gateway/openai/wire"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// echo is what a response repeats of its request. Its JSON form is stored with the answer.
type echo struct {
	Model           string            `json:"model"`
	Instructions    *string           `json:"instructions,omitempty"`
	Previous        *string           `json:"previous,omitempty"`
	MaxOutputTokens *int32            `json:"max_output_tokens,omitempty"`
	Metadata        map[string]string `json:"metadata,omitempty"`
	Tools           []json.RawMessage `json:"tools,omitempty"`
	ToolChoice      any               `json:"tool_choice,omitempty"`
	FileSearch      bool              `json:"file_search,omitempty"`
	Store           bool              `json:"-"`

	withResults bool // the texts of hits are not stored
}

func (r *request) echo() echo {
	return echo{
		Model:           r.Model,
		Instructions:    r.Instructions,
		Previous:        r.Previous,
		MaxOutputTokens: r.MaxOutputTokens,
		Metadata:        r.Metadata,
		Tools:           r.Tools,
		ToolChoice:      r.ToolChoice,
		FileSearch:      r.fileSearch != nil,
		Store:           r.stores(),
		withResults:     slices.Contains(r.Include, "file_search_call.results"),
	}
}

// encode leaves out the instructions and tools if they exceed the limit of AskRequest.client_data.
func (e echo) encode() string {
	const maxBytes = 64 << 10
	for range 2 {
		if data, err := json.Marshal(e); err == nil && len(data) <= maxBytes {
			return strings.ToValidUTF8(string(data), "")
		}
		e.Instructions, e.Tools = nil, nil
	}
	return ""
}

// storedAnswer returns the answer that a URL names, and the user that it was asked for.
func storedAnswer(r *http.Request) (id string, asUser *v1.EndUser) {
	if q := r.URL.Query(); q.Has("as_user") || q.Has("as_group") {
		asUser = &v1.EndUser{User: q.Get("as_user"), Groups: q["as_group"]}
	}
	return strings.TrimPrefix(r.PathValue("response"), idPrefix), asUser
}

func (s server) get(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Get("stream") == "true" {
		s.api.Reject(w, r, wire.Invalid("stream", "A stored response cannot be streamed."))
		return
	}
	id, asUser := storedAnswer(r)
	stored, err := s.answers.GetAnswer(r.Context(), &v1.GetAnswerRequest{AnswerId: id, AsUser: asUser})
	if err != nil {
		wire.Fail(w, err)
		return
	}
	in := echo{Store: true}
	_ = json.Unmarshal([]byte(stored.GetClientData()), &in) // an answer of Ask itself has other data, or none
	b := newBuilder(in, &conversation.Relay{First: &v1.AskResponse{
		Item:     &v1.AskResponse_Found{Found: stored.GetFound()},
		Queries:  stored.GetQueries(),
		AnswerId: id,
	}})
	for _, statement := range stored.GetStatements() {
		b.addStatement(statement)
	}
	b.finish(stored.GetEnd())
	b.response.CreatedAt = stored.GetCreateTime().GetSeconds()
	wire.Answer(w, http.StatusOK, b.response)
}

func (s server) delete(w http.ResponseWriter, r *http.Request) {
	id, asUser := storedAnswer(r)
	if _, err := s.answers.DeleteAnswer(
		r.Context(),
		&v1.DeleteAnswerRequest{AnswerId: id, AsUser: asUser},
	); err != nil {
		wire.Fail(w, err)
		return
	}
	wire.Answer(w, http.StatusOK, object{"id": idPrefix + id, "object": "response", "deleted": true})
}
