package kbindex

import (
	"context"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
)

// Preload is an index that is loaded without owning its knowledge base. A [Replica] keeps it current. The manager that
// adopts it first applies what was committed since. It is safe for concurrent use.
type Preload struct {
	cancel   context.CancelFunc
	loaded   chan struct{}
	released chan struct{}

	// Valid once loaded is closed.
	loader *loader
	err    error

	givesWay atomic.Bool // see [Preload.SetGivesWay]
	evicted  atomic.Bool

	mu       sync.Mutex
	owner    *Manager // nil until it is adopted
	followed *index   // what the replica searches; nil once the preload is released
}

// IsLarge reports whether the index of a knowledge base takes long enough to load that it should be preloaded.
func (f *Factory) IsLarge(k *kb.KB) bool { return k.Documents.Chunks() >= int64(f.cfg.largeIndex()) }

// preload starts loading the index of a state that has no uncommitted events.
func (f *Factory) preload(id storeapi.Identity, k *kb.KB, givesWay bool, from *Handover, damaged []string) *Preload {
	ctx, cancel := context.WithCancel(context.Background())
	p := &Preload{cancel: cancel, loaded: make(chan struct{}), released: make(chan struct{})}
	p.followed = newIndex(f.cfg.Models.Of(k), k.Generations.Serving().Vectors)
	p.givesWay.Store(givesWay)

	p.loader = f.cfg.unownedLoader(id, k)
	p.loader.wanted, p.loader.chunks = selection{view: k.Documents.View()}, k.Documents.Chunks()
	p.loader.useSnapshot, p.loader.damagedShards = true, damaged
	if from != nil {
		p.loader.preload = &from.index
	}
	p.loader.onEvict, p.loader.isReplica = p.evict, p.givesWay.Load

	go func() {
		defer close(p.loaded)
		defer cancel()
		if p.err = p.loader.run(ctx); p.err == nil {
			p.loader.engine.View().Warm()
		}
	}()
	return p
}

// unownedLoader returns a loader for the serving index of a state. It has no documents, and no fence to write with.
func (c *Config) unownedLoader(id storeapi.Identity, k *kb.KB) *loader {
	return &loader{
		cfg:             c,
		model:           c.Models.Of(k),
		id:              id,
		scope:           storeapi.Scope{Tenant: id.Tenant, UID: k.UID()},
		fence:           storeapi.Fence{Identity: id},
		revision:        uint64(k.Revision()),
		generation:      generationLabel(k),
		externalVectors: k.Generations.Serving().Vectors != "",
	}
}

// loadsSameIndex reports whether two loaders have the same incarnation, generation and model.
func (l *loader) loadsSameIndex(other *loader) bool {
	return l.generation == other.generation && l.shardOwner() == other.shardOwner()
}

// Wait returns when the index is loaded, or with the error of the load or of ctx.
func (p *Preload) Wait(ctx context.Context) error {
	select {
	case <-p.loaded:
		return p.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Released is closed when the preload has been adopted or discarded.
func (p *Preload) Released() <-chan struct{} { return p.released }

// WasEvicted reports whether other indexes have claimed its memory.
func (p *Preload) WasEvicted() bool { return p.evicted.Load() }

// SetGivesWay sets whether the index gives up its memory to any that the node owns. One that is about to be adopted
// should not.
func (p *Preload) SetGivesWay(givesWay bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.owner == nil {
		p.givesWay.Store(givesWay)
	}
}

// Discard prevents an adoption and cancels the load. It does nothing after an adoption.
func (p *Preload) Discard() { p.release(nil) }

// Close discards the preload and frees its index, unless it was adopted.
func (p *Preload) Close() {
	if p.release(nil) == nil {
		p.free()
	}
}

// release gives the index to a manager, or with nil to nobody. The first call decides. It returns the owner.
func (p *Preload) release(to *Manager) *Manager {
	p.mu.Lock()
	defer p.mu.Unlock()

	select {
	case <-p.released:
	default:
		// The replica's running searches start again on the owner, because this copy of the documents gets no more changes.
		p.followed.Dropped.Store(true)
		p.followed.clearCaches()
		p.followed = nil

		p.owner = to
		if to != nil {
			p.givesWay.Store(false)
		}
		close(p.released)
	}

	if p.owner == nil {
		p.cancel()
	}
	return p.owner
}

func (p *Preload) free() {
	p.cancel()
	<-p.loaded
	if p.loader.engine != nil {
		p.loader.engine.Close()
	}
}

// evict gives up the preload if other indexes need its memory. After an adoption, the manager decides.
func (p *Preload) evict(engine *search.Index) {
	p.evicted.Store(true)
	if m := p.release(nil); m != nil {
		m.requestEviction(engine)
	}
}

// Adopt makes a preload the start of the serving index, unless it was discarded. The manager's state must continue
// that of the preload. Call [Manager.Resume] next.
func (m *Manager) Adopt(p *Preload) {
	if m.host.State().Exists() != nil {
		p.Discard()
	} else if p.release(m) == m {
		m.preload = p
		m.snapshots.needsPurge = true // earlier owners may have erased documents that it had
	}
}

// Resume continues an adopted preload as a regular load.
func (m *Manager) Resume() {
	if m.preload != nil {
		m.Load()
	}
}

// continuePreload takes over the preloaded index, and reports whether it did.
func (l *loader) continuePreload(ctx context.Context) bool {
	p := l.preload
	if p == nil {
		return false
	}

	if !l.loadsSameIndex(p.loader) || p.Wait(ctx) != nil {
		p.free()
		return false
	}

	l.engine = p.loader.engine
	l.loaded = p.loader.loaded
	l.shards = p.loader.shards
	l.changes = p.loader.changes
	l.hasRescoringRows = p.loader.hasRescoringRows

	l.engine.Transfer(l.onEvict, l.isReplica)
	l.earlier, l.preload = p.loader, nil
	return true
}

// compareSince is [loader.compare] for the index of an earlier load. It visits only what may have changed since.
func (l *loader) compareSince(earlier *loader) (missing iter.Seq[*kb.Document], unwanted []string) {
	l.earlier = nil // a replica keeps its loader, which must not keep the earlier state in memory

	view := l.wanted.view
	suspects := make(map[string]*kb.Document)
	for d := range view.RemovedSince(earlier.wanted.view) {
		suspects[d.ID] = nil
	}
	for id := range earlier.corrupt {
		suspects[id] = view.Get(id)
	}
	for d := range view.ChangedAfter(int64(earlier.revision)).All {
		suspects[d.ID] = d
	}

	var lacking []*kb.Document
	described := make(map[string]search.Description, len(suspects))
	for id, d := range suspects {
		switch d = l.wanted.selected(d); {
		case d == nil && l.loaded.contains(id):
			unwanted = append(unwanted, id)
		case d == nil:
		case l.loaded.has(id, keyOf(d, l.model)):
			described[id] = descriptionOf(d)
		default:
			lacking = append(lacking, d)
		}
	}

	l.engine.Describe(described)
	return kb.ViewOf(slices.Values(lacking)).All, unwanted
}
