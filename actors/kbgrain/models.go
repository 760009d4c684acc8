package kbgrain

import (
	"granary.dev/granary/internal/domain/kb"
)

// newModel is the model that a knowledge base with these settings is made with.
func (g *kbGrain) newModel(own kb.Config) string {
	if m := kb.Resolve(g.cfg.Models.BuiltInConfig(), g.work.settings.config, own, kb.Config{}).Model; g.cfg.Models.Offers(m) {
		return m
	}
	return g.cfg.Models.Default.Name()
}

// effective decides every setting.
func (g *kbGrain) effective(call kb.Config) kb.Effective { return g.settled()(call) }

// settled decides every setting of calls by what holds now, also on other goroutines. The
// tenant's default model is for new knowledge bases.
func (g *kbGrain) settled() func(call kb.Config) kb.Effective {
	model, tenant, own := g.servingModel(), g.work.settings.config, g.kb.Config()
	for _, layer := range []*kb.Config{&tenant, &own} {
		if m := layer.Embedding.Model; m != nil && *m != model {
			layer.Embedding.Model = nil // its own: what it names is being built
		}
	}
	return func(call kb.Config) kb.Effective { return kb.Resolve(kb.BuiltIn(model), tenant, own, call) }
}
