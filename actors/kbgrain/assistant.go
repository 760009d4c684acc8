package kbgrain

import (
	"strings"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/settings"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// assistant returns the effective settings of the assistant, and the layer of each.
func (s *tenantSettings) assistant() (*granaryv1.AssistantConfig, map[string]settings.Layer) {
	config, sources := settings.ResolveAssistant(s.current.config.Assistant, s.kb.Config().Assistant)
	return wire.AssistantProto(config), sources
}

// addAssistant completes the effective configuration of the knowledge base.
func (s *tenantSettings) addAssistant(e *granaryv1.EffectiveConfig) {
	config, sources := s.assistant()
	e.Config.Assistant = config
	for path, layer := range sources {
		e.Sources[path] = granaryv1.ConfigLayer(layer)
	}
}

func getAssistant(g *kbGrain, _ *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	if err := g.kb.Exists(); err != nil {
		return wire.ErrorReply(err)
	}
	config, _ := g.work.settings.assistant()
	shown := &granaryv1.GetAssistantResponse{
		DisplayName: g.kb.DisplayName(),
		Greeting:    config.GetGreeting(),
		Research:    g.work.settings.effective(settings.Config{}).Research,
	}
	for line := range strings.Lines(config.GetStarterQuestions()) {
		if question := strings.TrimSpace(line); question != "" {
			shown.StarterQuestions = append(shown.StarterQuestions, question)
		}
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Assistant{
		Assistant: &nodev1.Assistant{
			Shown:        shown,
			Instructions: config.GetInstructions(),
			Refusal:      config.GetRefusal(),
		},
	}}
}
