package settings

// AssistantConfig configures the chat assistant. It is not part of [Effective], which every search returns to its
// caller: end users must not read the instructions.
type AssistantConfig struct {
	Instructions     *string `json:"instructions,omitempty"`
	Greeting         *string `json:"greeting,omitempty"`
	StarterQuestions *string `json:"starter_questions,omitempty"` // one per line
}

// ResolveAssistant lays a knowledge base's settings over its tenant's. It also returns the layer of each that is set.
func ResolveAssistant(tenant, own AssistantConfig) (AssistantConfig, map[string]Layer) {
	sources := make(map[string]Layer)
	pick := func(path string, inherited, value *string) *string {
		if value != nil {
			sources[path] = LayerKB
			return value
		}
		if inherited != nil {
			sources[path] = LayerTenant
		}
		return inherited
	}
	return AssistantConfig{
		Instructions:     pick("assistant.instructions", tenant.Instructions, own.Instructions),
		Greeting:         pick("assistant.greeting", tenant.Greeting, own.Greeting),
		StarterQuestions: pick("assistant.starter_questions", tenant.StarterQuestions, own.StarterQuestions),
	}, sources
}
