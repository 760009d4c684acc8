package answerer_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const hoursQuestion = "When is the office open?"

// startForTenantLLMs starts a node that has an LLM and a document, and lets tenants reach the test's servers.
func startForTenantLLMs(t *testing.T, edit ...func(*node.Config)) *testEnv {
	w := start(t, node.AnswersConfig{}, append(edit, func(c *node.Config) { c.Fetch.AllowLoopback = true })...)
	w.add("hours", "The office is open from 8 to 18.")
	return w
}

func setLLMRequest(url string, key *string) *v1.SetLlmRequest {
	return &v1.SetLlmRequest{Llm: &v1.Llm{Provider: "openai", Url: url, Model: "own"}, ApiKey: key}
}

func (w *testEnv) connect(c *nodetest.Clients, llm *llmtest.Server) {
	w.t.Helper()
	w.check(c.LLMs.SetLlm(w.t.Context(), setLLMRequest(llm.URL, new(llmtest.Key))))
}

// answerOf asks hoursQuestion, and returns the text of the answer or the reason of its error.
func (w *testEnv) answerOf(c *nodetest.Clients) (text string) {
	got := w.ask(c, &v1.AskRequest{Question: hoursQuestion})
	for _, s := range got.statements {
		text += s.GetText()
	}
	return text + got.reason
}

func (w *testEnv) wantAnswer(c *nodetest.Clients, want string) {
	w.t.Helper()
	if got := w.answerOf(c); !strings.Contains(got, want) {
		w.t.Errorf("the answer is %q, want %q", got, want)
	}
}

// startEcho starts a provider that rejects every key and quotes it. It returns the Authorization headers so far.
func startEcho(t *testing.T) (url string, received func() string) {
	var mu sync.Mutex
	var headers []string
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		headers = append(headers, "<"+r.Header.Get("Authorization")+">")

		key := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		body := fmt.Sprintf(`{"error":{"message":"Unknown key %s","code":%[1]q}}`, key)
		http.Error(w, body, http.StatusUnauthorized)
	}))
	t.Cleanup(s.Close)

	return s.URL, func() string {
		mu.Lock()
		defer mu.Unlock()
		return strings.Join(headers, "")
	}
}

func TestM6_EachQuestionGoesToTheLLMThatIsConnected(t *testing.T) {
	w := startForTenantLLMs(t)
	w.wantAnswer(w.Clients, "It is so")

	w.connect(w.Clients, llmtest.Start(t, "First [1]."))
	w.wantAnswer(w.Clients, "First")
	w.connect(w.Clients, llmtest.Start(t, "Second [1]."))
	w.wantAnswer(w.Clients, "Second")
	w.Restart()
	w.wantAnswer(w.Clients, "Second")

	w.check(w.LLMs.DeleteLlm(t.Context(), &v1.DeleteLlmRequest{}))
	w.wantAnswer(w.Clients, "It is so")
}

func TestM6_EveryUseOfTheLLMFollowsTheTenantAndIsOutsideItsQuota(t *testing.T) {
	w := startForTenantLLMs(t)
	own := llmtest.Start(t, "Own [1].")
	w.connect(w.Clients, own)
	w.check(w.Operator.Admin.UpdateTenant(t.Context(), &v1.UpdateTenantRequest{
		Name:           "dev",
		LimitOverrides: &v1.TenantLimits{LlmTokensPerDay: 1},
	}))
	public, err := w.Access.CreatePublicKey(t.Context(), &v1.CreatePublicKeyRequest{
		KnowledgeBase: "k",
		Limits:        &v1.PublicKeyLimits{AnswersPerDay: 5},
	})
	w.check(public, err)

	for name, use := range map[string]struct {
		call     func()
		requests int
	}{
		"rewrite": {func() {
			w.ask(w.Clients, &v1.AskRequest{Question: "And when is it open on Monday?", History: []*v1.Turn{{Question: hoursQuestion}}})
		}, 2},
		"research": {func() { w.ask(w.Clients, &v1.AskRequest{Question: hoursQuestion, Research: new(true)}) }, 2},
		"widget":   {func() { w.answerOf(nodetest.Dial(t, w.URL, public.GetApiKey().GetPublicKey().GetKey())) }, 1},
		"chat completions": {func() {
			w.send(w.Clients, http.MethodPost, "/v1/chat/completions",
				`{"model":"k","messages":[{"role":"user","content":"`+hoursQuestion+`"}]}`)
		}, 1},
		"evaluation": {func() {
			stream, err := w.Quality.TestAnswers(t.Context(), &v1.TestAnswersRequest{
				KnowledgeBase: "k",
				Questions:     []*v1.TestQuestion{{Query: hoursQuestion, Phrase: "8 to 18"}},
			})
			w.check(stream, err)
			defer stream.Close()
			w.check(stream.Receive())
		}, 1},
	} {
		before := len(own.Requests())
		use.call()
		if got := len(own.Requests()) - before; got < use.requests {
			t.Errorf("%s: the tenant's LLM got %d requests, want at least %d", name, got, use.requests)
		}
	}
	if n := len(w.llm.Requests()); n > 0 {
		t.Errorf("the server's LLM got %d requests", n)
	}

	// The one token of the quota is still there, and the server's LLM uses it up.
	w.check(w.LLMs.DeleteLlm(t.Context(), &v1.DeleteLlmRequest{}))
	w.wantAnswer(w.Clients, "It is so")
	w.wantAnswer(w.Clients, apierror.ReasonLLMTokenLimit)
	w.connect(w.Clients, own)
	w.wantAnswer(w.Clients, "Own")
}

func TestM6_NoKeyGoesToAnotherAddress(t *testing.T) {
	w := startForTenantLLMs(t)
	w.connect(w.Clients, llmtest.Start(t, "Own [1]."))
	echo, received := startEcho(t)

	_, setErr := w.LLMs.SetLlm(t.Context(), setLLMRequest(echo, nil))
	_, testErr := w.LLMs.TestLlm(t.Context(), &v1.TestLlmRequest{Llm: setLLMRequest(echo, nil).GetLlm()})
	for _, err := range []error{setErr, testErr} {
		if inprocess.ProblemOf(err).Reason != apierror.ReasonLLMKeyRequired {
			t.Errorf("a new address without a key: %v", err)
		}
	}

	// Neither the previous key nor the server's stands in for an empty one.
	w.check(w.LLMs.SetLlm(t.Context(), setLLMRequest(echo, new(""))))
	w.wantAnswer(w.Clients, apierror.ReasonAnswersUnavailable)
	if got := received(); got != "<>" {
		t.Errorf("the new address received %s", got)
	}
	if len(w.llm.Requests()) > 0 {
		t.Error("the question went to the server's LLM after the tenant's failed")
	}
}

func TestM6_TheKeyIsNeverShownAgain(t *testing.T) {
	const key = "sk-Tenant0123456789"
	var data string
	w := startForTenantLLMs(t, func(c *node.Config) { data = c.Data })
	echo, _ := startEcho(t)

	set, err := w.LLMs.SetLlm(t.Context(), setLLMRequest(echo, new(key)))
	w.check(set, err)
	got, err := w.LLMs.GetLlm(t.Context(), &v1.GetLlmRequest{})
	w.check(got, err)
	tested, err := w.LLMs.TestLlm(t.Context(), &v1.TestLlmRequest{})
	w.check(tested, err)
	if f := tested.GetFailure(); f.GetProviderStatus() != 401 || f.GetProviderMessage() != "Unknown key [redacted]" {
		t.Errorf("the test shows %v", tested)
	}
	_, failure := w.send(w.Clients, http.MethodPost, "/v1/chat/completions",
		`{"model":"k","messages":[{"role":"user","content":"`+hoursQuestion+`"}]}`)
	if shown := fmt.Sprint(set, got, tested, failure); strings.Contains(shown, key) || !got.GetLlm().GetHasApiKey() {
		t.Errorf("the responses are %s", shown)
	}
	if !w.Logged("failed to generate an answer") || w.Logged(key) {
		t.Error("the log lacks the failure, or has the key")
	}

	found := false
	err = auditchain.Export(t.Context(), w.Store(), nil, "dev", true, func(item auditchain.Item) error {
		if e := item.Event; e != nil {
			found = found || e.Type == "tenant.llm_set"
			if strings.Contains(string(e.Data), key) {
				t.Errorf("the audit log exports the key in %s", e.Type)
			}
		}
		return nil
	})
	if err != nil || !found {
		t.Errorf("the audit log lacks the change: %v", err)
	}

	// The audit records of calls are not encrypted, so this covers them too.
	w.Stop()
	w.check(nil, filepath.WalkDir(data, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		if bytes.Contains(content, []byte(key)) {
			t.Errorf("%s has the key", path)
		}
		return err
	}))
}

func TestM6_AFailingLLMOpensOnlyItsTenantsCircuitBreaker(t *testing.T) {
	w := startForTenantLLMs(t)
	other := w.otherTenant()
	shared := llmtest.Start(t, "")
	shared.SetHandler(func(out http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
		out.Header().Set("Retry-After", "3600") // so that the client does not wait for a retry
		out.WriteHeader(http.StatusInternalServerError)
	})
	w.connect(w.Clients, shared)

	const failuresToOpen = 5
	for range failuresToOpen {
		w.wantAnswer(w.Clients, apierror.ReasonAnswersUnavailable)
	}
	shared.Say("Recovered [1].")
	w.wantAnswer(w.Clients, apierror.ReasonAnswersUnavailable)

	w.wantAnswer(other, "It is so")
	w.connect(other, shared)
	w.wantAnswer(other, "Recovered")

	w.connect(w.Clients, shared)
	w.wantAnswer(w.Clients, "Recovered")
}

// otherTenant creates a second tenant with the same document.
func (w *testEnv) otherTenant() *nodetest.Clients {
	created, err := w.Operator.Admin.CreateTenant(
		w.t.Context(),
		&v1.CreateTenantRequest{TenantId: "other", CreateAdminKey: true},
	)
	w.check(created, err)

	c := nodetest.Dial(w.t, w.URL, created.GetAdminKeySecret())
	c.CreateKB(w.t, "k")
	c.Settle(w.t, c.AddText(w.t, "k", "hours", "The office is open from 8 to 18.").GetName())
	return c
}

func TestM6_AnOperatorCanForbidTenantsLLMs(t *testing.T) {
	var data string
	w := startForTenantLLMs(t, func(c *node.Config) { data = c.Data })
	own := llmtest.Start(t, "Own [1].")
	w.connect(w.Clients, own)
	w.Stop()

	w = startOn(t, node.AnswersConfig{ForbidTenantLLMs: true}, func(c *node.Config) { c.Data = data })
	w.wantAnswer(w.Clients, "It is so")
	_, setErr := w.LLMs.SetLlm(t.Context(), setLLMRequest(own.URL, nil))
	_, testErr := w.LLMs.TestLlm(t.Context(), &v1.TestLlmRequest{})
	for _, err := range []error{setErr, testErr} {
		if inprocess.ProblemOf(err).Reason != apierror.ReasonTenantLLMForbidden {
			t.Errorf("got %v", err)
		}
	}
	if got, err := w.LLMs.GetLlm(
		t.Context(),
		&v1.GetLlmRequest{},
	); err != nil || !got.GetForbidden() ||
		got.GetLlm() == nil {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestM6_InvalidSettingsAndRefusedAddressesAreNotStored(t *testing.T) {
	w := start(t, node.AnswersConfig{}) // its guard does not allow the port of the test's LLM
	for want, llm := range map[string]*v1.Llm{
		"--allow-loopback":  {Provider: "openai", Url: w.llm.URL, Model: "own"},
		"unknown provider":  {Provider: "other", Url: w.llm.URL, Model: "own"},
		"model is required": {Provider: "openai", Url: w.llm.URL},
		"query parameters":  {Provider: "openai", Url: w.llm.URL + "?key=1", Model: "own"},
	} {
		_, err := w.LLMs.SetLlm(t.Context(), &v1.SetLlmRequest{Llm: llm})
		if inprocess.ProblemOf(err).Reason != apierror.ReasonLLMInvalid || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
