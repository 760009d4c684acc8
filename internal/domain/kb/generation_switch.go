package kb

import (
	"context"
	"maps"
	"strings"
	"time"
)

// A promotion, a rollback and the end of a generation change every document, which takes seconds for a million. So the
// new pages of the table are computed beforehand, off the mailbox, and the event only swaps them in.
const (
	// maxUnpreparedPages is how many pages an event may compute itself, at about 3 ms each.
	maxUnpreparedPages = 8
	// maxPrepareRounds limits how often a preparation catches up with concurrent changes.
	maxPrepareRounds = 5
)

// generationSwitch is what an event about generations does to each document.
type generationSwitch struct {
	kind           switchKind
	model, vectors string // of the generation that is rolled back
}

type switchKind uint8

const (
	switchNone switchKind = iota
	switchPromote
	switchRollBack
	switchDropNext
	switchDropFormer
)

// apply returns d itself if the switch does not affect it. That also holds for a [Group.Sample].
func (s generationSwitch) apply(d *Document) *Document {
	switch {
	case d.State == StateDeleting:
	case s.kind == switchPromote:
		return d.Promoted()
	case s.kind == switchRollBack:
		return d.RolledBack(Generation{Model: s.model, Vectors: s.vectors})
	case s.kind == switchDropNext && d.Next != nil:
		d = d.clone()
		d.Next = nil
	case s.kind == switchDropFormer && d.Former != nil:
		d = d.clone()
		d.Former = nil
	}
	return d
}

func (s generationSwitch) affects(p *page) bool {
	for g := range viewOfPages(p).Groups {
		if s.apply(g.Sample) != g.Sample {
			return true
		}
	}
	return false
}

// Promoted returns the document as it is after a promotion. A document that the new generation
// lacks keeps its content.
func (d *Document) Promoted() *Document {
	if !d.hasVectors() {
		return d
	}
	c := d.clone()
	c.Former, c.Next = d.Live, nil
	if d.Next != nil {
		c.Live = d.Next
	}
	c.followLive()
	return c
}

// RolledBack returns the document as it is after a rollback from newer. A document that the
// previous generation lacks keeps its content.
func (d *Document) RolledBack(newer Generation) *Document {
	if !d.hasVectors() {
		return d
	}
	c := d.clone()
	c.Former, c.Next = nil, nil
	if d.Live.Model == newer.Model && d.Live.Vectors == newer.Vectors {
		c.Next = d.Live
	}
	if d.Former != nil {
		c.Live = d.Former
	}
	c.followLive()
	return c
}

// followLive copies the searchable content's properties to a ready version.
func (d *Document) followLive() {
	if d.State == StateReady || d.State == StateReadyEmpty {
		d.Attempt, d.Chunked, d.Model, d.Content = d.Live.Attempt, d.Live.Chunks, d.Live.Model, d.Live.Content
	}
}

// switchedPage is a page after a switch.
type switchedPage struct {
	*page
	garbage Garbage
	// recount has the documents, before and after, whose change the totals of groups do not cover.
	recount [][2]*Document
}

// switched computes the page after a switch. It is safe on any goroutine, if a view has the page.
func (p *page) switched(s generationSwitch) *switchedPage {
	out := &switchedPage{page: &page{
		rows:     make([]row, len(p.rows)),
		open:     make([]*Document, len(p.rows)),
		earliest: p.earliest,
		shown:    p.shown,
		changed:  p.changed,
		epoch:    -1,
	}}
	for i, r := range p.rows {
		old := p.document(r, nil)
		now := s.apply(old)
		if out.rows[i], out.open[i] = (row{seq: r.seq, at: uint32(i)}), now; now == old {
			continue
		}
		now.refreshGuards()
		if old.Guards != nil || old.State.Pending() || old.IsIndexed() != now.IsIndexed() {
			out.recount = append(out.recount, [2]*Document{old, now})
		}
		garbage := GarbageBetween(old, now)
		for _, attempt := range garbage.Attempts {
			out.garbage.Attempts = append(out.garbage.Attempts, strings.Clone(attempt)) // frees the record
		}
		out.garbage.Blobs = append(out.garbage.Blobs, garbage.Blobs...)
	}
	if p.records != "" {
		out.pack()
	}
	return out
}

// PreparedSwitch holds the pages that some events will need. nil has none.
type PreparedSwitch struct {
	pages  map[pageSwitch]*switchedPage
	rounds int
}

type pageSwitch struct {
	*page
	generationSwitch
}

// find returns the page after a switch, or nil.
func (ps *PreparedSwitch) find(p *page, s generationSwitch) *switchedPage {
	if ps == nil {
		return nil
	}
	return ps.pages[pageSwitch{p, s}]
}

// PrepareSwitch returns the work that makes events quick to apply, for any goroutine. It returns nil if they are quick
// already, given the result of the previous preparation, which may be nil.
func (k *KB) PrepareSwitch(events []Event, previous *PreparedSwitch) func(context.Context) *PreparedSwitch {
	if !k.IsPaged() || previous != nil && previous.rounds >= maxPrepareRounds {
		return nil
	}
	switches := k.Generations.switchesOf(events)
	if len(switches) == 0 {
		return nil
	}
	pages, unprepared := k.Documents.View().pages, 0
	for _, p := range pages {
		for _, s := range switches {
			if now := previous.find(p, s); now != nil {
				p = now.page
			} else if s.affects(p) {
				unprepared++
			}
		}
	}
	if unprepared <= maxUnpreparedPages {
		return nil
	}
	return func(ctx context.Context) *PreparedSwitch { return previous.extend(ctx, pages, switches) }
}

// switchesOf returns the switches that events will cause, in order.
func (gs *Generations) switchesOf(events []Event) (switches []generationSwitch) {
	trial := Generations{state: gs.state}
	for _, e := range events {
		if s, _ := trial.apply(time.Time{}, e); s.kind != switchNone {
			switches = append(switches, s)
		}
	}
	return switches
}

// extend returns a copy that also has the given pages, as far as ctx allows.
func (ps *PreparedSwitch) extend(ctx context.Context, pages []*page, switches []generationSwitch) *PreparedSwitch {
	next := &PreparedSwitch{pages: make(map[pageSwitch]*switchedPage), rounds: 1}
	if ps != nil {
		next.pages, next.rounds = maps.Clone(ps.pages), ps.rounds+1
	}
	for _, p := range pages {
		for _, s := range switches {
			now := next.find(p, s)
			if now == nil && ctx.Err() == nil && s.affects(p) {
				now = p.switched(s)
			}
			if now != nil {
				next.pages[pageSwitch{p, s}], p = now, now.page
			}
		}
	}
	return next
}

// applySwitch replaces the pages that a switch affects, and returns the garbage of each.
func (k *KB) applySwitch(s generationSwitch, prepared *PreparedSwitch) (garbage []Garbage) {
	ds := &k.Documents
	ds.table.own()
	for i, old := range ds.table.pages {
		now := prepared.find(old, s)
		if now == nil && !s.affects(old) {
			continue
		}
		if now == nil {
			now = old.switched(s)
		}
		for g := range viewOfPages(now.page).Groups { // first, so that no count drops to zero
			ds.count(g, now.rows[0].seq)
		}
		for g := range viewOfPages(old).Groups {
			ds.count(g.negated(), old.rows[0].seq)
		}
		for _, d := range now.recount {
			ds.countUnindexed(d[0], -1)
			ds.countUnindexed(d[1], 1)
			k.Access.account(d[0], d[1])
		}
		if ds.table.pages[i] = now.page; len(now.garbage.Attempts)+len(now.garbage.Blobs) > 0 {
			garbage = append(garbage, now.garbage)
		}
	}
	return garbage
}
