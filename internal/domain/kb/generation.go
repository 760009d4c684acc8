package kb

import (
	"fmt"
	"slices"
	"time"
)

// Generation is how that was made which searches see: by which embedding model, cut by which
// settings, and where its vectors are. One generation serves. One may be built beside it, and
// the one that served before is kept for a while, so that there is a way back.
//
// A document has what each of them shows of it: [Document.Live], [Document.Next] and
// [Document.Former]. Where chunks stay as they are, they share the rows of an attempt, since
// vectors are stored by model and text.
type Generation struct {
	ID    int64  `json:"id"`              // from 1
	Model string `json:"model,omitempty"` // embedding model; "": that of the first release
	// Vectors is the store that has the vectors; "": they are with the chunks.
	Vectors string `json:"vectors,omitempty"`
	// Chunking is how all documents were cut anew; nil: each has the chunks that it had.
	Chunking *ChunkingConfig `json:"chunking,omitempty"`
	Hold     bool            `json:"hold,omitempty"`   // somebody has to promote it
	Paused   bool            `json:"paused,omitempty"` // nothing is built
	Begun    time.Time       `json:"begun,omitzero"`
	Promoted time.Time       `json:"promoted,omitzero"` // when it last began to serve
	Until    time.Time       `json:"until,omitzero"`    // a former one is kept until then
	Kept     []KeptChunks    `json:"kept,omitempty"`    // the first of them
	KeptMore int             `json:"kept_more,omitempty"`
}

// KeptChunks names a document that could not be cut anew and has the chunks that it had.
type KeptChunks struct {
	Document string        `json:"document"`
	Error    DocumentError `json:"error"`
}

// maxKept is how many documents that kept their chunks are named.
const maxKept = 20

// generations are those of a knowledge base.
type generations struct {
	Serving  Generation  `json:"serving"`
	Building *Generation `json:"building,omitempty"`
	Former   *Generation `json:"former,omitempty"`
	Last     int64       `json:"last"`               // id
	Declined string      `json:"declined,omitempty"` // a model that nobody wanted: the server does not begin with it again by itself
	Unused   []string    `json:"unused,omitempty"`   // models whose vectors are to be removed
	Strays   strays      `json:"strays,omitzero"`
}

func firstGeneration(model, vectors string) generations {
	return generations{Serving: Generation{ID: 1, Model: model, Vectors: vectors}, Last: 1}
}

// plain reports whether there was never another generation: then the model says all.
func (g *generations) plain() bool {
	return g.Last <= 1 && g.Serving.ID <= 1 && g.Building == nil && g.Former == nil && g.Declined == "" && len(g.Unused) == 0 &&
		g.Serving.Vectors == "" && g.Strays == strays{}
}

// Serving is the generation that searches see.
func (k *KB) Serving() Generation { return k.generations.Serving }

// Building is the generation that is being built, or whole and waits to be promoted; nil
// when there is none.
func (k *KB) Building() *Generation { return k.generations.Building }

// FormerGeneration is the one that served before, while it is kept; nil when there is none.
func (k *KB) FormerGeneration() *Generation { return k.generations.Former }

// Declined is the model of a generation that somebody gave up.
func (k *KB) Declined() string { return k.generations.Declined }

// UnusedModels are those whose vectors are to be removed.
func (k *KB) UnusedModels() []string { return k.generations.Unused }

// found reports whether searches may find a document by meaning.
func (d *Document) found() bool {
	return d != nil && d.State != StateDeleting && d.Live != nil && d.Live.Embedded && d.Live.Chunks > 0
}

// Unbuilt reports whether the generation that is being built lacks a document.
func (d *Document) Unbuilt() bool { return d.found() && d.Next == nil }

// ByOther reports whether a document has vectors of another model than this, or elsewhere:
// it is found by its words only.
func (d *Document) ByOther(model, vectors string) bool {
	return d.found() && (d.Live.Model != "" && d.Live.Model != model || d.Live.Vectors != vectors)
}

// Shows reports whether an attempt is what some generation shows of the version that
// searches see.
func (d *Document) Shows(attempt string) bool {
	return d != nil && (d.Live != nil && d.Live.Attempt == attempt || d.Next != nil && d.Next.Attempt == attempt || d.Former != nil && d.Former.Attempt == attempt)
}

// Built counts the documents that the generation being built has, and those that it needs.
func (k *KB) Built() (built, all int) {
	for d := range k.All {
		if d.found() {
			all++
			if d.Next != nil {
				built++
			}
		}
	}
	return built, all
}

func generationError(format string, args ...any) error {
	return Errorf(CodeFailedPrecondition, ReasonGenerationState, format, args...)
}

// Rebuild decides that another generation is built; serving is the name of the model that
// serves. What was being built ends.
func (k *KB) Rebuild(next Generation, serving string) ([]Event, error) {
	if err := k.Exists(); err != nil {
		return nil, err
	}
	var events []Event
	if b := k.generations.Building; b != nil {
		events = append(events, &GenerationEnded{ID: b.ID})
	}
	next.ID = k.generations.Last + 1
	return append(events, &GenerationBegun{Generation: next, Serving: serving}), nil
}

// Replace decides that a generation serves at once of which nothing is built: documents are
// found by their words until they are.
func (k *KB) Replace(next Generation, serving string, until time.Time) ([]Event, error) {
	events, err := k.Rebuild(next, serving)
	if err != nil {
		return nil, err
	}
	if f := k.generations.Former; f != nil {
		events = append(events, &GenerationEnded{ID: f.ID})
	}
	return append(events, &GenerationPromoted{ID: k.generations.Last + 1, Until: until}), nil
}

// building gives the generation that is being built.
func (k *KB) building() (*Generation, error) {
	if err := k.Exists(); err != nil {
		return nil, err
	}
	if k.generations.Building == nil {
		return nil, generationError("no reindex is in progress")
	}
	return k.generations.Building, nil
}

// PauseBuild decides that building stops, or goes on; nothing when it is so.
func (k *KB) PauseBuild(pause bool) ([]Event, error) {
	b, err := k.building()
	switch {
	case err != nil || b.Paused == pause:
		return nil, err
	case pause:
		return []Event{&GenerationPaused{ID: b.ID}}, nil
	}
	return []Event{&GenerationResumed{ID: b.ID}}, nil
}

// CancelBuild gives up what is being built; declined: somebody does not want it.
func (k *KB) CancelBuild(declined bool) ([]Event, error) {
	b, err := k.building()
	if err != nil {
		return nil, err
	}
	return []Event{&GenerationEnded{ID: b.ID, Declined: declined}}, nil
}

// Promote decides that searches see what was built, and that the generation which serves is
// kept until then. One that lacks documents is refused, unless whole says that nothing is
// lost by that.
func (k *KB) Promote(until time.Time, whole bool) ([]Event, error) {
	b, err := k.building()
	if err != nil {
		return nil, err
	}
	if built, all := k.Built(); built < all && !whole {
		return nil, generationError("only %d of %d documents are reindexed; wait for the rest", built, all)
	}
	var events []Event
	if f := k.generations.Former; f != nil {
		events = append(events, &GenerationEnded{ID: f.ID})
	}
	return append(events, &GenerationPromoted{ID: b.ID, Until: until}), nil
}

// RollBack decides that the former generation serves again. What was being built ends.
func (k *KB) RollBack() ([]Event, error) {
	if err := k.Exists(); err != nil {
		return nil, err
	}
	f := k.generations.Former
	if f == nil {
		return nil, generationError("there is no previous generation to roll back to")
	}
	var events []Event
	if b := k.generations.Building; b != nil {
		events = append(events, &GenerationEnded{ID: b.ID})
	}
	return append(events, &GenerationRolledBack{ID: f.ID}), nil
}

// DocumentIsBuilt decides that a generation has all that it shows of a document. [ErrStale]
// when the document or the generation has moved on.
func (k *KB) DocumentIsBuilt(e *DocumentBuilt) ([]Event, error) {
	d, g := k.Document(e.ID), &k.generations
	if k.phase != PhaseActive || !d.found() || d.Live.Attempt != e.From ||
		e.Generation != g.Serving.ID && (g.Building == nil || e.Generation != g.Building.ID || d.Next != nil) {
		return nil, ErrStale
	}
	return []Event{e}, nil
}

// EndFormer gives up the former generation when its time is over.
func (k *KB) EndFormer(now time.Time) []Event {
	if f := k.generations.Former; k.phase == PhaseActive && f != nil && !f.Until.After(now) {
		return []Event{&GenerationEnded{ID: f.ID}}
	}
	return nil
}

// applyGeneration folds an event of generations; false when it is none.
func (k *KB) applyGeneration(at time.Time, e Event) (bool, error) {
	g := &k.generations
	wrong := func() (bool, error) { return true, fmt.Errorf("no such generation") }
	switch e := e.(type) {
	case *GenerationBegun:
		if g.Building != nil || e.ID <= g.Last {
			return wrong()
		}
		next := e.Generation
		next.Begun = at
		g.Building, g.Last, g.Declined = &next, e.ID, ""
		g.Serving.Model = firstOf(g.Serving.Model, e.Serving)
		g.Unused = slices.DeleteFunc(slices.Clone(g.Unused), func(m string) bool { return m == e.Model })
	case *GenerationPaused:
		return true, g.pause(e.ID, true)
	case *GenerationResumed:
		return true, g.pause(e.ID, false)
	case *GenerationPromoted:
		if g.Building == nil || g.Building.ID != e.ID || g.Former != nil {
			return wrong()
		}
		former, serving := g.Serving, *g.Building
		former.Until = e.Until
		serving.Promoted, serving.Hold, serving.Paused = at, false, false
		g.Serving, g.Building, g.Former = serving, nil, &former
		k.each((*Document).Promoted)
	case *GenerationRolledBack:
		if g.Building != nil || g.Former == nil || g.Former.ID != e.ID {
			return wrong()
		}
		building, serving := g.Serving, *g.Former
		building.Hold = true
		serving.Promoted, serving.Until = at, time.Time{}
		g.Serving, g.Building, g.Former = serving, &building, nil
		k.each(func(d *Document) *Document { return d.RolledBack(building) })
	case *GenerationEnded:
		return true, k.applyEnded(at, e)
	case *StraysCollected:
		k.applyStrays(e)
	case *VectorsCollected:
		g.Unused = slices.DeleteFunc(slices.Clone(g.Unused), func(m string) bool { return m == e.Model })
	default:
		return false, nil
	}
	return true, nil
}

func (g *generations) pause(id int64, pause bool) error {
	if g.Building == nil || g.Building.ID != id {
		return fmt.Errorf("generation %d is not being built", id)
	}
	next := *g.Building
	next.Paused = pause
	g.Building = &next
	return nil
}

func (k *KB) applyEnded(at time.Time, e *GenerationEnded) error {
	g := &k.generations
	var gone Generation
	var of func(*Document) **Live
	switch {
	case g.Building != nil && g.Building.ID == e.ID:
		gone, g.Building, of = *g.Building, nil, func(d *Document) **Live { return &d.Next }
	case g.Former != nil && g.Former.ID == e.ID:
		gone, g.Former, of = *g.Former, nil, func(d *Document) **Live { return &d.Former }
	default:
		return fmt.Errorf("generation %d cannot end", e.ID)
	}
	if e.Declined {
		g.Declined = gone.Model
	}
	if gone.Vectors != "" {
		k.strayed(at)
	}
	if !g.uses(gone.Model) && !slices.Contains(g.Unused, gone.Model) {
		g.Unused = append(slices.Clone(g.Unused), gone.Model)
	}
	k.each(func(d *Document) *Document {
		if *of(d) == nil {
			return d
		}
		c := d.clone()
		*of(c) = nil
		return c
	})
	return nil
}

func (g *generations) uses(model string) bool {
	return model == "" || g.Serving.Model == model || g.Building != nil && g.Building.Model == model || g.Former != nil && g.Former.Model == model
}

// each replaces documents that are not on their way out by what change makes of them.
func (k *KB) each(change func(*Document) *Document) {
	for i, d := range k.docs {
		if d.State == StateDeleting {
			continue
		}
		if c := change(d); c != d {
			k.docs[i] = c
			if k.lookup != nil {
				k.lookup.byID[c.ID] = c
			}
			k.account(d, c)
		}
	}
}

// Promoted is the document when the generation that is being built serves. One that it
// lacks is shown as before.
func (d *Document) Promoted() *Document {
	if !d.found() {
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

// RolledBack is the document when the former generation serves again, and newer waits. One
// that the former lacks is shown as before.
func (d *Document) RolledBack(newer Generation) *Document {
	if !d.found() {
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

// followLive has what is said of a version that rests be that of what searches see of it.
func (d *Document) followLive() {
	if d.State == StateReady || d.State == StateReadyEmpty {
		d.Attempt, d.Chunked, d.Model, d.Content = d.Live.Attempt, d.Live.Chunks, d.Live.Model, d.Live.Content
	}
}

// keepInStep gives up what other generations show of a document when searches see another
// version of it.
func (d *Document) keepInStep(old *Document) {
	if d.Next == nil && d.Former == nil || d.State == StateDeleting {
		return
	}
	if d.Live == nil || old.Live == nil || d.Live.Attempt != old.Live.Attempt {
		d.Next, d.Former = nil, nil
		return
	}
	for _, other := range []**Live{&d.Next, &d.Former} {
		if *other != nil && (*other).Version != d.Live.Version { // the same, as the next version
			moved := **other
			moved.Version = d.Live.Version
			*other = &moved
		}
	}
}

// applyBuilt notes what a generation shows of a document. Nothing of the document itself is
// another by that, so its revision stays.
func (k *KB) applyBuilt(e *DocumentBuilt) error {
	old, g := k.Document(e.ID), &k.generations
	if !old.found() || old.Live.Attempt != e.From {
		return fmt.Errorf("document %q has nothing to build from", e.ID)
	}
	d, live := old.clone(), e.Live
	switch {
	case g.Building != nil && g.Building.ID == e.Generation:
		d.Next = &live
		if e.Kept != nil {
			g.Building = g.Building.kept(e.ID, *e.Kept)
		}
	case g.Serving.ID == e.Generation && live.Attempt == e.From && live.Embedded && live.Chunks == old.Live.Chunks && live.Version == old.Live.Version:
		d.Live = &live
		d.followLive()
	default:
		return fmt.Errorf("document %q was built for generation %d", e.ID, e.Generation)
	}
	k.replace(d)
	k.account(old, d)
	return nil
}

// kept names a document more that has the chunks it had.
func (g *Generation) kept(id string, why DocumentError) *Generation {
	next := *g
	if len(next.Kept) < maxKept {
		next.Kept = append(slices.Clip(next.Kept), KeptChunks{Document: id, Error: why})
	} else {
		next.KeptMore++
	}
	return &next
}
