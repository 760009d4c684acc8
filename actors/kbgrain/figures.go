package kbgrain

import (
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/settings"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// figures returns the effective settings for figures, and the layer of each.
func (s *tenantSettings) figures() (settings.FiguresConfig, map[string]settings.Layer) {
	return settings.ResolveFigures(s.current.config.Figures, s.kb.Config().Figures)
}

// maxDescriptions returns how many pictures of a document the LLM describes.
func (s *tenantSettings) maxDescriptions() int {
	config, _ := s.figures()
	return config.DescriptionLimit()
}

// readsOnlyScans reports whether OCR skips illustrations.
func (s *tenantSettings) readsOnlyScans() bool {
	config, _ := s.figures()
	return !*config.OCR
}

// addFigures completes the effective configuration of the knowledge base.
func (s *tenantSettings) addFigures(e *granaryv1.EffectiveConfig) {
	config, sources := s.figures()
	e.Config.Figures = wire.ConfigProto(settings.Config{Figures: config}).GetFigures()
	for path, layer := range sources {
		e.Sources[path] = granaryv1.ConfigLayer(layer)
	}
}
