package settings

// AssistantConfig configures the chat assistant. It is not part of [Effective], which every search returns to its
// caller: end users must not read the instructions.
type AssistantConfig struct {
	Instructions     *string `json:"instructions,omitempty"`
	Greeting         *string `json:"greeting,omitempty"`
	StarterQuestions *string `json:"starter_questions,omitempty"` // one per line
	Refusal          *string `json:"refusal,omitempty"`
}

// ResolveAssistant lays a knowledge base's settings over its tenant's. It also returns the layer of each that is set.
func ResolveAssistant(tenant, own AssistantConfig) (AssistantConfig, map[string]Layer) {
	resolved, sources := resolveGroup(assistantDescriptors, layers{{}, {Assistant: tenant}, {Assistant: own}})
	return resolved.Assistant, sources
}
