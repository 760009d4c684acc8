package doctor

import (
	"testing"

	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline/service"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestAModelWithoutToolCallsIsAWarning_L6(t *testing.T) {
	model := llmtest.Start(t, "A test [1].")
	check := LLM(
		llm.Config{Provider: llm.OpenAI, BaseURL: model.URL, Model: "m", APIKey: service.Secret(llmtest.Key)},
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
			Model:     "m",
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
