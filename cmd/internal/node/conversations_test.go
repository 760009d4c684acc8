package node_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/llm/llmtest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func lastPrompt(model *llmtest.Server) string {
	requests := model.Requests()
	return requests[len(requests)-1].Prompt()
}

func TestL3_Conversations(t *testing.T) {
	t.Parallel()
	model := llmtest.Start(t, "")
	s := nodetest.Start(t, withLLM(model))
	officeKB(t, s)
	for _, check := range []func(*testing.T, *nodetest.Server, *llmtest.Server){
		followUpsKeepTheirSubject, followUpsLeaveCachedResultsUnchanged, storedAnswersFollowAccessRules, mergedHitsKeepTheSettings,
		responsesCiteFiles, responsesReportFailures, responsesFollowItemReferences, storedAnswersFollowTheirDocuments,
	} {
		model.Say("Das Büro öffnet um 8 [1]. Bring cake.")
		check(t, s, model)
	}
}

func followUpsKeepTheirSubject(t *testing.T, s *nodetest.Server, model *llmtest.Server) {
	req := &granaryv1.AskRequest{KnowledgeBase: "handbook", Question: "And tomorrow?",
		Retrieval: &granaryv1.RetrievalConfig{
			Mode: granaryv1.SearchMode_SEARCH_MODE_KEYWORD.Enum(),
			TopN: proto.Int32(1),

			SecondSearch: new(false), // which the model's uncited replies would cause
		},
		History: []*granaryv1.Turn{{Question: "Where are the cars parked?"}, {Question: "And today?"}}}
	for output, want := range map[string]string{"No JSON.": "parking.md", `["office hours"]`: "hours.md"} {
		model.Say(output)
		got, err := ask(t.Context(), s.Clients, req)
		if hits := got.found.GetHits(); err != nil || len(hits) != 1 || hits[0].GetDisplayName() != want ||
			got.end.GetOutputTokens() != 2*12 {
			t.Errorf("with the rewrite %s: %v, %v, %v", output, hits, got.end, err)
		}
	}
	calls := len(model.Requests())
	req.KnowledgeBase = "missing"
	if _, err := ask(t.Context(), s.Clients, req); err == nil || len(model.Requests()) != calls {
		t.Errorf("a question that cannot be searched for cost a call of the model: %v", err)
	}
}

func followUpsLeaveCachedResultsUnchanged(t *testing.T, s *nodetest.Server, _ *llmtest.Server) {
	req := &granaryv1.AskRequest{
		KnowledgeBase: "handbook",
		Question:      "Sundays?",
		History:       []*granaryv1.Turn{{Question: "Where are the cars parked?"}},
		Retrieval:     &granaryv1.RetrievalConfig{Mode: granaryv1.SearchMode_SEARCH_MODE_KEYWORD.Enum()},
	}
	for range 2 { // the second search caches its response
		if got, err := ask(t.Context(), s.Clients, req); err != nil || len(got.found.GetHits()) == 0 {
			t.Fatal(got.found, err)
		}
	}
	found, err := s.Search.Search(t.Context(), &granaryv1.SearchRequest{
		KnowledgeBase: "handbook",
		Query:         req.GetQuestion(),
		Retrieval:     req.GetRetrieval(),
	})
	if err != nil || len(found.GetHits()) != 0 {
		t.Errorf("a search returns %d hits of a conversation: %v", len(found.GetHits()), err)
	}
}

func mergedHitsKeepTheSettings(t *testing.T, s *nodetest.Server, model *llmtest.Server) {
	createKB(t, s, "fruit")
	s.Settle(t, s.AddText(t, "fruit", "fruit.md", "# A\n\nApples. "+strings.Repeat("They are red. ",
		150)+"\n\n# B\n\nPlums.").GetName())
	req := &granaryv1.AskRequest{
		KnowledgeBase: "fruit",
		Question:      "Tell me something regarding tasty snacks",
		History:       []*granaryv1.Turn{{Question: "What is on offer?"}},
	}
	model.Say(`["apples", "plums"]`)
	for perDocument, want := range []int{2, 1} {
		req.Retrieval = &granaryv1.RetrievalConfig{
			Mode:           granaryv1.SearchMode_SEARCH_MODE_KEYWORD.Enum(),
			MaxPerDocument: new(int32(perDocument)),
			ExpandContext:  new(false),
		}
		if got, err := ask(t.Context(), s.Clients, req); err != nil || len(got.found.GetHits()) != want {
			t.Errorf("max_per_document %d: %d hits, want %d: %v", perDocument, len(got.found.GetHits()), want, err)
		}
	}
	model.Say(`["plums zebra volcano trombone glacier"]`)
	if got, err := ask(t.Context(), s.Clients, req); err != nil || !got.found.GetDoubtful() {
		t.Errorf("a search without hits made weak hits confident: %v", err)
	}
}

// openAIResponse has the fields of a response, of an event and of an error.
type openAIResponse struct {
	ID, Status, Type, Delta string
	Sequence                int `json:"sequence_number"`
	Response                *openAIResponse
	Error                   struct{ Code, Param string }
	Output                  []struct {
		Queries []string
		Results []struct{ Filename, Text string }
		Content []struct {
			Text        string
			Annotations []struct {
				Filename string
				Index    int
				Granary  struct{ Revision int }
			}
		}
	}
}

const officeQuestion = `"model":"gpt-any","input":"When is the office open?","tools":[{"type":"file_search","vector_store_ids":["vs_handbook"]}]`

// respond returns the response, or the events of a stream.
func respond(t *testing.T, s *nodetest.Server, fields string) (status int, out []openAIResponse) {
	t.Helper()
	status, body := chat(t, s, http.MethodPost, "/v1/responses", "{"+fields+"}")
	for line := range strings.Lines(body) {
		if data := strings.TrimPrefix(line, "data: "); strings.HasPrefix(data, "{") {
			out = append(out, openAIResponse{})
			if err := json.Unmarshal([]byte(data), &out[len(out)-1]); err != nil {
				t.Fatal(err, body)
			}
		}
	}
	return status, out
}

func responsesCiteFiles(t *testing.T, s *nodetest.Server, _ *llmtest.Server) {
	const fields = officeQuestion + `,"include":["file_search_call.results"]`
	_, got := respond(t, s, fields)
	whole := got[0]
	if whole.Status != "completed" || len(whole.Output) != 2 || len(whole.Output[0].Results) == 0 ||
		whole.Output[0].Results[0].Filename != "hours.md" ||
		!regexp.MustCompile(
			`^\[{Das Büro öffnet um 8\. Bring cake\. \[{hours\.md 21 {[1-9]\d*}}]}]$`,
		).MatchString(
			fmt.Sprint(whole.Output[1].Content),
		) {
		t.Fatalf("%+v", whole)
	}
	_, events := respond(t, s, fields+`,"stream":true`)
	text, last := "", events[len(events)-1]
	for i, e := range events {
		if text += e.Delta; e.Sequence != i {
			t.Errorf("event %d is %+v", i, e)
		}
	}
	if last.Type != "response.completed" || !reflect.DeepEqual(last.Response.Output, whole.Output) ||
		text != whole.Output[1].Content[0].Text {
		t.Errorf("%q, then %+v", text, last)
	}
	_, got = respond(t, s, strings.Replace(fields, `"]}`, `"],"filters":{"type":"eq","key":"team","value":"none"}}`, 1))
	if out := got[0].Output; len(out[0].Results) != 0 || out[1].Content[0].Text != "No relevant passages were found." {
		t.Errorf("with a filter that matches nothing: %+v", out)
	}
	whole.Output[1].Content[0].Text += "\n\nThe knowledge base none could not be searched."
	_, got = respond(t, s, strings.Replace(fields, `"vs_handbook"`, `"vs_none","vs_handbook"`, 1))
	if !reflect.DeepEqual(got[0].Output[1].Content, whole.Output[1].Content) {
		t.Errorf("with a second store that is missing: %+v", got)
	}
	picture := `{"role":"user","content":[{"type":"input_image","image_url":"` + strings.Repeat("A", 4<<20) + `"}]}`
	if status, got := respond(
		t,
		s,
		`"model":"handbook","input":[`+picture+`,{"role":"user","content":"When is the office open?"}]`,
	); status != 200 ||
		len(got[0].Output) != 1 {
		t.Errorf("after a large picture, without the tool: %d %+v", status, got)
	}
}

func responsesReportFailures(t *testing.T, s *nodetest.Server, model *llmtest.Server) {
	_, unstored := respond(t, s, officeQuestion+`,"store":false`)
	for fields, want := range map[string]string{
		`"model":"gpt-any","input":"When?"`:                                                         "404 model",
		`"model":"gpt-4.1","input":"When?"`:                                                         "400 model",
		`"model":"handbook"`:                                                                        "400 input",
		strings.Replace(officeQuestion, "vs_handbook", "vs_none", 1):                                "404 vector_store_ids",
		strings.Replace(officeQuestion, `"]}`, `"],"filter":{}}`, 1):                                "400 filter",
		officeQuestion + `,"previous_response_id":"` + unstored[0].ID + `"`:                         "404 previous_response_id",
		officeQuestion + `,"text":{"format":{"type":"json_object"}}`:                                "400 text.format",
		`"model":"handbook","input":"When?","tools":[{"type":"function"}],"tool_choice":"required"`: "400 tool_choice",
		officeQuestion + `,"tool_choice":{"type":"function","name":"weather"}`:                      "400 tool_choice",
	} {
		if status, got := respond(t, s, fields); fmt.Sprint(status, " ", got[0].Error.Param) != want {
			t.Errorf("%s: %d %+v", fields, status, got)
		}
	}
	for finish, want := range map[string]string{"length": "incomplete", "abort": "failed"} {
		model.SetHandler(func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
			llmtest.Begin(w)
			llmtest.Piece(w, "It opens at 8 [1]. And ")
			llmtest.Event(w, `{"choices":[{"delta":{},"finish_reason":"`+finish+`"}]}`)
		})
		_, events := respond(t, s, officeQuestion+`,"stream":true`)
		raised := slices.ContainsFunc(events, func(e openAIResponse) bool {
			return e.Error.Code == apierror.ReasonAnswersUnavailable
		})
		if last := events[len(events)-1]; last.Type != "response."+want || last.Response.Status != want ||
			raised != (want == "failed") {
			t.Errorf("%s: %+v", finish, events)
		}
	}
}

func responsesFollowItemReferences(t *testing.T, s *nodetest.Server, model *llmtest.Server) {
	_, first := respond(t, s, officeQuestion)
	for id, answer := range map[string]string{strings.TrimPrefix(first[0].ID, "resp_"): " Das Büro öffnet um 8.", "expired": ""} {
		status, _ := respond(
			t,
			s,
			strings.Replace(officeQuestion, `"When is the office open?"`, `[{"role":"system","content":"Be brief."},
			{"role":"user","content":"When is the office open?"}, {"type":"item_reference","id":"fs_`+id+`"}, {"type":"item_reference","id":"msg_`+id+`"},
			{"role":"user","content":"And the cars?"}]`, 1),
		)
		prompt := lastPrompt(model)
		if status != http.StatusOK ||
			!strings.Contains(prompt, "earlier turns\nQuestion: When is the office open?\nAnswer:"+answer+"\n") ||
			strings.Count(prompt, "Question: ") != 1 ||
			!strings.Contains(prompt, "Be brief.") {
			t.Errorf("a reference to %s: status %d\n%s", id, status, prompt)
		}
	}
}

// M1: a stored answer belongs to its caller, and ends with the documents that it cites.
func storedAnswersFollowTheirDocuments(t *testing.T, s *nodetest.Server, model *llmtest.Server) {
	_, first := respond(t, s, officeQuestion)
	_, second := respond(t, s, `"model":"handbook","input":"And the cars?","previous_response_id":"`+first[0].ID+`"`)
	req := &granaryv1.AskRequest{
		KnowledgeBase:    "handbook",
		Question:         "Where are the cars parked?",
		PreviousAnswerId: strings.TrimPrefix(second[0].ID, "resp_"),
	}
	const earlier = "Question: When is the office open?\nAnswer: "
	if _, err := ask(
		t.Context(),
		s.Clients,
		req,
	); err != nil ||
		!strings.Contains(lastPrompt(model), earlier+"Das Büro öffnet um 8.\nQuestion: And the cars?") {
		t.Errorf("the third turn: %v\n%s", err, lastPrompt(model))
	}

	for _, user := range []string{"ann", ""} {
		other := mint(t, s.URL, s.Clients, &granaryv1.TokenScope{KnowledgeBases: []string{"handbook"}, User: user})
		if _, err := ask(t.Context(), other, req); inprocess.ProblemOf(err).Reason != apierror.ReasonAnswerNotFound {
			t.Errorf("user %q continues another caller's conversation: %v", user, err)
		}
	}

	found, err := s.Search.Search(t.Context(), &granaryv1.SearchRequest{
		KnowledgeBase: "handbook",
		Query:         "When is the office open?",
	})
	if err == nil {
		_, err = s.Documents.DeleteDocument(
			t.Context(),
			&granaryv1.DeleteDocumentRequest{Name: found.GetHits()[0].GetDocument()},
		)
	}
	if err == nil {
		_, err = ask(t.Context(), s.Clients, req)
	}
	if err != nil || !strings.Contains(lastPrompt(model), earlier+"\n") {
		t.Errorf("after the cited document was deleted: %v\n%s", err, lastPrompt(model))
	}
}

// INV17: with as_user, that user's access decides whether a stored answer is used.
func storedAnswersFollowAccessRules(t *testing.T, s *nodetest.Server, model *llmtest.Server) {
	const fields = officeQuestion + `,"granary":{"asUser":{"user":"ann"}}`
	_, first := respond(t, s, fields)
	found, err := s.Search.Search(t.Context(), &granaryv1.SearchRequest{
		KnowledgeBase: "handbook",
		Query:         "When is the office open?",
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, allowed := range []string{"user:bob", "user:ann"} {
		rule := inlineRule(nil, []string{allowed})
		if _, err := s.Documents.UpdateDocument(t.Context(), &granaryv1.UpdateDocumentRequest{
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"access"}},
			Document:   &granaryv1.Document{Name: found.GetHits()[0].GetDocument(), Access: rule},
		}); err != nil {
			t.Fatal(err)
		}
		status, _ := respond(t, s, fields+`,"previous_response_id":"`+first[0].ID+`"`)
		if used := strings.Contains(lastPrompt(model),
			"Das Büro"); status != http.StatusOK || used != (allowed == "user:ann") {
			t.Errorf("a source for %s: status %d, stored answer used: %t", allowed, status, used)
		}
	}
}
