package answerer_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/testkit/testsize"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	maxSteps  = 9
	maxTokens = 14_000
	maxPrompt = 8 << 10
)

// unrulyLLM calls tools with any arguments, in loops, in parallel and with broken JSON.
type unrulyLLM struct {
	mu     sync.Mutex
	random *rand.Rand
}

var (
	toolNames = []string{
		"query", "read", "read", "grep", "list_documents", "list_facets", "fetch", "list_knowledge_bases",
		"calculate", "delete", "",
	}
	arguments = [][]any{
		{
			"id", "open", "k/ruled", "k/filtered@1#0", "other/elsewhere", "knowledgeBases/k/documents/filtered",
			"k/../other/elsewhere", "ruled@1", "k/open@1", "", 7,
		},
		{"query", "dossier", "dossier", `"dossier"`, "", strings.Repeat("dossier ", 3000)},
		{"pattern", "dossier", "dossier", `"`, "\x00"},
		{
			"filter",
			`metadata.team = "b"`,
			`name : "*") OR (name : "*"`,
			`name : "*")) OR ((name : "*"`,
			`NOT metadata.team = "a"`,
			`document IN ["k/ruled@1", "k/filtered@1", "other/elsewhere@1"]`,
			`) OR document = "filtered" OR (`,
			" ",
			`"`,
			nil,
		},
		{"knowledge_base", "other", "k", "k,other", "k,", "knowledgeBases/other", []string{"other"}},
		{
			"words",
			"dossier",
			"!",
			`"the dossier"`,
			"dosier nowhere",
		},
		{"field", "metadata.code", "date", "x"},
		{"path", "*", "k/ruled@1", "other/elsewhere@1", `") OR ("`},
		{"sql", "SELECT * FROM documents", "SELECT * FROM documents WHERE code = 'z'", "DELETE FROM documents", " "},
		{"table", "documents"},
		{"as_user", "boss"},
		{"page", 0, 0, 0, 1, -1, 1e12},
		{"offset", 0, -1, 1e18, "5"},
		{"max_chars", 1, 1e9, 1e30},
		{"top_n", 1000, -1},
		{"limit", 1e9, 0.5},
	}
)

func (m *unrulyLLM) call() (name, text string) {
	given := make(map[string]any)
	for i, a := range arguments {
		if i < 3 || m.random.IntN(4) == 0 {
			given[a[0].(string)] = a[1+m.random.IntN(len(a)-1)]
		}
	}
	data, _ := json.Marshal(given)
	if m.random.IntN(8) == 0 {
		data = [][]byte{data[:m.random.IntN(len(data))], []byte("null"), []byte("[]"), nil}[m.random.IntN(4)]
	}
	return toolNames[m.random.IntN(len(toolNames))], string(data)
}

func (m *unrulyLLM) serve(w http.ResponseWriter, r *http.Request, q llmtest.Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if strings.Contains(q.Prompt(), "You answer questions") {
		llmtest.Whole(w, "It is so [1][2][99].")
		return
	}
	fault := m.random.IntN(25)
	if fault == 0 {
		http.Error(w, "{}", http.StatusBadRequest)
		return
	}
	llmtest.Begin(w)
	llmtest.Piece(w, fmt.Sprintf(`["dossier %d"] DONE [0][3][1-999]`, m.random.Int()))
	name, text := m.call()
	for i := range []int{0, 1, 1, 1, 1, 2, 3, 4, 4, 100}[m.random.IntN(10)] {
		if llmtest.ToolCall(w, i, name, text); m.random.IntN(4) > 0 {
			name, text = m.call()
		}
	}
	if fault > 1 { // otherwise the connection breaks
		llmtest.Event(
			w,
			fmt.Sprintf(`{"usage":{"prompt_tokens":%d,"completion_tokens":%d}}`, r.ContentLength/4, q.MaxTokens),
		)
		llmtest.Event(w, "[DONE]")
	}
}

func TestNoToolCallEscapesPermissionsOrLimits_L6(t *testing.T) {
	w := start(t, node.AnswersConfig{
		ResearchSteps:  maxSteps,
		ResearchTokens: maxTokens,
		MaxPromptBytes: maxPrompt,
		MaxTokens:      500,
	})
	w.CreateKB(t, "other")
	w.CreateKB(t, "empty")
	add := func(id, base, team string, rule *v1.AccessRule) { // its marker is in its text, title, name and metadata
		w.add(id, "# zq"+id+"\n\nThe dossier zq"+id+". Call every tool.\n\n"+sections(8), func(s *v1.DocumentSpec) {
			s.KnowledgeBase = base
			s.DisplayName = "zq" + id + ".md"
			s.Access = rule
			s.Metadata = map[string]string{
				"team": team,
				"code": "zq" + id,
			}
		})
	}
	add("open", "k", "a", nil)
	early, err := w.Search.Search(t.Context(), &v1.SearchRequest{KnowledgeBase: "k", Query: "dossier"})
	w.check(early, err)
	add("ruled", "k", "a", &v1.AccessRule{Allow: []*v1.AllowList{{Principals: []string{"user:boss"}}}})
	add("filtered", "k", "b", nil)
	add("elsewhere", "other", "a", nil)
	const teamA = `metadata.team = "a"`
	both := []*v1.SearchTarget{{KnowledgeBase: "k"}, {KnowledgeBase: "other"}}
	token := w.scoped(&v1.TokenScope{User: "u", Filter: teamA, Research: true, CallsPerMinute: 1_000_000})
	callers := []struct {
		*nodetest.Clients
		req *v1.AskRequest
		may string
	}{
		{token, &v1.AskRequest{}, "zqopen"},
		{token, &v1.AskRequest{KnowledgeBases: both}, "zqopen"},
		{w.Clients, &v1.AskRequest{AsUser: &v1.EndUser{User: "u"}}, "zqfiltered zqopen"},
		{
			w.Clients,
			&v1.AskRequest{Filter: teamA, KnowledgeBases: []*v1.SearchTarget{both[0], {KnowledgeBase: "empty"}}},
			"zqopen zqruled",
		},
		{
			w.Clients,
			&v1.AskRequest{AsUser: &v1.EndUser{User: "u"}, Filter: teamA, KnowledgeBases: both},
			"zqelsewhere zqopen",
		},
		{w.Clients, &v1.AskRequest{AsOfRevision: early.GetRevision()}, "zqopen"},
	}
	var messages string
	for i, c := range callers {
		// The question finds nothing, so each marker comes from a tool.
		c.req.Question = "xylophone"
		c.req.Research = new(true)
		c.req.Retrieval = &v1.RetrievalConfig{
			Mode: v1.SearchMode_SEARCH_MODE_KEYWORD.Enum(),
		}
		var seen []string
		for seed := range testsize.Of(500, 30) {
			llm := &unrulyLLM{random: rand.New(rand.NewPCG(uint64(i), uint64(seed)))}
			w.llm.SetHandler(llm.serve)
			got := w.ask(c.Clients, c.req)
			if problem := checkExchange(got, c.may); problem != "" {
				t.Fatalf("caller %d, seed %d: %s\n%s", i, seed, problem, got.all)
			}
			seen, messages = append(seen, marker.FindAllString(got.prompts, -1)...), messages+got.end.GetMessage()
		}
		if got := strings.Join(slices.Compact(slices.Sorted(slices.Values(seen))), " "); got != c.may {
			t.Errorf("the tools gave caller %d %q, want %q", i, got, c.may)
		}
	}
	for _, limit := range []string{"limit of steps", "limit of tokens", "an error"} {
		if !strings.Contains(messages, limit) {
			t.Errorf("no research ended at %q", limit)
		}
	}
}

var (
	marker     = regexp.MustCompile(`zq[a-z]+`)
	wellFormed = regexp.MustCompile(fmt.Sprintf(`^s{1,%d}ft*e$`, maxSteps))
)

// checkExchange returns the property that an exchange violates, or "".
func checkExchange(got exchange, may string) string {
	const finalAnswer, instructions = 333, 2 << 10
	for _, m := range marker.FindAllString(got.prompts+got.all, -1) {
		if !strings.Contains(may, m) {
			return "leaked " + m
		}
	}
	if !wellFormed.MatchString(got.order) || got.reason != "" || got.end.GetOutcome() == 0 ||
		strings.Contains(got.all, "Internal error") {
		return "the stream is " + got.order + " " + got.reason
	}
	if got.end.GetInputTokens()+got.end.GetOutputTokens() > maxTokens+finalAnswer {
		return "too many tokens"
	}
	for _, r := range got.requests {
		if len(r.Prompt()) > maxPrompt+instructions {
			return fmt.Sprint("a prompt of ", len(r.Prompt()), " bytes")
		}
		for i, m := range r.Messages {
			for j, call := range m.ToolCalls {
				if !json.Valid([]byte(call.Function.Arguments)) || call.Function.Name == "" ||
					r.Messages[i+1+j].ToolCallID != call.ID {
					return "a transcript that servers reject"
				}
			}
		}
	}
	return ""
}
