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
	inherited := Config{Assistant: tenant}
	overrides := Config{Assistant: own}

	var resolved Config
	sources := make(map[string]Layer)
	for _, d := range assistantDescriptors {
		if _, isSet := d.get(&overrides); isSet {
			d.copy(&resolved, &overrides)
			sources[d.name()] = LayerKB
		} else if _, isSet := d.get(&inherited); isSet {
			d.copy(&resolved, &inherited)
			sources[d.name()] = LayerTenant
		}
	}
	return resolved.Assistant, sources
}
