package answers

import (
	"testing"

	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

type anyLLM struct{ TenantLLMs }

func (anyLLM) Normalize(*v1.Llm) error { return nil }

func TestH3_TheMessagesAPIWaitsForTheEndOfAnUpgrade(t *testing.T) {
	upgrading := &service.Backend{Allows: func(f kb.Feature) bool { return f != kb.FeatureMessagesAPI }}
	s := llms{&base{Backend: upgrading, cfg: Config{TenantLLMs: anyLLM{}}}}

	_, err := s.SetLlm(t.Context(), &v1.SetLlmRequest{Llm: &v1.Llm{Provider: "anthropic", Model: "m"}})
	if !apierror.Is(err, apierror.ReasonUpgradeUnfinished) {
		t.Errorf("got %v", err)
	}
}
