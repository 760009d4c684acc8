package doctor

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/service"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestAModelWithoutToolCallsIsAWarning_L6(t *testing.T) {
	model := llmtest.Start(t, "A test [1].")
	check := LLM(
		llm.Config{Provider: llm.OpenAI, BaseURL: model.URL, Model: "gpt-6-luna", APIKey: service.Secret(llmtest.Key)},
	)

	r := &Report{Check: check}
	check.Run(t.Context(), r)
	if len(r.findings) != 1 || r.findings[0].GetSeverity() != v1.FindingSeverity_FINDING_SEVERITY_WARNING {
		t.Errorf("findings: %v", r.findings)
	}
}

func TestAModelThatGetsImagesMustReadOne_K8(t *testing.T) {
	for reply, warnings := range map[string]int{"Green [1].": 0, "I see no image [1].": 1} {
		model := llmtest.Start(t, "")
		model.CallTool("query", `{"query": "test"}`, reply)
		check := LLM(llm.Config{
			Provider:  llm.OpenAI,
			BaseURL:   model.URL,
			Model:     "gpt-6-luna",
			APIKey:    service.Secret(llmtest.Key),
			MaxImages: 3,
		})

		r := &Report{Check: check}
		check.Run(t.Context(), r)
		if len(r.findings) != warnings {
			t.Errorf("%q: %v", reply, r.findings)
		}
	}
}

func TestAFailedCheckQuotesTheServiceWithoutTheKey_L3(t *testing.T) {
	const message = `"No allowance\nfor ` + llmtest.Key + `"`
	key := service.Secret(llmtest.Key)

	for status, body := range map[int]string{400: `{"error":{"message":` + message + `}}`, 403: `{"detail":` + message + `}`} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, body, status)
		}))
		t.Cleanup(server.Close)

		for _, f := range Run(t.Context(), []Check{
			LLM(llm.Config{Provider: llm.OpenAI, BaseURL: server.URL, Model: "m", APIKey: key}),
			Embedding(embed.RemoteConfig{Service: embed.OpenAI, BaseURL: server.URL, Model: "m", Dims: 8, APIKey: key}),
		}, nil) {
			if !strings.HasSuffix(f.GetMessage(), "No allowance for [redacted]") {
				t.Errorf("status %d: %v", status, f)
			}
		}
	}
}
