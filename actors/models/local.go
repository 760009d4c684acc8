package models

import (
	"log/slog"
	"maps"
	"slices"
	"sync"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/service"
)

// LocalConfig lists the downloaded models of a node.
type LocalConfig struct {
	Embedders []Embedder // their ids have the form of [embed.LocalID]
	Initial   string     // id of the model for new knowledge bases; "": the built-in model
}

// Local is the set of downloaded models. A nil *Local is empty.
type Local struct {
	interim *Model
	format  func() int
	log     *slog.Logger

	mu      sync.RWMutex
	byName  map[string]*Model // by id, and by the name without its fingerprint
	first   *Model            // for new knowledge bases; may be nil
	missing map[string]*Model
}

// NewLocal returns the set of the configured models. format returns the stored format that may be written.
func NewLocal(c LocalConfig, interim Embedder, format func() int, log *slog.Logger) *Local {
	l := &Local{
		byName:  make(map[string]*Model),
		missing: make(map[string]*Model),
		interim: &Model{Embedder: interim},
		format:  format,
		log:     log,
	}
	for _, e := range c.Embedders {
		l.add(e)
	}
	l.first = l.byName[c.Initial]
	return l
}

func (l *Local) add(e Embedder) *Model {
	m := &Model{Embedder: e, Interim: l.interim}
	l.byName[m.Name()], l.byName[embed.LocalName(m.Name())] = m, m
	delete(l.missing, m.Name())
	return m
}

// SetInitial offers a model that has arrived after the start, and gives it to new knowledge bases.
func (l *Local) SetInitial(e Embedder) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.first = l.add(e)
}

func (l *Local) find(name string) *Model {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.byName[name]
}

// enabled reports whether knowledge bases may start to use local models. Nodes of earlier releases would
// replace such a model with their own.
func (l *Local) enabled() bool { return l != nil && kb.Allows(l.format(), kb.FeatureLocalModels) }

func (l *Local) offers(name string) bool { return l.enabled() && l.find(name) != nil }

func (l *Local) initial() *Model {
	if !l.enabled() {
		return nil
	}

	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.first
}

// named returns nil if name does not refer to a local model.
func (l *Local) named(name string) *Model {
	if l == nil {
		return nil
	}
	if m := l.find(name); m != nil || embed.LocalName(name) == "" {
		return m
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if m := l.byName[name]; m != nil { // it has just arrived
		return m
	}
	if l.missing[name] == nil {
		err := embed.MissingModelError(name)
		l.log.Error(
			"a knowledge base uses an embedding model that this node lacks; see docs/runbooks/model-missing.md",
			"model",
			name,
		)
		l.missing[name] = &Model{
			Embedder: embed.NewLocal(name, func() (embed.Runner, error) { return nil, err }),
			Interim:  l.interim,
			Outage:   func() service.Outage { return service.Outage{Err: err} },
		}
	}
	return l.missing[name]
}

// Missing returns the ids of the models that were needed since the node started and that it lacks, sorted.
func (l *Local) Missing() []string {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.missing))
}
