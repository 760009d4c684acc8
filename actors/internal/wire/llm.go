package wire

import (
	"granary.dev/granary/internal/domain/tenant"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// LLMOf converts the settings of an LLM.
func LLMOf(l *granaryv1.Llm) tenant.LLM {
	return tenant.LLM{
		Provider:        l.GetProvider(),
		URL:             l.GetUrl(),
		Model:           l.GetModel(),
		MaxTokens:       int(l.GetMaxTokens()),
		MaxPromptBytes:  int(l.GetMaxPromptBytes()),
		MaxImages:       int(l.GetMaxImages()),
		ReasoningEffort: l.GetReasoningEffort(),
	}
}

// LLMProto converts an LLM, without its key. It returns nil for nil.
func LLMProto(l *tenant.LLM) *granaryv1.Llm {
	if l == nil {
		return nil
	}
	return &granaryv1.Llm{
		Provider:        l.Provider,
		Url:             l.URL,
		Model:           l.Model,
		MaxTokens:       int32(l.MaxTokens),
		MaxPromptBytes:  int32(l.MaxPromptBytes),
		MaxImages:       int32(l.MaxImages),
		ReasoningEffort: l.ReasoningEffort,
		HasApiKey:       l.Key != "",
		UpdateTime:      Timestamp(l.Updated),
	}
}
