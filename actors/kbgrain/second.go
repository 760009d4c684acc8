package kbgrain

import (
	"context"
	"sync"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/search"
)

const (
	secondPause = 2 * time.Second        // between the last change and a pass over the documents
	secondLook  = 200 * time.Millisecond // between two looks whether processors are free
	secondSign  = 30 * time.Second       // between two signs of life within a document, so that its index stays
)

// secondModel is what an index knows of the second model's work on it.
type secondModel struct {
	pass  *secondPass // nil when none is under way
	again bool        // something has changed since it began
	none  sync.Map    // attempts that the model reads nothing of
}

// secondPass is one over the documents that lack vectors of the second model.
type secondPass struct {
	g     *kbGrain
	cfg   *Config
	model *models.Model
	w     *kbWork
	ix    *kbIndex
	done  int // documents that got theirs
}

// secondMsg brings what a pass has to the mailbox. It is no [backgroundMsg], for which a
// knowledge base that is about to leave waits: it would leave before its index is saved.
type secondMsg struct {
	of *kbWork
	do func()
}

func (g *kbGrain) receiveSecond(m *secondMsg) {
	if g.work == m.of && g.Err() == nil && !g.Draining() {
		m.do()
	}
}

// startSecond begins a pass soon, unless one is under way, which is followed by another then.
func (g *kbGrain) startSecond() {
	w := g.work
	if w == nil || w.index == nil || !w.index.ready || w.index.Vectors != "" || g.cfg.Models.Of(g.kb).Rescorer == nil {
		return
	}
	ix := w.index
	if ix.second.pass != nil {
		ix.second.again = true
		return
	}
	p := &secondPass{g: g, cfg: g.cfg, model: g.cfg.Models.Of(g.kb), w: w, ix: ix}
	ix.second.pass, ix.second.again = p, false
	scope, idx := g.scope(), ix.idx
	go func() {
		p.run(w.ctx, scope, idx)
		g.Tell(&secondMsg{of: w, do: p.ended})
	}()
}

// ended runs on the mailbox.
func (p *secondPass) ended() {
	p.ix.second.pass = nil
	if p.w.index != p.ix {
		return
	}
	if p.ix.second.again {
		p.g.startSecond()
	} else if p.done >= worthSaving {
		p.g.saveIndex(indexSaveTimeout, func() {})
	}
}

func (p *secondPass) run(ctx context.Context, scope journal.Scope, idx *search.Index) {
	if grain.Sleep(ctx, secondPause) != nil {
		return
	}
	view := idx.View()
	if view.Dated() {
		return // its successor begins anew
	}
	for _, doc := range p.ix.Docs.Range {
		d := doc.(*kb.Document)
		if _, none := p.ix.second.none.Load(d.Live.Attempt); none || !keyOf(d, p.ix.Model).embedded || d.Live.Language != embed.English || view.HasSecond(d.ID) {
			continue
		}
		if err := p.document(ctx, scope, d); err != nil {
			if ctx.Err() == nil && !p.ix.Dropped.Load() {
				p.g.cfg.Logger.Warn("not embedded by the second model", "grain", p.g.ID().String(), "document", d.ID, "error", err)
			}
			return
		}
	}
}

// document embeds the passages of a document, unless it changes meanwhile. The node does
// so for one document at a time, and has only that one in memory for it.
func (p *secondPass) document(ctx context.Context, scope journal.Scope, d *kb.Document) error {
	select {
	case p.cfg.secondTurn <- struct{}{}:
		defer func() { <-p.cfg.secondTurn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := p.free(ctx); err != nil {
		return err
	}
	doc, err := (&indexLoader{cfg: p.cfg, model: p.model, scope: scope}).read(ctx, d)
	if !p.there(d) {
		return nil
	}
	if err != nil {
		return err
	}
	vectors, some, sign := make([][]float32, len(doc.Chunks)), false, time.Now()
	for i, c := range doc.Chunks {
		if !p.model.Rescorer.Reads(embed.Input{Text: c.Text, Language: c.Language}) {
			continue
		}
		if err := p.free(ctx); err != nil {
			return err
		}
		if !p.there(d) {
			return nil
		}
		if vectors[i], err = p.model.Rescorer.Passage(ctx, c.Text); err != nil {
			return err
		}
		some = true
		if time.Since(sign) >= secondSign {
			sign = time.Now()
			p.g.Tell(&secondMsg{of: p.w, do: func() {}})
		}
	}
	if !some {
		p.ix.second.none.Store(d.Live.Attempt, nil)
		return nil
	}
	doc.Second = journal.Rounded(vectors)
	s, err := search.BuildSegment([]search.SegmentDoc{doc})
	if err != nil {
		return err
	}
	p.g.Tell(&secondMsg{of: p.w, do: func() { p.attach(d, s) }})
	return nil
}

// there tells whether searches still see what is being embedded.
func (p *secondPass) there(d *kb.Document) bool {
	now, ok := p.ix.Docs.Load(d.ID)
	return ok && keyOf(now.(*kb.Document), p.ix.Model) == keyOf(d, p.ix.Model)
}

// free waits until nobody else needs this node's processors.
func (p *secondPass) free(ctx context.Context) error {
	for !p.ix.Dropped.Load() && (!p.cfg.Pipeline.Slots.Idle() || p.cfg.Searcher.Busy()) {
		if err := grain.Sleep(ctx, secondLook); err != nil {
			return err
		}
	}
	if p.ix.Dropped.Load() {
		return context.Canceled
	}
	return ctx.Err()
}

// attach gives a document its vectors, on the mailbox.
func (p *secondPass) attach(d *kb.Document, s *search.Segment) {
	ix := p.ix
	if p.w.index != ix || !ix.ready || ix.renewal != nil || !p.there(d) {
		return
	}
	if err := ix.idx.Apply(search.Batch{Revision: ix.idx.View().Revision(), Attach: []*search.Segment{s}}); err != nil {
		p.g.Log().Error("index not changed", "error", err)
		return
	}
	now, _ := ix.Docs.Load(d.ID)
	ix.idx.Describe(descriptionsOf([]*kb.Document{now.(*kb.Document)}))
	ix.moved()
	ix.changes++
	p.done++
}
