package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"

	"granary.dev/granary/client"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// scriptedAnswers fails its first call, and then acts as each question says.
type scriptedAnswers struct {
	granaryv1connect.UnimplementedAskServiceHandler
	calls atomic.Int32
}

func (s *scriptedAnswers) Ask(
	ctx context.Context,
	r *granaryv1.AskRequest,
	stream granaryv1connect.AskServiceAskServerStream,
) error {
	unavailable := connect.NewError(connect.CodeUnavailable, "try again")
	if s.calls.Add(1) == 1 {
		return unavailable
	}
	text := "First. "
	for _, turn := range r.GetHistory() {
		text += turn.GetQuestion() + turn.GetAnswer()
	}
	if r.GetResearch() {
		stream.Send(
			&granaryv1.AskResponse{Item: &granaryv1.AskResponse_Step{Step: &granaryv1.ResearchStep{Tool: "query"}}},
		)
	}
	err := errors.Join(
		stream.Send(
			&granaryv1.AskResponse{
				Item: &granaryv1.AskResponse_Found{
					Found: &granaryv1.SearchResponse{Hits: []*granaryv1.Hit{{Text: "a"}, {Text: "b"}}},
				},
			},
		),
		stream.Send(&granaryv1.AskResponse{Item: &granaryv1.AskResponse_Statement{Statement: &granaryv1.AnswerStatement{
			Text:      text,
			Citations: []*granaryv1.Citation{{Hit: 2}},
		}}}),
	)
	switch r.GetQuestion() {
	case "fail":
		return unavailable
	case "stall":
		<-ctx.Done()
		return nil
	case "omit the end":
		return nil
	}
	return errors.Join(
		err,
		stream.Send(
			&granaryv1.AskResponse{Item: &granaryv1.AskResponse_End{End: &granaryv1.AnswerEnd{Model: "small"}}},
		),
	)
}

func TestL3_AskRetriesOnlyBeforeTheAnswerBegins(t *testing.T) {
	script, api, mux := &scriptedAnswers{}, connect.NewServer(), http.NewServeMux()
	granaryv1connect.RegisterAskServiceHandler(api, script)
	connecthttp.Mount(mux, api)
	server := httptest.NewServer(mux)
	defer server.Close() // waits for the stalled answer to be canceled
	granary, err := client.New(server.URL, client.HTTP(server.Client()))
	if err != nil {
		t.Fatal(err)
	}
	kb := granary.KB("handbook")
	first, err := kb.Ask(t.Context(), "When? ")
	if err != nil || first.Text() != "First. " || first.Statements[0].Sources[0].GetText() != "b" ||
		first.End.GetModel() != "small" {
		t.Fatalf("%+v, %v", first, err)
	}
	if a, err := kb.Ask(
		t.Context(),
		"Why?",
		client.Research,
	); err != nil || len(a.Steps) != 1 ||
		len(a.Statements[0].Sources) != 1 {
		t.Errorf("research: %+v, %v", a, err)
	}
	for _, question := range []string{"fail", "omit the end"} {
		before := script.calls.Load()
		if _, err := kb.Ask(t.Context(), question); err == nil || script.calls.Load() != before+1 {
			t.Errorf("%s: %v after %d calls", question, err, script.calls.Load()-before)
		}
	}
	answer, statements := kb.AskStream(t.Context(), "stall", client.History(first))
	for range statements {
		break
	}
	if answer.Text() != "First. When? First. " || answer.End != nil {
		t.Errorf("an abandoned follow-up: %+v", answer)
	}
}
