package node_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/llm/llmtest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// withLLM configures a node to write answers with a fake LLM.
func withLLM(s *llmtest.Server) func(*node.Config) {
	return func(c *node.Config) {
		c.Answers = node.AnswersConfig{
			Provider:   "openai",
			URL:        s.URL,
			Model:      "small",
			APIKeyFile: s.KeyFile,
			PerTenant:  2,
		}
	}
}

// streamedAnswer is the collected stream of an Ask call.
type streamedAnswer struct {
	found *granaryv1.SearchResponse
	said  []*granaryv1.AnswerStatement
	end   *granaryv1.AnswerEnd

	answerID string
}

func ask(ctx context.Context, c *nodetest.Clients, req *granaryv1.AskRequest) (out streamedAnswer, err error) {
	stream, err := c.Answers.Ask(ctx, req)
	if err != nil {
		return out, err
	}
	defer func() { _ = stream.Close() }()
	for {
		m, err := stream.Receive()
		switch {
		case errors.Is(err, io.EOF):
			return out, nil
		case err != nil:
			return out, err
		case m.GetFound() != nil:
			out.found, out.answerID = m.GetFound(), m.GetAnswerId()
		case m.GetStatement() != nil:
			out.said = append(out.said, m.GetStatement())
		case m.GetEnd() != nil:
			out.end = m.GetEnd()
		}
	}
}

// officeKB creates a knowledge base with the office's opening hours.
func officeKB(t *testing.T, s *nodetest.Server) {
	t.Helper()
	createKB(t, s, "handbook")
	for name, text := range map[string]string{"hours.md": "# Hours\n\nThe office is open from 8 to 18.", "parking.md": "# Parking\n\nCars are parked behind the house."} {
		s.Settle(t, s.AddText(t, "handbook", name, text).GetName())
	}
}

func TestL3_AnswersCiteTheirPassages(t *testing.T) {
	model := llmtest.Start(t, "It opens at 8 [1]. Bring cake. See [9].")
	s := nodetest.Start(t, withLLM(model))
	officeKB(t, s)
	const question = "When is the office open?"
	got, err := ask(t.Context(), s.Clients, &granaryv1.AskRequest{KnowledgeBase: "handbook", Question: question})
	if err != nil || got.end.GetOutcome() != granaryv1.AnswerOutcome_ANSWER_OUTCOME_ANSWERED ||
		got.end.GetOutputTokens() != 12 ||
		len(got.said) != 3 {
		t.Fatalf("%v, %v, %v", got.said, got.end, err)
	}
	hit, cited := got.found.GetHits()[0], got.said[0].GetCitations()
	if len(cited) != 1 || cited[0].GetDocument() != hit.GetDocument() || cited[0].GetEnd() != hit.GetEnd() ||
		cited[0].GetVersion() != 1 ||
		!strings.Contains(hit.GetText(), "8 to 18") {
		t.Errorf("cites %v, the first hit is %v", cited, hit)
	}
	if got.said[0].GetUncited() || !got.said[1].GetUncited() || !got.said[2].GetUncited() ||
		got.said[0].GetText() != "It opens at 8. " {
		t.Errorf("%v", got.said)
	}

	// A follow-up is also searched together with the previous question.
	if _, err := ask(t.Context(), s.Clients, &granaryv1.AskRequest{
		KnowledgeBase: "handbook",
		Question:      "And where do I leave mine?",
		History:       []*granaryv1.Turn{{Question: "Where are cars parked?", Answer: "Behind the house."}},
	}); err != nil {
		t.Fatal(err)
	}
	if last := model.Requests()[len(model.Requests())-1].Prompt(); !strings.Contains(last,
		"parked behind the house") || !strings.Contains(last, "Question: Where are cars parked?") {
		t.Errorf("the model was told %s", last)
	}

	// Without hits the model is asked only for other queries. With any, it decides whether they answer the question.
	asked := len(model.Requests())
	got, err = ask(t.Context(), s.Clients, &granaryv1.AskRequest{
		KnowledgeBase: "handbook",
		Question:      question,
		Filter:        `metadata.team = "none"`,
	})
	if err != nil || got.end.GetOutcome() != granaryv1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND ||
		got.end.GetMessage() == "" ||
		len(model.Requests()) != asked+1 || strings.Contains(model.Requests()[asked].Prompt(), "NO_ANSWER") {
		t.Errorf("without hits: %v, %v", got, err)
	}
	got, err = ask(t.Context(), s.Clients, &granaryv1.AskRequest{
		KnowledgeBase: "handbook",
		Question:      "Which enzyme splits lactose?",
	})
	if err != nil || !got.found.GetDoubtful() || len(got.said) == 0 {
		t.Errorf("with low confidence: %v, %v", got, err)
	}
	for text, want := range map[string]granaryv1.AnswerOutcome{"NO_ANSWER": granaryv1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND, "At noon, I guess.": granaryv1.AnswerOutcome_ANSWER_OUTCOME_UNCITED} {
		model.Say(text)
		if got, err := ask(
			t.Context(),
			s.Clients,
			&granaryv1.AskRequest{KnowledgeBase: "handbook", Question: question},
		); err != nil ||
			got.end.GetOutcome() != want {
			t.Errorf("%q: %v, %v", text, got.end, err)
		}
	}

	// A tenant's concurrent answers are limited. Cancelling one frees its slot.
	begun := make(chan bool, 2)
	model.SetHandler(func(w http.ResponseWriter, r *http.Request, _ llmtest.Request) {
		llmtest.Begin(w)
		begun <- true
		<-r.Context().Done()
	})
	ctx, leave := context.WithCancel(t.Context())
	left := make(chan error, 2)
	for range 2 {
		go func() {
			_, err := ask(ctx, s.Clients, &granaryv1.AskRequest{KnowledgeBase: "handbook", Question: question})
			left <- err
		}()
		<-begun
	}
	third := ok(s.Answers.Ask(ctx, &granaryv1.AskRequest{KnowledgeBase: "handbook", Question: question, Wait: true}))(t)
	defer third.Close()
	if m, err := third.Receive(); m.GetQueuePosition() != 1 {
		t.Errorf("a third answer: %v, %v", m, err)
	}
	leave()
	for range 2 {
		if err := <-left; connect.CodeOf(err) != connect.CodeCanceled {
			t.Errorf("who left got %v", err)
		}
	}

	// Clients and operators both learn of an LLM failure, but neither sees the API key.
	model.SetHandler(func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
		llmtest.Begin(w)
		llmtest.Piece(w, "It opens at 8 [1]. And ")
		llmtest.Event(w, `{"error":{"message":"key `+llmtest.Key+` is over"}}`)
	})
	nodetest.Await(t, "there is room again", func() bool {
		got, err = ask(t.Context(), s.Clients, &granaryv1.AskRequest{KnowledgeBase: "handbook", Question: question})
		return inprocess.ProblemOf(err).Reason != apierror.ReasonAnswersBusy
	})
	if p := inprocess.ProblemOf(err); p.Code != connect.CodeUnavailable ||
		p.Reason != apierror.ReasonAnswersUnavailable || p.Metadata["cause"] != "ANSWERS_UNAVAILABLE" ||
		len(got.said) != 1 {
		t.Errorf("%v after %v", err, got.said)
	}
	if !s.Logged("failed to generate an answer", "ANSWERS_UNAVAILABLE") || s.Logged(llmtest.Key) {
		t.Error("the log does not say why, or has the key")
	}
}

func TestL3_WithoutAModelTheOperatorsSettingIsNamed(t *testing.T) {
	s := nodetest.Start(t)
	createKB(t, s, "handbook")
	_, err := ask(t.Context(), s.Clients, &granaryv1.AskRequest{KnowledgeBase: "handbook", Question: "When?"})
	if p := inprocess.ProblemOf(err); p.Code != connect.CodeFailedPrecondition ||
		p.Reason != apierror.ReasonAnswersNotConfigured || p.Metadata["setting"] != "answers.provider" {
		t.Errorf("%v", err)
	}
	for _, c := range []node.AnswersConfig{{Model: "small"}, {Provider: "openai"}, {Provider: "other", Model: "small"}, {Provider: "ollama", Model: "small", URL: "localhost"},
		{Provider: "ollama", Model: "small", MaxTokens: -1}, {Provider: "ollama", Model: "small", MaxPromptBytes: 7}, {
			Provider:    "ollama",
			Model:       "small",
			Concurrency: -1,
		},
		{Provider: "ollama", Model: "small", Rewrite: "always"}} {
		if _, err := (node.Config{Dev: true, Answers: c}).Complete(); err == nil ||
			!strings.Contains(err.Error(), "answers") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// chat sends a request to the OpenAI-compatible API.
func chat(t *testing.T, s *nodetest.Server, method, path, body string) (status int, answer string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, s.URL+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+s.Token)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	data, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return res.StatusCode, string(data)
}

func TestL3_ChatCompletionsAnswerFromKnowledgeBases(t *testing.T) {
	model := llmtest.Start(t, "It opens at 8 [1]. Bring cake.")
	s := nodetest.Start(t, withLLM(model))
	officeKB(t, s)
	if status, body := chat(
		t,
		s,
		http.MethodGet,
		"/v1/models",
		"",
	); status != 200 ||
		!strings.Contains(body, `"data":[{"id":"handbook","object":"model"`) {
		t.Errorf("%d %s", status, body)
	}

	const messages = `"messages":[{"role":"system","content":"Be brief."},{"role":"user","content":[{"type":"text","text":"When is the office open?"}]}]`
	const text = "It opens at 8. [1] Bring cake. (no source)"
	sources := regexp.MustCompile(
		`\*\*Sources\*\*\n\n- \[1\] \[hours.md › Hours\]\(` + s.URL + `/console/kbs/handbook/documents/[^/?]+\?version=1&from=\d+&to=\d+\)\n$`,
	)
	type completion struct {
		Choices []struct {
			Message, Delta struct{ Content string }
			Finish         string `json:"finish_reason"`
		}
		Event struct {
			Type string
			Data struct{ Document []string }
		}
		Sources []struct{ Metadata []struct{ Document string } }
		Usage   struct {
			Total int `json:"total_tokens"`
		}
		Error struct{ Message, Code string }
	}
	status, body := chat(
		t,
		s,
		http.MethodPost,
		"/v1/chat/completions",
		`{"model":"handbook","temperature":0.7,`+messages+`}`,
	)
	var whole completion
	if err := json.Unmarshal([]byte(body), &whole); err != nil || status != 200 || len(whole.Choices) != 1 ||
		whole.Choices[0].Finish != "stop" || whole.Usage.Total != 333 ||
		!strings.HasPrefix(whole.Choices[0].Message.Content, text) ||
		!sources.MatchString(whole.Choices[0].Message.Content) ||
		!strings.HasPrefix(whole.Sources[0].Metadata[0].Document, "knowledgeBases/handbook/documents/") {
		t.Errorf("%d %s: %v", status, body, err)
	}

	stream := func(more string) (all string, events []completion) {
		status, body := chat(
			t,
			s,
			http.MethodPost,
			"/v1/chat/completions",
			`{"model":"handbook","stream":true,`+more+messages+`}`,
		)
		lines := bufio.NewScanner(strings.NewReader(body))
		lines.Buffer(nil, 1<<20)
		for lines.Scan() {
			data, ok := strings.CutPrefix(lines.Text(), "data: ")
			if !ok || data == "[DONE]" {
				continue
			}
			var c completion
			if err := json.Unmarshal([]byte(data), &c); err != nil || status != 200 {
				t.Fatalf("%d %q: %v", status, data, err)
			}
			if len(c.Choices) > 0 {
				all += c.Choices[0].Delta.Content
			}
			events = append(events, c)
		}
		if done := strings.HasSuffix(body, "data: [DONE]\n\n"); done != (events[len(events)-1].Error.Message == "") {
			t.Errorf("the stream ends with %q", body[max(0, len(body)-200):])
		}
		return all, events
	}
	all, events := stream(`"stream_options":{"include_usage":true},`)
	if all != whole.Choices[0].Message.Content || events[len(events)-1].Usage.Total != 333 {
		t.Errorf("%q, %+v", all, events[len(events)-1])
	}
	if e := events[1].Event; e.Type != "source" || !strings.Contains(fmt.Sprint(e.Data.Document), "8 to 18") {
		t.Errorf("the source is told as %+v", events[1])
	}
	model.Say("NO_ANSWER")
	if all, _ := stream(""); all != "The retrieved passages do not answer the question." {
		t.Errorf("without an answer: %q", all)
	}
	model.SetHandler(func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
		llmtest.Begin(w)
		llmtest.Piece(w, "It opens at 8 [1]. And ")
	})
	if all, events := stream(""); !strings.HasPrefix(all,
		"It opens at 8. [1]") || events[len(events)-1].Error.Code != apierror.ReasonAnswersUnavailable {
		t.Errorf("a model that fails: %q, %+v", all, events[len(events)-1])
	}

	for body, want := range map[string]string{
		`{"model":"none",` + messages + `}`:                                                  `404 KNOWLEDGE_BASE_NOT_FOUND`,
		`{"model":"handbook","messages":[]}`:                                                 `400 REQUEST_INVALID`,
		`{"model":"handbook","messages":[{"role":"user","content":[{"type":"image_url"}]}]}`: `400 REQUEST_INVALID`,
		`{"model":"handbook","granary":{"filter":"a ="},` + messages + `}`:                   `400 FILTER_INVALID`,
		`{"model":"handbook","granary":{"filters":""},` + messages + `}`:                     `400 REQUEST_INVALID`,
		`{"model":"handbook","tool_choice":"required",` + messages + `}`:                     `400 REQUEST_INVALID`,
		`{"model":"handbook"`: `400 REQUEST_INVALID`,
	} {
		status, answer := chat(t, s, http.MethodPost, "/v1/chat/completions", body)
		var c completion
		if err := json.Unmarshal([]byte(answer), &c); err != nil || fmt.Sprint(status, " ", c.Error.Code) != want {
			t.Errorf("%s: %d %s", body, status, answer)
		}
	}
}
