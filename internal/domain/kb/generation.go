package kb

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
)

// Generation is an index version: an embedding model, chunking settings and a vector store. One
// generation serves searches. Another may be built in the background, and the previous one is kept
// during the rollback window.
//
// A document holds its content in each: [Document.Live], [Document.Next] and [Document.Former].
// Generations with the same chunks share the rows of an attempt, because vectors are keyed by
// model and text.
type Generation struct {
	ID    int64  `json:"id"`              // from 1
	Model string `json:"model,omitempty"` // embedding model; "" for that of the first release
	// Vectors names the external vector store, or is "" if vectors are stored with the chunks.
	Vectors string `json:"vectors,omitempty"`
	// Chunking is the setting with which all documents were rechunked; nil keeps their chunks.
	Chunking *settings.ChunkingConfig `json:"chunking,omitempty"`
	Hold     bool                     `json:"hold,omitempty"`   // requires manual promotion
	Paused   bool                     `json:"paused,omitempty"` // the build is paused
	Begun    time.Time                `json:"begun,omitzero"`
	Promoted time.Time                `json:"promoted,omitzero"` // when it last began to serve
	Until    time.Time                `json:"until,omitzero"`    // end of the rollback window of a previous generation
	Kept     []KeptChunks             `json:"kept,omitempty"`    // the first documents that could not be rechunked
	KeptMore int                      `json:"kept_more,omitempty"`
}

// KeptChunks names a document that could not be rechunked and keeps its chunks.
type KeptChunks struct {
	Document string        `json:"document"`
	Error    DocumentError `json:"error"`
}

// maxKept limits the length of [Generation.Kept].
const maxKept = 20

// Generations is the part of a [KB] that tracks which generation serves, is being built, or can be rolled back to.
type Generations struct {
	owner *identity
	docs  *Documents
	state generations
}

// generations is the stored form of [Generations].
type generations struct {
	Serving  Generation  `json:"serving"`
	Building *Generation `json:"building,omitempty"`
	Former   *Generation `json:"former,omitempty"`
	Last     int64       `json:"last"`               // highest generation id
	Declined string      `json:"declined,omitempty"` // model of a cancelled reindex, which the server does not restart automatically
	Unused   []string    `json:"unused,omitempty"`   // models whose vectors are to be removed
	Strays   orphans     `json:"strays,omitzero"`

	Records []VectorRecord `json:"records,omitempty"`
}

func firstGeneration(model, vectors string) generations {
	return generations{Serving: Generation{ID: 1, Model: model, Vectors: vectors}, Last: 1}
}

// isInitial reports whether only the first generation ever existed, so that the model alone
// describes the state.
func (g *generations) isInitial() bool {
	return g.Last <= 1 && g.Serving.ID <= 1 && g.Building == nil && g.Former == nil && g.Declined == "" &&
		len(g.Unused) == 0 &&
		g.Serving.Vectors == "" &&
		g.Strays == orphans{}
}

// Serving is the generation that searches see.
func (gs *Generations) Serving() Generation { return gs.state.Serving }

// Building returns the generation that is being built or awaits promotion, or nil.
func (gs *Generations) Building() *Generation { return gs.state.Building }

// Former returns the previous generation during its rollback window, or nil.
func (gs *Generations) Former() *Generation { return gs.state.Former }

// Declined returns the model of a reindex that a user cancelled.
func (gs *Generations) Declined() string { return gs.state.Declined }

// UnusedModels are those whose vectors are to be removed.
func (gs *Generations) UnusedModels() []string { return gs.state.Unused }

// hasVectors reports whether semantic search can find the document.
func (d *Document) hasVectors() bool {
	return d != nil && d.State != StateDeleting && d.Live != nil && d.Live.Embedded && d.Live.Chunks > 0
}

// HasStaleVectors reports whether the document's vectors belong to another model or vector store, so that
// it must be embedded again.
func (d *Document) HasStaleVectors(model, vectors string) bool {
	kind, ok := d.VectorKind()
	return ok && kind.IsStale(model, vectors)
}

// UsesAttempt reports whether any generation uses the attempt for the searchable version.
func (d *Document) UsesAttempt(attempt string) bool {
	return d != nil &&
		(d.Live != nil && d.Live.Attempt == attempt || d.Next != nil && d.Next.Attempt == attempt || d.Former != nil && d.Former.Attempt == attempt)
}

// Built counts the documents that the generation being built has, and those that it needs.
func (gs *Generations) Built() (built, all int) {
	for _, t := range gs.docs.vectors {
		all += t.Documents
		if t.Built {
			built += t.Documents
		}
	}
	return built, all
}

var errNoGeneration = errors.New("no such generation")

func generationError(format string, args ...any) error {
	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonGenerationState, format, args...)
}

// Rebuild decides to start a reindex, cancelling any in progress. serving is the name of the serving model.
func (gs *Generations) Rebuild(next Generation, serving string) ([]Event, error) {
	if err := gs.owner.Exists(); err != nil {
		return nil, err
	}
	var events []Event
	if b := gs.state.Building; b != nil {
		// A model that is held or was rolled back must not be promoted automatically afterwards.
		events = append(events, &GenerationEnded{ID: b.ID, Declined: b.Hold && next.Model == serving})
	}
	next.ID = gs.state.Last + 1
	return append(events, &GenerationBegun{Generation: next, Serving: serving}), nil
}

// Replace decides to promote an empty generation immediately. Until documents are reindexed, only
// keyword search finds them.
func (gs *Generations) Replace(next Generation, serving string, until time.Time) ([]Event, error) {
	events, err := gs.Rebuild(next, serving)
	if err != nil {
		return nil, err
	}
	if f := gs.state.Former; f != nil {
		events = append(events, &GenerationEnded{ID: f.ID})
	}
	return append(events, &GenerationPromoted{ID: gs.state.Last + 1, Until: until}), nil
}

// requireBuilding returns the generation that is being built.
func (gs *Generations) requireBuilding() (*Generation, error) {
	if err := gs.owner.Exists(); err != nil {
		return nil, err
	}
	if gs.state.Building == nil {
		return nil, generationError("no reindex is in progress")
	}
	return gs.state.Building, nil
}

// PauseBuild decides to pause or resume the reindex. It returns no events if nothing changes.
func (gs *Generations) PauseBuild(pause bool) ([]Event, error) {
	b, err := gs.requireBuilding()
	switch {
	case err != nil || b.Paused == pause:
		return nil, err
	case pause:
		return []Event{&GenerationPaused{ID: b.ID}}, nil
	}
	return []Event{&GenerationResumed{ID: b.ID}}, nil
}

// CancelBuild decides to cancel the reindex. declined means that a user requested it.
func (gs *Generations) CancelBuild(declined bool) ([]Event, error) {
	b, err := gs.requireBuilding()
	if err != nil {
		return nil, err
	}
	return []Event{&GenerationEnded{ID: b.ID, Declined: declined}}, nil
}

// Promote decides to serve the new generation and to keep the current one until the given time. An
// incomplete generation is rejected, unless whole asserts that nothing is lost.
func (gs *Generations) Promote(until time.Time, whole bool) ([]Event, error) {
	b, err := gs.requireBuilding()
	if err != nil {
		return nil, err
	}
	if built, all := gs.Built(); built < all && !whole {
		return nil, generationError("only %d of %d documents are reindexed; wait for the rest", built, all)
	}
	var events []Event
	if f := gs.state.Former; f != nil {
		events = append(events, &GenerationEnded{ID: f.ID})
	}
	return append(events, &GenerationPromoted{ID: b.ID, Until: until}), nil
}

// RollBack decides to serve the previous generation again, cancelling any reindex in progress.
func (gs *Generations) RollBack() ([]Event, error) {
	if err := gs.owner.Exists(); err != nil {
		return nil, err
	}
	f := gs.state.Former
	if f == nil {
		return nil, generationError("there is no previous generation to roll back to")
	}
	var events []Event
	if b := gs.state.Building; b != nil {
		events = append(events, &GenerationEnded{ID: b.ID})
	}
	return append(events, &GenerationRolledBack{ID: f.ID}), nil
}

// MissingFromFormer counts the documents with text that the previous generation lacks, because they were added,
// replaced or reprocessed since it served. It includes those that are still being processed.
func (gs *Generations) MissingFromFormer() (n int) {
	for g := range gs.docs.View().Groups {
		if d := g.Sample; d.State.Pending() || d.hasVectors() && d.Former == nil {
			n += g.Documents
		}
	}
	return n
}

// DocumentIsBuilt decides that a document is complete in a generation. It returns [ErrStale] if
// either has changed since.
func (gs *Generations) DocumentIsBuilt(e *DocumentBuilt) ([]Event, error) {
	d, g := gs.docs.get(e.ID), &gs.state
	if gs.owner.phase != PhaseActive || !d.hasVectors() || d.Live.Attempt != e.From ||
		d.Live.Version != e.Live.Version ||
		e.Generation != g.Serving.ID && (g.Building == nil || e.Generation != g.Building.ID || d.Next != nil) {
		return nil, ErrStale
	}
	return []Event{e}, nil
}

// EndFormer decides to drop the previous generation once its rollback window has passed.
func (gs *Generations) EndFormer(now time.Time) []Event {
	if f := gs.state.Former; gs.owner.phase == PhaseActive && f != nil && !f.Until.After(now) {
		return []Event{&GenerationEnded{ID: f.ID}}
	}
	return nil
}

// apply folds an event about generations. The result must be applied to the documents, unless it is zero.
func (gs *Generations) apply(at time.Time, e Event) (s generationSwitch, err error) {
	g := &gs.state
	switch e := e.(type) {
	case *GenerationBegun:
		if g.Building != nil || e.ID <= g.Last {
			return s, errNoGeneration
		}
		next := e.Generation
		next.Begun = at
		g.Building, g.Last = &next, e.ID
		g.Serving.Model = cmp.Or(g.Serving.Model, e.Serving)
		if e.Model != g.Serving.Model {
			g.Declined = ""
		}
		g.Unused = slices.DeleteFunc(slices.Clone(g.Unused), func(m string) bool { return m == e.Model })
	case *GenerationPaused:
		return s, g.pause(e.ID, true)
	case *GenerationResumed:
		return s, g.pause(e.ID, false)
	case *GenerationPromoted:
		if g.Building == nil || g.Building.ID != e.ID || g.Former != nil {
			return s, errNoGeneration
		}
		former, serving := g.Serving, *g.Building
		former.Until = e.Until
		serving.Promoted, serving.Hold, serving.Paused = at, false, false
		g.Serving, g.Building, g.Former = serving, nil, &former
		s.kind = switchPromote
	case *GenerationRolledBack:
		if g.Building != nil || g.Former == nil || g.Former.ID != e.ID {
			return s, errNoGeneration
		}
		building, serving := g.Serving, *g.Former
		building.Hold = true
		serving.Promoted, serving.Until = at, time.Time{}
		g.Serving, g.Building, g.Former = serving, &building, nil
		s = generationSwitch{switchRollBack, building.Model, building.Vectors}
	case *GenerationEnded:
		return gs.applyEnded(at, e)
	case *StraysCollected:
		gs.applyOrphansCollected(e)
	case *VectorsRecorded:
		g.applyVectorsRecorded(e)
	case *VectorsCollected:
		g.Unused = slices.DeleteFunc(slices.Clone(g.Unused), func(m string) bool { return m == e.Model })
	}
	return s, nil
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

func (gs *Generations) applyEnded(at time.Time, e *GenerationEnded) (s generationSwitch, err error) {
	g := &gs.state
	var gone Generation
	switch {
	case g.Building != nil && g.Building.ID == e.ID:
		gone, g.Building, s.kind = *g.Building, nil, switchDropNext
	case g.Former != nil && g.Former.ID == e.ID:
		gone, g.Former, s.kind = *g.Former, nil, switchDropFormer
	default:
		return s, fmt.Errorf("generation %d cannot end", e.ID)
	}
	if e.Declined && gone.Model != g.Serving.Model {
		g.Declined = gone.Model
	}
	if gone.Vectors != "" {
		gs.markOrphans(at)
	}
	if !g.uses(gone.Model) && !slices.Contains(g.Unused, gone.Model) {
		g.Unused = append(slices.Clone(g.Unused), gone.Model)
	}
	return s, nil
}

func (g *generations) uses(model string) bool {
	return model == "" || g.Serving.Model == model || g.Building != nil && g.Building.Model == model ||
		g.Former != nil && g.Former.Model == model
}

// syncGenerations drops the document's content in other generations when its searchable version changes.
func (d *Document) syncGenerations(old *Document) {
	if d.Next == nil && d.Former == nil || d.State == StateDeleting {
		return
	}
	if d.Live == nil || old.Live == nil || d.Live.Attempt != old.Live.Attempt {
		d.Next, d.Former = nil, nil
		return
	}
	for _, other := range []**Live{&d.Next, &d.Former} {
		if *other != nil && (*other).Version != d.Live.Version { // same content under a new version number
			moved := **other
			moved.Version = d.Live.Version
			*other = &moved
		}
	}
}

// applyBuilt records a document's content in a generation. The document itself does not change, so
// its revision stays.
func (k *KB) applyBuilt(e *DocumentBuilt) error {
	old, g := k.Document(e.ID), &k.Generations.state
	if !old.hasVectors() || old.Live.Attempt != e.From {
		return fmt.Errorf("document %q has nothing to build from", e.ID)
	}
	d, live := old.clone(), e.Live
	switch {
	case g.Building != nil && g.Building.ID == e.Generation:
		d.Next = &live
		if e.Kept != nil {
			g.Building = g.Building.withKept(e.ID, *e.Kept)
		}
	case g.Serving.ID == e.Generation && live.Attempt == e.From && live.Embedded && live.Chunks == old.Live.Chunks && live.Version == old.Live.Version:
		d.Live = &live
		d.followLive()
	default:
		return fmt.Errorf("document %q was built for generation %d", e.ID, e.Generation)
	}
	k.put(old, d)
	return nil
}

// withKept returns a copy that lists one more document that could not be rechunked.
func (g *Generation) withKept(id string, why DocumentError) *Generation {
	next := *g
	if len(next.Kept) < maxKept {
		next.Kept = append(slices.Clip(next.Kept), KeptChunks{Document: id, Error: why})
	} else {
		next.KeptMore++
	}
	return &next
}

// Searchable returns a non-serving generation, provided that it is complete.
func (gs *Generations) Searchable(id int64) (Generation, error) {
	if former := gs.state.Former; former != nil && former.ID == id {
		return *former, nil
	}
	next := gs.state.Building
	if next == nil || next.ID != id {
		return Generation{}, generationError("generation %d does not exist; the active generation is %d",
			id, gs.state.Serving.ID)
	}
	if built, all := gs.Built(); built < all {
		return Generation{}, generationError(
			"generation %d has indexed %d of %d documents; it becomes searchable when the reindex is complete",
			id,
			built,
			all,
		)
	}
	return *next, nil
}
