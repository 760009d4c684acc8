package answerer_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestMain(m *testing.M) { nodetest.Main(m) }

// testEnv is a node with the knowledge base "k", and a fake LLM.
type testEnv struct {
	*nodetest.Server
	t   testing.TB
	llm *llmtest.Server
}

func start(t testing.TB, config node.AnswersConfig, edit ...func(*node.Config)) *testEnv {
	w := startOn(t, config, edit...)
	w.CreateKB(t, "k")
	return w
}

// startOn creates no knowledge base, for a data directory that has it.
func startOn(t testing.TB, config node.AnswersConfig, edit ...func(*node.Config)) *testEnv {
	w := &testEnv{t: t, llm: llmtest.Start(t, "It is so [1].")}
	config.Provider = "openai"
	config.URL = w.llm.URL
	config.Model = "small"
	config.APIKeyFile = filepath.Join(t.TempDir(), "key")
	w.check(nil, os.WriteFile(config.APIKeyFile, []byte(llmtest.Key), 0o600))
	w.Server = nodetest.Start(t, append(edit, func(c *node.Config) { c.Answers, c.LogLevel = config, "warn" })...)
	return w
}

func (w *testEnv) check(_ any, err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// add adds a document whose id is its name.
func (w *testEnv) add(name, text string, edit ...func(*v1.DocumentSpec)) {
	w.t.Helper()
	spec := &v1.DocumentSpec{KnowledgeBase: "k", DocumentId: name, DisplayName: name}
	for _, e := range edit {
		e(spec)
	}
	r, err := w.Documents.CreateDocument(w.t.Context(), &v1.CreateDocumentRequest{
		Spec:   spec,
		Source: &v1.CreateDocumentRequest_Text{Text: text},
	})
	w.check(r, err)
	w.Settle(w.t, r.GetDocument().GetName())
}

func (w *testEnv) scoped(scope *v1.TokenScope) *nodetest.Clients {
	scope.KnowledgeBases = append(scope.KnowledgeBases, "k")
	r, err := w.Access.CreateScopedToken(w.t.Context(), &v1.CreateScopedTokenRequest{Scope: scope})
	w.check(r, err)
	return nodetest.Dial(w.t, w.URL, r.GetToken())
}

// exchange is everything that the caller and the LLM received for one question.
type exchange struct {
	order      string // a letter for each message: step, found, text or end
	all        string
	answerID   string
	hits       []*v1.Hit
	statements []*v1.AnswerStatement
	end        *v1.AnswerEnd
	reason     string // the error's reason
	requests   []llmtest.Request
	prompts    string
}

func (w *testEnv) ask(c *nodetest.Clients, req *v1.AskRequest) (out exchange) {
	if req.GetKnowledgeBases() == nil {
		req.KnowledgeBase = "k"
	}
	before := len(w.llm.Requests())
	stream, err := c.Answers.Ask(w.t.Context(), req)
	w.check(stream, err)
	defer stream.Close()
	for err == nil {
		var m *v1.AskResponse
		switch m, err = stream.Receive(); {
		case m.GetStep() != nil:
			out.order += "s"
		case m.GetFound() != nil:
			out.order, out.hits = out.order+"f", m.GetFound().GetHits()
			out.answerID = m.GetAnswerId()
		case m.GetStatement() != nil:
			out.order, out.statements = out.order+"t", append(out.statements, m.GetStatement())
		case m.GetEnd() != nil:
			out.order, out.end = out.order+"e", m.GetEnd()
		}
		out.all += m.String() + "\n"
	}
	if !errors.Is(err, io.EOF) {
		out.reason = inprocess.ProblemOf(err).Reason
	}
	out.requests = w.llm.Requests()[before:]
	for _, r := range out.requests {
		out.prompts += r.Prompt()
	}
	return out
}

// script makes the LLM call one tool in each round, choose the passage that it got last, and answer with text.
func (w *testEnv) script(text string, calls ...[2]string) {
	number := regexp.MustCompile(`passage (\d+)`)
	w.llm.SetHandler(func(out http.ResponseWriter, _ *http.Request, q llmtest.Request) {
		llmtest.Begin(out)
		switch round := len(q.Messages)/2 - 1; {
		case q.Tools == nil:
			llmtest.Piece(out, text)
		case round < len(calls):
			llmtest.ToolCall(out, 0, calls[round][0], calls[round][1])
		default:
			llmtest.Piece(out, "DONE ["+number.FindString(q.Messages[len(q.Messages)-1].Content)+"]")
		}
		llmtest.End(out)
	})
}

// send makes a request to the OpenAI-compatible API, and returns the status and the body.
func (w *testEnv) send(c *nodetest.Clients, method, path, body string) (int, string) {
	req, err := http.NewRequestWithContext(w.t.Context(), method, w.URL+path, strings.NewReader(body))
	w.check(req, err)
	req.Header.Set("Authorization", "Bearer "+c.Token)
	req.Header.Set("Content-Type", "application/json")
	req.Close = true
	res, err := http.DefaultClient.Do(req)
	w.check(res, err)
	defer res.Body.Close()
	data, err := io.ReadAll(res.Body)
	w.check(data, err)
	return res.StatusCode, string(data)
}

// sections returns a document with n sections of about 400 bytes.
func sections(n int) (text string) {
	for i := range n {
		text += fmt.Sprintf("## Rule %d\n\nDesk D%d handles it. %s\n\n",
			i, i, strings.Repeat("Records are kept in the cabinet and shown on request. ", 7))
	}
	return text
}
