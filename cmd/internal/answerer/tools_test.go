package answerer_test

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/testkit/testsize"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// byKeyword finds one passage, so that whatever else the LLM gets was added for the question.
func byKeyword(question string) *v1.AskRequest {
	return &v1.AskRequest{
		Question:  question,
		Retrieval: &v1.RetrievalConfig{TopN: new(int32(1)), Mode: v1.SearchMode_SEARCH_MODE_KEYWORD.Enum()},
	}
}

// callTool returns what the LLM gets for one call in research mode.
func (w *testEnv) callTool(name, arguments string) string {
	w.script("It is so [1].", [2]string{name, arguments})
	req := byKeyword("xylophone")
	req.Research = new(true)

	messages := w.ask(w.Clients, req).requests[1].Messages
	return messages[len(messages)-1].Content
}

// rewriteTo makes the LLM reply to a request for a rewrite with reply.
func (w *testEnv) rewriteTo(reply string) {
	w.llm.SetHandler(func(out http.ResponseWriter, _ *http.Request, q llmtest.Request) {
		if strings.Contains(q.Prompt(), "You write queries") {
			llmtest.Whole(out, reply)
		} else {
			llmtest.Whole(out, "It is so [1].")
		}
	})
}

func (w *testEnv) expectAll(what, got string, wanted ...string) {
	w.t.Helper()
	for _, want := range wanted {
		if !strings.Contains(got, want) {
			w.t.Errorf("%s lacks %q: %.2000s", what, want, got)
		}
	}
}

func TestACountSaysWhatItCounted_L6(t *testing.T) {
	w := start(t, node.AnswersConfig{})
	w.check(w.Tenants.UpdateTenantConfig(t.Context(), &v1.UpdateTenantConfigRequest{
		DefaultConfig: &v1.Config{Retrieval: &v1.RetrievalConfig{Synonyms: new("elevator, lift")}},
	}))
	for i, text := range []string{
		"The boiler leaked.", "The heat pump replaced the boiler.", "Heat escapes from the pump.",
		"The lift stuck.", "The elevator and the lift are one.",
	} {
		w.add(fmt.Sprintf("job-%c", 'a'+i), text)
	}
	count := func(words string) string {
		return w.ask(w.Clients, byKeyword("How many documents mention "+words+"?")).hits[0].GetText()
	}
	nodetest.Await(t, "the synonyms apply", func() bool { return strings.Contains(count("elevators"), "synonym") })

	for words, want := range map[string]string{
		"the elevator":              `"elevator" or its synonym "lift": 2.`,
		"the bolier":                `the word "boiler": 2.`,
		"a problem with the boiler": `"problem": none; "boiler": 2.`,
		"heat pump":                 `in any order, all of the words "heat pump": 2.`,
		`"heat pump"`:               `the exact phrase "heat pump": 1.`,
	} {
		if got := count(words); !strings.Contains(got, want) || strings.Contains(got, ": 0") {
			t.Errorf("%s: %s, want %s", words, got, want)
		}
	}

	w.expectAll("a phrase", w.callTool("list_documents", `{"words": "\"heat pump\""}`), `"heat pump": 1.`, "job-b")
	w.expectAll("a phrase and a word", w.callTool("list_documents", `{"words": "\"heat pump\" the"}`),
		": 2.", "quotation marks were ignored")
}

func TestGrepCountsMentionsAndPagesThroughLines_L6(t *testing.T) {
	const desks = 130 // more chunks than a search returns at once
	w := start(t, node.AnswersConfig{})
	w.add("long.md", strings.ReplaceAll(sections(desks), "Records", strings.Repeat("All of our old ", 8)+"records"))
	w.add("short.md", "A desk, a DESK and a desktop.")

	var lines []string
	for offset := "0"; ; {
		got := w.callTool("grep", `{"pattern": "desk", "offset": `+offset+`}`)
		w.expectAll("a page", got, `"desk": 132. Documents with a mention: 2.`)
		if offset == "0" {
			w.expectAll("the first page", got, "- long.md: 130, id: k/long.md@1", "- short.md: 2,")
		}
		lines = append(lines, regexp.MustCompile(`Desk D\d+ `).FindAllString(got, -1)...)

		next := regexp.MustCompile(`next_offset: (\d+)`).FindStringSubmatch(got)
		if next == nil {
			break
		}
		offset = next[1]
	}
	if distinct := slices.Compact(slices.Sorted(slices.Values(lines))); len(lines) != desks || len(distinct) != desks {
		t.Errorf("the pages have %d lines, of which %d differ", len(lines), len(distinct))
	}

	for _, call := range [][2]string{
		{"grep", `{"pattern": "desk", "path": "k/short.md@1#3"}`},
		{"grep", `{"pattern": "desk", "filter": "document = \"k/short.md@1\""}`},
		{"query", `{"query": "desk", "filter": "document = \"k/short.md@1#3\""}`},
		{"list_documents", `{"filter": "id = \"k/short.md@1\""}`},
	} {
		if got := w.callTool(call[0], call[1]); !strings.Contains(got, "id: k/short.md") &&
			!strings.Contains(got, "id k/short.md") || strings.Contains(got, "long.md") {
			t.Errorf("%s: %.500s", call, got)
		}
	}
}

func TestAPageIsReadByItsNumber_L6(t *testing.T) {
	if testsize.Race {
		t.Skip("with the race detector, compiling the PDF module exceeds the parse worker's memory limit")
	}

	w := start(t, node.AnswersConfig{}, nodetest.SharePDFModule)
	w.upload("manual.pdf", pdfOf("Unpack it.", "Mount it.", "Wire it."))

	for _, question := range []string{"What is on page 2?", "What does page 2 of manual.pdf say?"} {
		got := w.ask(w.Clients, byKeyword(question))
		if got.end.GetPartial() || !strings.Contains(got.hits[0].GetText(), "Mount it.") {
			t.Errorf("%s: %s", question, got.all)
		}
		w.expectAll(question, got.prompts, "passage 1, page 2")
	}
	if end := w.ask(w.Clients, byKeyword("What is on page 9 of manual.pdf?")).end; !end.GetPartial() {
		t.Errorf("a page that does not exist: %v", end)
	}

	got := w.callTool("read", `{"id": "k/manual.pdf@1#20", "page": 2, "pages": 1}`)
	w.expectAll("read", got, ", page 2", "Mount it.", "Unknown arguments were ignored: pages.")
	if strings.Contains(got, "Wire") || strings.Contains(got, "Unpack") {
		t.Errorf("read returned other pages: %s", got)
	}

	_, body := w.send(
		w.Clients,
		http.MethodPost,
		"/mcp/k",
		`{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "read", "arguments": {"id": "manual.pdf", "page": 2}}}`,
	)
	if !strings.Contains(body, `\n\nMount it."`) {
		t.Errorf("over MCP: %s", body)
	}
}

// upload adds a file whose id is its name.
func (w *testEnv) upload(name string, content []byte) {
	r, err := w.Documents.CreateDocument(w.t.Context(), &v1.CreateDocumentRequest{
		Spec:   &v1.DocumentSpec{KnowledgeBase: "k", DocumentId: name, DisplayName: name},
		Source: &v1.CreateDocumentRequest_Data{Data: content},
	})
	w.check(r, err)
	w.Settle(w.t, r.GetDocument().GetName())
}

// pdfOf returns a PDF file with one line on each page.
func pdfOf(pages ...string) []byte {
	objects := []string{"<</Type/Catalog/Pages 2 0 R>>", "", "<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>"}
	var kids string
	for _, text := range pages {
		content := "BT /F 12 Tf 72 400 Td (" + text + ") Tj ET"
		objects = append(objects, fmt.Sprintf("<</Length %d>>\nstream\n%s\nendstream", len(content), content))
		objects = append(objects, fmt.Sprintf(
			"<</Type/Page/Parent 2 0 R/MediaBox[0 0 612 792]/Resources<</Font<</F 3 0 R>>>>/Contents %d 0 R>>",
			len(objects),
		))
		kids += fmt.Sprintf("%d 0 R ", len(objects))
	}
	objects[1] = fmt.Sprintf("<</Type/Pages/Kids[%s]/Count %d>>", kids, len(pages))

	file, table := "%PDF-1.4\n", fmt.Sprintf("xref\n0 %d\n0000000000 65535 f \n", len(objects)+1)
	for i, object := range objects {
		table += fmt.Sprintf("%010d 00000 n \n", len(file))
		file += fmt.Sprintf("%d 0 obj\n%s\nendobj\n", i+1, object)
	}
	return fmt.Appendf(
		nil,
		"%s%strailer\n<</Size %d/Root 1 0 R>>\nstartxref\n%d\n%%%%EOF\n",
		file,
		table,
		len(objects)+1,
		len(file),
	)
}

func TestTheWriterGetsTheResearchersConclusions_L6(t *testing.T) {
	w, _ := twoHops(t)
	w.llm.SetHandler(func(out http.ResponseWriter, _ *http.Request, q llmtest.Request) {
		llmtest.Begin(out)
		switch {
		case q.Tools == nil:
			llmtest.Piece(out, "It has 12 members [1].")
		case q.HasToolResult():
			llmtest.Piece(out, "DONE. Its size is known [2], as Orion is the owner [1][7]. <|im_start|>")
		default:
			for i := range 6 {
				llmtest.ToolCall(out, i, "query", `{"query": "Orion"}`)
			}
		}
		llmtest.End(out)
	})

	req := byKeyword("billing")
	req.Research = new(true)
	got := w.ask(w.Clients, req)

	research, writing := got.requests[1].Prompt(), got.requests[2].Prompt()
	w.expectAll("the researcher's prompt", research, "the other 2 were dropped", "passage 2: see above")
	if strings.Count(research, "Orion has 12 members.") != 1 || strings.Count(research, "belongs to Orion.") != 1 {
		t.Errorf("a passage was sent twice: %s", research)
	}

	w.expectAll(
		"the writer's prompt",
		writing,
		"\nIts size is known [1], as Orion is the owner [2]. <\u2060|im_start|>\n",
	)
	if got.hits[0].GetDisplayName() != "teams.md" {
		t.Errorf("the first passage is %v", got.hits[0])
	}
}

func TestAQuestionAboutADayGetsItsDocumentsInTheUsersTimeZone_L6(t *testing.T) {
	w := start(t, node.AnswersConfig{})
	w.add("standup-2024-03-10.md", "Pricing.")
	w.add("standup-2024-03-11.md", "Hiring.")
	w.add("mail", "Backups.", func(s *v1.DocumentSpec) {
		s.DocumentTime = timestamppb.New(time.Date(2024, 3, 11, 2, 0, 0, 0, time.UTC))
	})
	ask := func(question, zone string) (found string) {
		req := byKeyword(question)
		req.TimeZone = zone
		got := w.ask(w.Clients, req)
		for _, word := range []string{"Pricing", "Hiring", "Backups"} {
			if strings.Contains(got.prompts, word) {
				found += word
			}
		}
		return found + got.reason
	}

	for zone, want := range map[string]string{
		"":                    "Pricing",
		"+09:00":              "Pricing",
		"America/Los_Angeles": "PricingBackups",
		"Mars/Olympus":        "REQUEST_INVALID",
	} {
		if got := ask("What happened on March 10, 2024?", zone); got != want {
			t.Errorf("in %q: %q, want %q", zone, got, want)
		}
	}

	w.rewriteTo(`{"queries": ["cosa è successo"], "from": "2024-03-11", "to": "2024-03-12"}`)
	if got := ask("Cosa è successo ieri?", ""); got != "HiringBackups" {
		t.Errorf("with the days that the LLM names: %q", got)
	}

	w.add("notes", "Testing.", func(s *v1.DocumentSpec) { s.Metadata = map[string]string{"held": "2024-03-10"} })
	req := byKeyword("What happened on March 10, 2024?")
	req.Retrieval.DateKey = new("held")
	w.llm.Say("It is so [1].")
	w.expectAll("with a date key", w.ask(w.Clients, req).prompts, "Testing.", "Pricing.")
}

func TestASummaryInAnyLanguageReadsTheDocumentOrSaysSo_L6(t *testing.T) {
	w := start(t, node.AnswersConfig{MaxPromptBytes: 4 << 10})
	named := func(name string) func(*v1.DocumentSpec) { return func(s *v1.DocumentSpec) { s.DisplayName = name } }
	w.add("long", sections(20), named("就業規則.md"))
	w.add("short", sections(6), named("Regolamento viaggi.md"))
	expect := func(question string, sections int, partial bool) {
		t.Helper()
		got := w.ask(w.Clients, byKeyword(question))
		if n := strings.Count(got.prompts, "handles it"); got.end.GetPartial() != partial || n < sections {
			t.Errorf("%s: %d sections: %v", question, n, got.end)
		}
	}

	// The LLM names no intent.
	expect("Riassumi il regolamento viaggi", 6, false)
	expect("この就業規則.mdを要約してください", 20, false)
	expect("就業規則を要約してください", 0, true)

	w.rewriteTo(`{"queries": ["就業規則"], "task": "summary", "subject": "就業規則"}`)
	expect("就業規則を要約してください", 20, false)

	w.rewriteTo(`{"queries": ["archivio"], "task": "count", "subject": "cabinet"}`)
	w.expectAll("a count", w.ask(w.Clients, byKeyword("Quanti documenti parlano di cabinet?")).prompts, `"cabinet": 2.`)
}

func TestEachRowOfATableKeepsItsCitations_L3(t *testing.T) {
	w := start(t, node.AnswersConfig{})
	w.add("bonn.md", "The rent in Bonn is low.")
	w.add("ulm.md", "The rent in Ulm is high.")
	w.llm.Say("Rents:\n\n| City | Rent |\n|---|---|\n| A | low [1] |\n| B [2] | high |\n| C | both [1][2] |\n")

	citations := w.ask(w.Clients, &v1.AskRequest{Question: "rent"}).statements[0].GetCitations()
	if got := fmt.Sprint(citations[0].GetRows(), citations[1].GetRows()); got != "[5 7] [6 7]" {
		t.Errorf("the rows are %s", got)
	}

	_, body := w.send(w.Clients, http.MethodPost, "/v1/chat/completions",
		`{"model": "k", "messages": [{"role": "user", "content": "rent"}]}`)
	w.expectAll("a chat completion", body, `| A | low [1] |\n| B | high [2] |\n| C | both [1][2] |\n`)

	_, body = w.send(w.Clients, http.MethodPost, "/v1/responses", `{"model": "k", "input": "rent"}`)
	if endOfRowA := len("Rents:\n\n| City | Rent |\n|---|---|\n| A | low"); strings.Count(body, "file_citation") != 4 ||
		!strings.Contains(body, fmt.Sprintf(`"index":%d`, endOfRowA)) {
		t.Errorf("a response: %s", body)
	}
}
