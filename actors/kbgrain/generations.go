package kbgrain

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Vectors of two models cannot be compared. So when a knowledge base is to have another
// model, or its documents are to be cut in another way, a generation is built beside the one
// that serves, and searches see all of it at once when it is whole.

// keepFormer is how long there is a way back after a promotion.
const keepFormer = 24 * time.Hour

// modelOf returns the model that a generation is built with.
func (g *kbGrain) modelOf(gen kb.Generation) *models.Model {
	if gen.ID == g.kb.Serving().ID {
		return g.cfg.Models.Of(g.kb)
	}
	return g.cfg.Models.Named(gen.Model)
}

// servingModel is the model that questions are embedded by.
func (g *kbGrain) servingModel() string { return g.cfg.Models.Of(g.kb).Name() }

// wantedModel is the model that the knowledge base is to have by these settings of its own:
// the one that they name, and else the server's. The tenant's default is for new ones, and
// holds for those that have it.
func (g *kbGrain) wantedModel(own kb.Config) string {
	if m := own.Embedding.Model; m != nil && g.cfg.Models.Offers(*m) {
		return *m
	}
	if w := g.work; w != nil && w.settings != nil {
		if m := w.settings.config.Embedding.Model; m != nil && *m == g.recordedModel() && g.cfg.Models.Offers(*m) {
			return *m
		}
	}
	return g.cfg.Models.Default.Name()
}

// buildsWait reports whether anything is to be done for generations.
func (g *kbGrain) buildsWait() bool {
	b, next := g.builds(), g.kb.Building()
	return b.serving.len() > 0 || next != nil && !next.Paused || g.wantedModel(g.kb.Config()) != g.recordedModel()
}

// recordedModel is the model that the journal names, which this node may not have any more.
func (g *kbGrain) recordedModel() string { return cmp.Or(g.kb.Model(), g.servingModel()) }

// lags reports whether there may be something to do for generations that this activation
// does not know of yet.
func (g *kbGrain) lags() bool {
	if g.kb.Building() != nil || len(g.kb.UnusedModels()) > 0 || g.wantedModel(g.kb.Config()) != g.recordedModel() {
		return true
	}
	model, vectors := g.servingModel(), g.kb.Serving().Vectors
	for d := range g.kb.All {
		if d.ByOther(model, vectors) {
			return true
		}
	}
	return false
}

// upgradeLook is how often a knowledge base looks whether the upgrade of the nodes is finished.
// Until then it has no other generation.
const upgradeLook = 5 * time.Minute

// followModel begins a generation by itself when the knowledge base is to have another model.
func (g *kbGrain) followModel() {
	has, want, next := g.recordedModel(), g.wantedModel(g.kb.Config()), g.kb.Building()
	if next != nil && g.cfg.Models.Offers(next.Model) || next == nil && (want == has || want == g.kb.Declined()) || g.work.collecting == want {
		return
	}
	if !g.cfg.Upgraded() {
		g.wakeAt(g.cfg.Now().Add(upgradeLook))
		return
	}
	var events []kb.Event
	var err error
	switch {
	case next != nil && want == has: // the server has lost the model that it was built by
		events, err = g.kb.CancelBuild(false)
	case g.cfg.Models.Offers(has):
		events, err = g.kb.Rebuild(kb.Generation{Model: want, Vectors: g.kb.Serving().Vectors}, has)
	default:
		// Nobody can embed questions by the former model: documents are found by words until
		// they have vectors of the new one, each as soon as it does.
		events, err = g.kb.Replace(kb.Generation{Model: want, Vectors: g.kb.Serving().Vectors}, has, g.cfg.Now().Add(keepFormer))
	}
	if err != nil {
		return
	}
	g.Log().Info("the embedding model is another one: documents are embedded anew", "documents", g.kb.Len())
	g.record(events, nil)
}

// promoteDue has searches see what is built when it is whole, unless somebody wants to say so.
func (g *kbGrain) promoteDue() {
	next := g.kb.Building()
	if next == nil || next.Hold || next.Paused || !g.whole() || g.work.beside != nil && g.work.beside.loading {
		return
	}
	g.prepare(*next, func(err error) {
		if b := g.kb.Building(); err != nil || !g.CanDecide() || b == nil || b.ID != next.ID || b.Hold || b.Paused {
			return
		}
		if events, err := g.kb.Promote(g.cfg.Now().Add(keepFormer), false); err == nil {
			g.record(events, nil)
		}
	})
}

// whole reports whether the generation that is being built has all documents.
func (g *kbGrain) whole() bool {
	b := g.builds()
	if b.next.len() > 0 {
		return false
	}
	for _, run := range b.runs {
		if !run.Serving {
			return false
		}
	}
	return true
}

// endFormer gives up the generation that served before when its time is over.
func (g *kbGrain) endFormer() {
	if g.CanDecide() {
		g.record(g.kb.EndFormer(g.cfg.Now()), nil)
	}
}

// collectVectors removes the vectors of models that no generation has any more.
func (g *kbGrain) collectVectors() {
	w, unused := g.work, g.kb.UnusedModels()
	if len(unused) == 0 || w.collecting != "" || !g.AllCommitted() {
		return
	}
	model, scope, fence := unused[0], g.scope(), g.Fence()
	w.collecting = model
	g.inBackground(func(ctx context.Context) error {
		_, err := g.cfg.Chunks.DeleteVectors(ctx, fence, scope, model)
		return err
	}, func(err error) {
		g.work.collecting = ""
		if err != nil {
			g.again("vectors of a former model not removed yet", err, g.collectVectors)
			return
		}
		g.record([]kb.Event{&kb.VectorsCollected{Model: model}}, nil)
	})
}

// otherConfig checks the settings that a knowledge base is to have, and decides what becomes
// of generations by them. A model that they named before is not checked again: the server may
// not offer it any more.
func (g *kbGrain) otherConfig(c kb.Config) ([]kb.Event, error) {
	was, m := g.kb.Config(), c.Embedding.Model
	check := c
	if m != nil && was.Embedding.Model != nil && *was.Embedding.Model == *m {
		check.Embedding.Model = nil
	}
	if err := g.checkConfig(check, kb.Config{}); err != nil {
		return nil, err
	}
	want, next := g.wantedModel(c), g.kb.Building()
	switch {
	case want == g.wantedModel(was) && (m == nil || was.Embedding.Model != nil && *was.Embedding.Model == *m), next != nil && next.Model == want:
		return nil, nil // nobody speaks of the model, or it is on its way
	case want != g.recordedModel():
		return g.kb.Rebuild(kb.Generation{Model: want, Vectors: g.kb.Serving().Vectors}, g.recordedModel())
	case next != nil:
		return g.kb.CancelBuild(true)
	}
	return nil, nil
}

// decideRebuild begins a generation by request.
func (g *kbGrain) decideRebuild(r *granaryv1.RebuildKnowledgeBaseRequest) (decision, error) {
	if err := g.kb.Exists(); err != nil {
		return decision{}, err
	}
	var events []kb.Event
	own, want := g.kb.Config(), g.servingModel()
	if m := r.GetModel(); m != "" {
		want = m
		if own.Embedding.Model == nil || *own.Embedding.Model != m {
			own.Embedding.Model = &m
			if err := g.checkConfig(own, kb.Config{}); err != nil {
				return decision{}, err
			}
			changed, err := g.kb.Update("", kb.Patch{Config: own}, []string{"config.embedding.model"})
			if err != nil {
				return decision{}, err
			}
			events = changed
		} else if !g.cfg.Models.Offers(m) {
			return decision{}, g.checkConfig(own, kb.Config{})
		}
	}
	place, err := g.placeOfVectors(r.GetVectors())
	if err != nil {
		return decision{}, err
	}
	next := kb.Generation{Model: want, Vectors: place, Hold: r.GetHold()}
	if r.GetRechunk() || r.GetModel() == "" && r.GetVectors() == "" {
		e := g.effective(kb.Config{})
		next.Chunking = &kb.ChunkingConfig{TargetWords: &e.TargetWords, MaxWords: &e.MaxWords, OverlapSentences: &e.OverlapSentences}
	}
	var more []kb.Event
	if next.Chunking != nil || want != g.recordedModel() || place != g.kb.Serving().Vectors {
		more, err = g.kb.Rebuild(next, g.recordedModel())
	} else if g.kb.Building() != nil { // it has what is asked for
		more, err = g.kb.CancelBuild(true)
	}
	return decision{events: append(events, more...), reply: g.kbReply}, err
}

// placeOfVectors is where a generation is to have its vectors by a request.
func (g *kbGrain) placeOfVectors(asked string) (string, error) {
	switch asked {
	case "":
		return g.kb.Serving().Vectors, nil
	case embeddedVectors:
		return "", nil
	}
	if g.cfg.Vectors == nil {
		return "", kb.Errorf(kb.CodeInvalidArgument, kb.ReasonConfigInvalid, "this server has no Qdrant: an operator must set qdrant.url")
	}
	return asked, nil
}

// decideGeneration decides the other calls about generations.
func (g *kbGrain) decideGeneration(m *nodev1.KnowledgeBaseCall) (decision, error) {
	var events []kb.Event
	var err error
	switch op := m.GetOperation().(type) {
	case *nodev1.KnowledgeBaseCall_Rebuild:
		return g.decideRebuild(op.Rebuild)
	case *nodev1.KnowledgeBaseCall_ControlRebuild:
		if a := op.ControlRebuild.GetAction(); a == granaryv1.RebuildAction_REBUILD_ACTION_CANCEL {
			events, err = g.kb.CancelBuild(true)
		} else {
			events, err = g.kb.PauseBuild(a == granaryv1.RebuildAction_REBUILD_ACTION_PAUSE)
		}
	case *nodev1.KnowledgeBaseCall_PromoteRebuild:
		events, err = g.kb.Promote(g.cfg.Now().Add(keepFormer), false)
	case *nodev1.KnowledgeBaseCall_RollBack:
		if f := g.kb.FormerGeneration(); f != nil && f.Model != "" && !g.cfg.Models.Offers(f.Model) {
			return decision{}, kb.Errorf(kb.CodeFailedPrecondition, kb.ReasonGenerationState,
				"the former generation has model %q, which the server does not offer any more", f.Model)
		}
		events, err = g.kb.RollBack()
	}
	return decision{events: events, reply: g.kbReply}, err
}

// whenPrepared makes the index first that a call would have searches see, so that none has to wait.
func (g *kbGrain) whenPrepared(m *nodev1.KnowledgeBaseCall, then func(error)) {
	var gen *kb.Generation
	switch {
	case m.GetPromoteRebuild() != nil:
		if built, all := g.kb.Built(); built == all {
			gen = g.kb.Building()
		}
	case m.GetRollBack() != nil:
		gen = g.kb.FormerGeneration()
	}
	if gen == nil || !g.cfg.Models.Offers(gen.Model) || g.kb.Phase() != kb.PhaseActive {
		then(nil)
		return
	}
	g.prepare(*gen, then)
}

// KeywordOnly counts the documents that have vectors of another model than the one that serves.
func (g *kbGrain) byWords() int {
	b := g.builds()
	n := b.serving.len()
	for _, run := range b.runs {
		if run.Serving {
			n++
		}
	}
	return n
}

// generationsChanged follows an event of generations.
func (g *kbGrain) generationsChanged() {
	for _, s := range []*beside{g.work.beside, g.work.former} {
		if s == nil || s.generation.ID == g.kb.Serving().ID {
			continue
		}
		next, former := g.kb.Building(), g.kb.FormerGeneration()
		if next != nil && next.ID == s.generation.ID || former != nil && former.ID == s.generation.ID {
			continue
		}
		if s == g.work.former {
			g.retireFormer()
		} else {
			g.dropBeside(grain.MovedError())
		}
	}
	g.replanBuilds()
}

// otherModel tells in an answer how many documents are found by their words only.
func (g *kbGrain) otherModel() string {
	n := g.byWords()
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("%d documents were embedded by another model; they are found by their words until that is done anew", n)
}

// generationsProto are the generations as clients see them, the one that serves first.
func (g *kbGrain) generationsProto() []*granaryv1.Generation {
	built, all := g.kb.Built()
	words := g.byWords()
	serving := g.kb.Serving()
	serving.Model = g.servingModel()
	out := []*granaryv1.Generation{generationProto(g.ID().ID, &serving, granaryv1.GenerationState_GENERATION_STATE_SERVING, all-words, all)}
	if next := g.kb.Building(); next != nil {
		p := generationProto(g.ID().ID, next, buildState(next, built == all), built, all)
		if g.work != nil && g.work.builds != nil {
			p.WaitReason = g.work.builds.waits
		}
		out = append(out, p)
	}
	if former := g.kb.FormerGeneration(); former != nil {
		out = append(out, generationProto(g.ID().ID, former, granaryv1.GenerationState_GENERATION_STATE_FORMER, 0, 0))
	}
	return out
}

// buildState is the state of a generation that does not serve yet.
func buildState(next *kb.Generation, whole bool) granaryv1.GenerationState {
	switch {
	case next.Paused:
		return granaryv1.GenerationState_GENERATION_STATE_PAUSED
	case next.Hold && whole:
		return granaryv1.GenerationState_GENERATION_STATE_READY
	}
	return granaryv1.GenerationState_GENERATION_STATE_BUILDING
}

func generationProto(kbID string, gen *kb.Generation, state granaryv1.GenerationState, built, all int) *granaryv1.Generation {
	out := &granaryv1.Generation{Number: gen.ID, State: state, Model: gen.Model, Vectors: cmp.Or(gen.Vectors, embeddedVectors), DocumentCount: int64(all), BuiltCount: int64(built), Hold: gen.Hold,
		BeginTime: wire.Timestamp(gen.Begun), ServeTime: wire.Timestamp(gen.Promoted), ExpireTime: wire.Timestamp(gen.Until), KeptCount: int64(len(gen.Kept) + gen.KeptMore)}
	if gen.Chunking != nil {
		out.Chunking = wire.ConfigProto(kb.Config{Chunking: *gen.Chunking}).GetChunking()
	}
	for _, k := range gen.Kept {
		out.Kept = append(out.Kept, &granaryv1.KeptChunks{Document: wire.DocumentName(kbID, k.Document), Reason: k.Error.Reason, Message: k.Error.Message})
	}
	return out
}
