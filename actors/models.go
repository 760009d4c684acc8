package actors

import "granary.dev/granary/internal/domain/kb"

// of returns what the parts of a knowledge base share: d, with the embedder that it has,
// because vectors of two models cannot be compared. A model that this node does not
// have any more is replaced by the one it has.
func (d *Deps) of(k *kb.KB) *Deps {
	if d.former != nil && k.Model() == "" {
		return d.former
	}
	return d.with(k.Model())
}

// with returns the same for a model.
func (d *Deps) with(model string) *Deps {
	if d.former != nil && model == d.Former.Model() {
		return d.former
	}
	return d
}

// withFormer makes the [Deps] of knowledge bases that have the former model.
func (d *Deps) withFormer() {
	if d.Former != nil {
		former := *d
		former.Embedder, former.Second, former.Outage = d.Former, nil, nil
		d.former = &former
	}
}

// knownModel reports whether this node offers a model. Nodes of the first release have the
// former one only.
func (d *Deps) knownModel(model string) bool {
	return model == d.Embedder.Model() && (d.Former == nil || d.newest()) || d.Former != nil && model == d.Former.Model()
}

// builtIn is the lowest configuration layer of this node.
func (d *Deps) builtIn() kb.Config { return kb.BuiltIn(d.Embedder.Model()) }

// newModel is the model that a knowledge base with these settings is made with.
func (g *kbGrain) newModel(own kb.Config) string {
	if m := kb.Resolve(g.deps.builtIn(), g.work.settings.config, own, kb.Config{}).Model; g.deps.knownModel(m) {
		return m
	}
	return g.deps.Embedder.Model()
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
