package responses

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"connectrpc.com/connect/v2"
	"github.com/google/uuid"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/openai"
	"granary.dev/granary/gateway/openai/conversation"
	"granary.dev/granary/gateway/openai/wire"
	"granary.dev/granary/internal/citemarks"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Adapter serves the routes.
func Adapter() inprocess.Adapter {
	routes := func(client *connect.Client) map[string]http.Handler {
		s := server{conversation.NewAPI(client), granaryv1connect.NewAskServiceClient(client)}
		return map[string]http.Handler{
			"POST /v1/responses":              s,
			"GET /v1/responses/{response}":    http.HandlerFunc(s.get),
			"DELETE /v1/responses/{response}": http.HandlerFunc(s.delete),
		}
	}

	return inprocess.Adapter{Protocol: "openai", Routes: routes, Parameters: map[string][]string{
		"GET /v1/responses/{response}":    {"as_user", "as_group"},
		"DELETE /v1/responses/{response}": {"as_user", "as_group"},
	}}
}

type server struct {
	api     conversation.API
	answers granaryv1connect.AskServiceClient
}

// ServeHTTP implements http.Handler.
func (s server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	in := request{header: r.Header}
	var ask *v1.AskRequest
	err := s.api.Read(w, r, &in, "tools.filters")
	if err == nil {
		messages, _ := in.messages(false)
		s.api.LoadFiles(r.Context(), messages)
		ask, err = in.question(true)
	}
	if err != nil {
		s.api.Reject(w, r, err)
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	relay, err := s.api.Ask(ctx, w, ask, in.Reasoning.Effort)
	if err != nil && in.Previous == nil && wire.ErrorOf(err).Code == "ANSWER_NOT_FOUND" {
		// Clients resend their references with every question, so an expired one must not end the chat.
		if ask, err = in.question(false); err == nil {
			relay, err = s.api.Ask(ctx, w, ask, in.Reasoning.Effort)
		}
	}
	if err != nil {
		wire.Fail(w, in.explain(err))
		return
	}
	if in.Stream {
		relay.BeginStream()
	}
	err = relay.Steps(func(*v1.ResearchStep) { relay.Write(": researching\n\n") })
	b := newBuilder(in.echo(), relay)
	var end *v1.AnswerEnd
	if err == nil {
		end, err = relay.Statements(b.addStatement, b.addHits)
	}
	switch {
	case err != nil && in.Stream:
		b.fail(wire.ErrorOf(err))
	case err != nil:
		wire.Fail(w, err)
	default:
		b.finish(end)
		if !in.Stream {
			relay.Respond(b.response)
		}
	}
}

// builder assembles a response, and sends each step as an event if the response is streamed.
type builder struct {
	relay    *conversation.Relay
	sequence int
	results  []openai.FileSearchResult
	call     *searchCall // nil unless the request has the tool

	response response
	message  message
	part     outputText
	text     strings.Builder
	runes    int // in text
}

// newBuilder starts a response, up to the empty text of its message.
func newBuilder(in echo, relay *conversation.Relay) *builder {
	id := cmp.Or(relay.First.GetAnswerId(), uuid.NewString())
	b := &builder{
		relay:   relay,
		results: openai.FileSearchResults(relay.First.GetFound()),
		response: response{
			ID:              idPrefix + id,
			Object:          "response",
			CreatedAt:       time.Now().Unix(),
			Status:          inProgress,
			Output:          []any{},
			Model:           in.Model,
			Instructions:    in.Instructions,
			Previous:        in.Previous,
			MaxOutputTokens: in.MaxOutputTokens,
			Metadata:        in.Metadata,
			Store:           in.Store,
			Text:            object{"format": object{"type": "text"}},
			Tools:           append([]json.RawMessage{}, in.Tools...),
			ToolChoice:      cmp.Or[any](in.ToolChoice, "auto"),
		},
		message: message{
			ID:      messagePrefix + id,
			Type:    "message",
			Status:  inProgress,
			Role:    "assistant",
			Content: []*outputText{},
		},
		part: outputText{Type: "output_text", Annotations: []annotation{}},
	}
	b.response.Granary = wire.NotesOf(relay.First.GetFound().GetCorrections())
	b.send("response.created", object{"response": b.response})
	b.send("response.in_progress", object{"response": b.response})
	if in.FileSearch {
		b.addSearchCall("fs_"+id, in.withResults)
	}
	b.response.Output = append(b.response.Output, &b.message)
	b.sendItem("response.output_item.added", object{"item": b.message})
	b.message.Content = append(b.message.Content, &b.part)
	b.sendPart("response.content_part.added", object{"part": b.part})
	return b
}

func (b *builder) addSearchCall(id string, withResults bool) {
	call := &searchCall{ID: id, Type: "file_search_call", Status: inProgress, Queries: []string{}}
	b.call = call
	b.response.Output = append(b.response.Output, call)
	b.sendItem("response.output_item.added", object{"item": call})
	for _, step := range []string{inProgress, "searching", completed} {
		b.sendItem("response.file_search_call."+step, object{"item_id": id})
	}
	call.Status, call.Queries = completed, b.relay.First.GetQueries()
	if withResults {
		call.Results = b.results
	}
	b.sendItem("response.output_item.done", object{"item": call})
}

// addHits takes the hits after a second search. The finished response lists them with the first.
func (b *builder) addHits(m *v1.AskResponse) {
	b.results = openai.FileSearchResults(m.GetFound())
	if b.call == nil {
		return
	}

	b.call.Queries = m.GetQueries()
	if b.call.Results != nil {
		b.call.Results = b.results
	}
}

func (b *builder) addStatement(s *v1.AnswerStatement) {
	start := b.runes
	b.addText(conversation.WithMarks(s.GetText(), "", s.GetUnsupportedFigures()))

	for _, c := range s.GetCitations() {
		hit := b.results[c.GetHit()-1]
		if hit.FileID == "" { // a list of documents
			continue
		}

		for _, cited := range citedTexts(s.GetText(), c.GetRows()) {
			a := annotation{
				Type:     "file_citation",
				FileID:   hit.FileID,
				Filename: hit.Filename,
				Index:    start + utf8.RuneCountInString(cited),
				Granary:  hit.Granary,
			}
			b.sendPart("response.output_text.annotation.added", object{
				"annotation_index": len(b.part.Annotations),
				"annotation":       a,
			})
			b.part.Annotations = append(b.part.Annotations, a)
		}
	}
}

// citedTexts returns the text of a statement up to each place of a citation: the end of its rows, or of the statement.
func citedTexts(text string, rows []int32) (prefixes []string) {
	if len(rows) == 0 {
		return []string{strings.TrimRight(text, " \t\r\n")}
	}

	start := 0
	for i, line := range strings.Split(text, "\n") {
		if slices.Contains(rows, int32(i+1)) {
			prefixes = append(prefixes, text[:start+citemarks.RowEnd(line)])
		}
		start += len(line) + 1
	}
	return prefixes
}

func (b *builder) addText(text string) {
	b.text.WriteString(text)
	b.part.Text, b.runes = b.text.String(), b.runes+utf8.RuneCountInString(text)
	b.sendPart("response.output_text.delta", object{"delta": text, "logprobs": b.part.Logprobs})
}

func (b *builder) finish(end *v1.AnswerEnd) {
	if b.part.Text == "" {
		b.addText(conversation.Refusal(end))
	} else if note := conversation.PartialNote(end); note != "" {
		b.addText(note)
	}
	status := completed
	if end.GetCutShort() {
		status, b.response.IncompleteDetails = incomplete, object{"reason": "max_output_tokens"}
	}
	b.response.Status = status
	b.message.Status = status
	b.response.Usage = usageOf(end.GetInputTokens(), end.GetOutputTokens())
	b.sendPart("response.output_text.done", object{"text": b.part.Text, "logprobs": b.part.Logprobs})
	b.sendPart("response.content_part.done", object{"part": b.part})
	b.sendItem("response.output_item.done", object{"item": b.message})
	b.send("response."+status, object{"response": b.response})
}

// fail ends a stream. OpenAI's packages raise an exception only for an event that has an error object.
func (b *builder) fail(e *wire.Error) {
	b.send("error", object{
		"code":    e.Code,
		"message": e.Message,
		"param":   nil,
		"error":   object{"type": wire.TypeServer, "code": e.Code, "message": e.Message},
	})
	b.response.Status = failed
	b.message.Status = incomplete
	b.response.Error = object{
		"code":    wire.TypeServer,
		"message": e.Message,
	}
	b.send("response.failed", object{"response": b.response})
}

func (b *builder) send(kind string, event object) {
	event["type"], event["sequence_number"] = kind, b.sequence
	b.sequence++
	b.relay.Event(kind, event)
}

// sendItem sends an event about the last output item.
func (b *builder) sendItem(kind string, event object) {
	event["output_index"] = len(b.response.Output) - 1
	b.send(kind, event)
}

// sendPart sends an event about the text of the message.
func (b *builder) sendPart(kind string, event object) {
	event["item_id"], event["content_index"] = b.message.ID, 0
	b.sendItem(kind, event)
}
