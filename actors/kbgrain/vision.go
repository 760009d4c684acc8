package kbgrain

import (
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/settings"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// vision returns which pages of a document the LLM reads.
func (s *tenantSettings) vision() ingest.Vision {
	config, _ := settings.ResolveVision(s.current.config.Vision, s.kb.Config().Vision)
	if *config.Pages == settings.VisionNone {
		return ingest.Vision{}
	}
	return ingest.Vision{MaxPages: *config.MaxPages, AllPages: *config.Pages == settings.VisionAll}
}

// addVision completes the effective configuration of the knowledge base.
func (s *tenantSettings) addVision(e *granaryv1.EffectiveConfig) {
	config, sources := settings.ResolveVision(s.current.config.Vision, s.kb.Config().Vision)
	e.Config.Vision = wire.ConfigProto(settings.Config{Vision: config}).GetVision()
	for path, layer := range sources {
		e.Sources[path] = granaryv1.ConfigLayer(layer)
	}
}
