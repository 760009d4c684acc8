package kbgrain

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/embed"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Vectors of different models cannot be compared. So a change of the model or of the chunking builds a new
// generation alongside the serving one, and searches switch to it atomically when it is complete.

const (
	// rollbackWindow is how long the previous generation is kept after a promotion.
	rollbackWindow = 24 * time.Hour
	// upgradePoll is the interval between checks whether the cluster upgrade is finished. No generation is built before.
	upgradePoll = 5 * time.Minute
)

// recordedModel returns the model that the journal names. This node may no longer offer it.
func (b *base) recordedModel() string { return cmp.Or(b.kb.Model(), b.servingModel()) }

// chooseModel returns the model that the knowledge base should have with its own configuration: the one named
// there, or else the server's default. The tenant's default counts only if the knowledge base has it already.
// A knowledge base neither gets nor loses a local model without a request.
func (b *base) chooseModel(own settings.Config, tenantDefault *string) string {
	current, offered := b.recordedModel(), b.cfg.Models
	if m := own.Embedding.Model; m != nil && offered.Offers(*m) {
		if embed.NamesModel(*m, current) {
			return current // even if this node has other weights under that name
		}
		return offered.Named(*m).Name()
	}
	if m := tenantDefault; offered.IsLocal(current) || m != nil && *m == current && offered.Offers(*m) {
		return current
	}
	return offered.DefaultFor(current).Name()
}

func (r *rebuilder) targetModel(own settings.Config) string {
	return r.chooseModel(own, r.settings.defaultModel())
}

// configForExport returns the knowledge base's own settings for an archive. After a cancelled reindex or a rollback,
// they still ask for the abandoned model. An archive has no generations, so its import would use that one.
func (r *rebuilder) configForExport() settings.Config {
	own, serving, next := r.kb.Config(), r.recordedModel(), r.kb.Generations.Building()
	isSwitching := next != nil && !next.Hold && next.Model != serving
	if isSwitching || r.targetModel(own) == serving {
		return own
	}

	// Without a setting, an import takes its server's default, which is never one of these.
	needsSetting := serving == settings.NoModel || settings.IsExternalModel(serving)
	if own.Embedding.Model != nil || needsSetting {
		// Another server may have other weights of a local model.
		own.Embedding.Model = new(cmp.Or(embed.LocalName(serving), serving))
	}
	return own
}

// modelOf returns the model that a generation is built with.
func (r *rebuilder) modelOf(gen kb.Generation) *models.Model {
	if gen.ID == r.kb.Generations.Serving().ID {
		return r.cfg.Models.Of(r.kb)
	}
	return r.cfg.Models.Named(gen.Model)
}

// mayNeedBuilds reports whether a new activation may have work to do for generations. It does not create a kbWork.
func (g *kbGrain) mayNeedBuilds() bool {
	var tenantDefault *string
	if g.work != nil {
		tenantDefault = g.work.settings.defaultModel()
	}
	if g.kb.Generations.Building() != nil || len(g.kb.Generations.UnusedModels()) > 0 ||
		g.chooseModel(g.kb.Config(), tenantDefault) != g.recordedModel() {
		return true
	}
	return g.countUnbuilt().stale() > 0
}

// endRollbackWindow ends the previous generation once its time is up.
func (g *kbGrain) endRollbackWindow() {
	if events := g.kb.Generations.EndFormer(g.cfg.Now()); len(events) > 0 && g.CanDecide() {
		g.ensureWork().switcher.record(events, g.endRollbackWindow)
	}
}

// migrateModel begins a generation automatically if the knowledge base should have another model.
func (r *rebuilder) migrateModel() {
	current, want, next := r.recordedModel(), r.targetModel(r.kb.Config()), r.kb.Generations.Building()
	if next != nil && r.cfg.Models.Keeps(next.Model) ||
		next == nil && (want == current || want == r.kb.Generations.Declined()) ||
		r.collecting == want {
		return
	}
	if !r.cfg.Allows(kb.FeatureReindexing) {
		r.tasks.wakeAt(r.cfg.Now().Add(upgradePoll))
		return
	}
	var events []kb.Event
	var err error
	switch {
	case next != nil && want == current: // the server no longer offers the model that was being built
		events, err = r.kb.Generations.CancelBuild(false)
	case r.cfg.Models.Keeps(current):
		events, err = r.kb.Generations.Rebuild(
			kb.Generation{Model: want, Vectors: r.vectorStoreOf(want)},
			current,
		)
	default:
		// Queries cannot be embedded with the old model any more. So switch now: each document is found by
		// keyword search until it has vectors of the new model.
		events, err = r.kb.Generations.Replace(
			kb.Generation{Model: want, Vectors: r.vectorStoreOf(want)},
			current,
			r.cfg.Now().Add(rollbackWindow),
		)
	}
	if err == nil && r.switcher.record(events, r.migrateModel) {
		r.Log().Info("the embedding model has changed; reindexing the documents", "documents", r.kb.Documents.Len())
	}
}

// promoteIfComplete promotes the next generation once it has all documents, unless it is held or paused.
func (r *rebuilder) promoteIfComplete() {
	next := r.kb.Generations.Building()
	if next == nil || next.Hold || next.Paused || !r.isComplete() || r.index.Preparing() || r.switcher.isPreparing() {
		return
	}
	r.index.Prepare(*next, func(err error) {
		if err == nil {
			r.promote(next.ID)
		}
	})
}

// promote promotes a generation whose index is prepared, unless something has come between.
func (r *rebuilder) promote(id int64) {
	if b := r.kb.Generations.Building(); !r.CanDecide() || b == nil || b.ID != id || b.Hold || b.Paused {
		return
	}
	if events, err := r.kb.Generations.Promote(r.cfg.Now().Add(rollbackWindow), false); err == nil {
		r.switcher.record(events, func() { r.promote(id) })
	}
}

// isComplete reports whether the next generation has all documents.
func (r *rebuilder) isComplete() bool {
	for _, run := range r.plan.runs {
		if !run.Serving {
			return false
		}
	}
	return r.countUnbuilt().next == 0
}

// prepareSwitch calls done. If the call promotes or rolls back, it first prepares the index of the generation
// that will serve, so that no search has to wait for it.
func (r *rebuilder) prepareSwitch(m *nodev1.KnowledgeBaseCall, done func(error)) {
	var gen *kb.Generation
	switch {
	case m.GetPromoteRebuild() != nil:
		if built, all := r.kb.Generations.Built(); built == all {
			gen = r.kb.Generations.Building()
		}
	case m.GetRollBack() != nil:
		gen = r.kb.Generations.Former()
	}
	if gen == nil || !r.cfg.Models.Offers(gen.Model) || r.kb.Phase() != kb.PhaseActive {
		done(nil)
		return
	}
	r.index.Prepare(*gen, done)
}

// collectUnusedVectors deletes the vectors of models that no generation uses any more.
func (r *rebuilder) collectUnusedVectors() {
	unused := r.kb.Generations.UnusedModels()
	if len(unused) == 0 || r.collecting != "" || !r.AllCommitted() {
		return
	}
	model, scope, fence := unused[0], r.scope(), r.Fence()
	if model == r.cfg.Models.Of(r.kb).InterimName() && r.kb.Documents.Pending()+r.countUnbuilt().interim > 0 {
		return // new documents still use these vectors
	}
	r.collecting = model
	stored := r.cfg.Models.StoredWith(model)
	r.tasks.run(func(ctx context.Context) error {
		for _, name := range stored {
			if _, err := r.cfg.Chunks.DeleteVectors(ctx, fence, scope, name); err != nil {
				return err
			}
		}
		return nil
	}, func(err error) {
		r.collecting = ""
		if err != nil {
			r.tasks.retryCleanup("failed to delete the vectors of an unused model; will retry",
				err, r.collectUnusedVectors)
			return
		}
		r.host.record([]kb.Event{&kb.VectorsCollected{Model: model}}, nil)
	})
}

// decideConfigChange validates a new configuration and returns the generation events that follow from it. An
// unchanged model is not validated again, because the server may no longer offer it.
func (r *rebuilder) decideConfigChange(c settings.Config) ([]kb.Event, error) {
	old, m := r.kb.Config(), c.Embedding.Model
	check := c
	if m != nil && old.Embedding.Model != nil && *old.Embedding.Model == *m {
		check.Embedding.Model = nil
	}
	if err := r.settings.checkConfig(check, settings.Config{}); err != nil {
		return nil, err
	}
	want, next := r.targetModel(c), r.kb.Generations.Building()
	switch {
	case want == r.targetModel(old) && (m == nil || old.Embedding.Model != nil && *old.Embedding.Model == *m),
		next != nil && next.Model == want:
		return nil, nil // the model is unchanged, or is being built already
	case want != r.recordedModel():
		return r.kb.Generations.Rebuild(
			kb.Generation{Model: want, Vectors: r.vectorStoreOf(want)},
			r.recordedModel(),
		)
	case next != nil:
		return r.kb.Generations.CancelBuild(true)
	}
	return nil, nil
}

// impliedModel returns the local model that a request switches to without naming it, or "". It accepts nil.
func (r *rebuilder) impliedModel(req *granaryv1.RebuildKnowledgeBaseRequest) string {
	if req.GetModel() != "" || req.GetVectors() != "" || req.GetRechunk() {
		return ""
	}

	initial := r.settings.initialModel(r.kb.Config())
	if !r.cfg.Models.IsLocal(initial) || initial == r.servingModel() {
		return ""
	}
	return initial
}

// decideRebuild returns the events that begin a generation on request.
func (r *rebuilder) decideRebuild(req *granaryv1.RebuildKnowledgeBaseRequest) ([]kb.Event, error) {
	if err := r.kb.Exists(); err != nil {
		return nil, err
	}
	var events []kb.Event
	own, want := r.kb.Config(), cmp.Or(r.impliedModel(req), r.servingModel())
	if m := req.GetModel(); m != "" {
		if own.Embedding.Model == nil || *own.Embedding.Model != m {
			own.Embedding.Model = &m
			if err := r.settings.checkConfig(own, settings.Config{}); err != nil {
				return nil, err
			}
			changed, err := r.kb.Update("", kb.Patch{Config: own}, []string{"config.embedding.model"})
			if err != nil {
				return nil, err
			}
			events = changed
		} else if !r.cfg.Models.Offers(m) {
			return nil, r.settings.checkConfig(own, settings.Config{})
		}
		want = r.cfg.Models.Named(m).Name()
	}
	store, err := r.vectorStoreFor(want, req.GetVectors())
	if err != nil {
		return nil, err
	}
	next := kb.Generation{Model: want, Vectors: store, Hold: req.GetHold()}
	if req.GetRechunk() || req.GetModel() == "" && req.GetVectors() == "" {
		e := r.settings.effective(settings.Config{})
		next.Chunking = &settings.ChunkingConfig{
			TargetWords:      &e.TargetWords,
			MaxWords:         &e.MaxWords,
			OverlapSentences: &e.OverlapSentences,
		}
	}
	var more []kb.Event
	if next.Chunking != nil || want != r.recordedModel() || store != r.kb.Generations.Serving().Vectors {
		more, err = r.kb.Generations.Rebuild(next, r.recordedModel())
	} else if r.kb.Generations.Building() != nil { // the serving generation already matches the request
		more, err = r.kb.Generations.CancelBuild(true)
	}
	return append(events, more...), err
}

// vectorStoreOf returns the [kb.Generation.Vectors] of a new generation with a model. Vectors stay where they are,
// and the first ones go where the server puts those of new knowledge bases.
func (b *base) vectorStoreOf(model string) string {
	switch {
	case model == settings.NoModel:
		return ""
	case b.kb.Phase() == kb.PhaseNone || b.kb.Model() == settings.NoModel:
		return b.cfg.NewVectors
	}
	return b.kb.Generations.Serving().Vectors
}

// vectorStoreFor returns the [kb.Generation.Vectors] that a request asks for.
func (r *rebuilder) vectorStoreFor(model, requested string) (string, error) {
	switch {
	case requested == "":
		return r.vectorStoreOf(model), nil
	case requested == embeddedVectors:
		return "", nil
	case model == settings.NoModel:
		return "", kb.NoModelError("a vector store")
	}
	if r.cfg.Vectors == nil {
		return "", apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonConfigInvalid,
			"this server has no Qdrant: an operator must set qdrant.url")
	}
	return requested, nil
}

// searchNotice returns the notice for a semantic or hybrid search while some documents lack usable vectors.
func (b *base) searchNotice(access *retrieval.Access) string {
	n := b.countUnbuilt().keywordOnly
	if n > 0 && access.Restricted {
		n = b.countVisibleStale(access)
	}
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(
		"%d documents were embedded by another model; only keyword search finds them until they are reindexed",
		n,
	)
}

// generationsProto returns the generations as clients see them, the serving one first.
func (r *rebuilder) generationsProto() []*granaryv1.Generation {
	built, all := r.kb.Generations.Built()
	unbuilt := r.countUnbuilt()
	serving := r.kb.Generations.Serving()
	serving.Model = r.servingModel()
	out := []*granaryv1.Generation{
		generationProto(
			r.ID().ID,
			&serving,
			granaryv1.GenerationState_GENERATION_STATE_SERVING,
			all-unbuilt.stale(),
			all,
		),
	}
	out[0].Throughput = r.throughput(serving, unbuilt.stale())
	if out[0].InterimCount = int64(unbuilt.interim); unbuilt.interim > 0 {
		out[0].WaitReason, out[0].InterimTimeLeft = r.waitReason(serving), r.interimTimeLeft()
	}
	if next := r.kb.Generations.Building(); next != nil {
		p := generationProto(r.ID().ID, next, buildState(next, built == all), built, all)
		p.WaitReason = r.waitReason(*next)
		p.Throughput = r.throughput(*next, all-built)
		out = append(out, p)
	}
	if previous := r.kb.Generations.Former(); previous != nil {
		out = append(out, generationProto(r.ID().ID, previous, granaryv1.GenerationState_GENERATION_STATE_FORMER, 0, 0))
	}
	return out
}

// buildState returns the state of a generation that does not serve yet.
func buildState(next *kb.Generation, complete bool) granaryv1.GenerationState {
	switch {
	case next.Paused:
		return granaryv1.GenerationState_GENERATION_STATE_PAUSED
	case next.Hold && complete:
		return granaryv1.GenerationState_GENERATION_STATE_READY
	}
	return granaryv1.GenerationState_GENERATION_STATE_BUILDING
}

func generationProto(
	kbID string,
	gen *kb.Generation,
	state granaryv1.GenerationState,
	built, all int,
) *granaryv1.Generation {
	out := &granaryv1.Generation{
		Number:        gen.ID,
		State:         state,
		Model:         gen.Model,
		Vectors:       cmp.Or(gen.Vectors, embeddedVectors),
		DocumentCount: int64(all),
		BuiltCount:    int64(built),
		Hold:          gen.Hold,
		BeginTime:     wire.Timestamp(gen.Begun),
		ServeTime:     wire.Timestamp(gen.Promoted),
		ExpireTime:    wire.Timestamp(gen.Until),
		KeptCount:     int64(len(gen.Kept) + gen.KeptMore),
	}
	if gen.Chunking != nil {
		out.Chunking = wire.ConfigProto(settings.Config{Chunking: *gen.Chunking}).GetChunking()
	}
	for _, k := range gen.Kept {
		out.Kept = append(out.Kept, &granaryv1.KeptChunks{
			Document: wire.DocumentName(kbID, k.Document),
			Reason:   k.Error.Reason,
			Message:  k.Error.Message,
		})
	}
	return out
}

func (g *kbGrain) decideRebuild(m *nodev1.KnowledgeBaseCall) (decision, error) {
	events, err := g.work.rebuilder.decideRebuild(m.GetRebuild())
	if err != nil {
		return decision{}, err
	}

	d := decision{events: events, reply: g.knowledgeBaseReply}
	if model := g.work.rebuilder.impliedModel(m.GetRebuild()); model != "" {
		d.warn("This reindex also switches the embedding model from %s to %s. To keep the model, "+
			"cancel it or roll back, and reindex with the option rechunk.", g.servingModel(), model)
	}
	return d, nil
}

func (g *kbGrain) decideControlRebuild(m *nodev1.KnowledgeBaseCall) (d decision, err error) {
	if action := m.GetControlRebuild().GetAction(); action == granaryv1.RebuildAction_REBUILD_ACTION_CANCEL {
		d.events, err = g.kb.Generations.CancelBuild(true)
	} else {
		d.events, err = g.kb.Generations.PauseBuild(action == granaryv1.RebuildAction_REBUILD_ACTION_PAUSE)
	}
	d.reply = g.knowledgeBaseReply
	return d, err
}

func (g *kbGrain) decidePromoteRebuild(*nodev1.KnowledgeBaseCall) (decision, error) {
	events, err := g.kb.Generations.Promote(g.cfg.Now().Add(rollbackWindow), false)
	return decision{events: events, reply: g.knowledgeBaseReply}, err
}

func (g *kbGrain) decideRollBack(*nodev1.KnowledgeBaseCall) (decision, error) {
	if gen := g.kb.Generations.Former(); gen != nil && gen.Model != "" && !g.cfg.Models.Offers(gen.Model) {
		return decision{}, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonGenerationState,
			"the previous generation uses model %q, which the server no longer offers", gen.Model)
	}

	events, err := g.kb.Generations.RollBack()
	if err == nil {
		err = g.checkFormerVectors()
	}
	return decision{events: events, reply: g.knowledgeBaseReply}, err
}

// checkFormerVectors rejects a rollback to an external model if some documents have no vectors of it. The server cannot
// compute them, so semantic search would never find those documents.
func (b *base) checkFormerVectors() error {
	model := b.kb.Generations.Former().Model
	if model == b.recordedModel() || !b.cfg.Models.Named(model).NeedsVectors() {
		return nil
	}

	missing := b.kb.Generations.MissingFromFormer()
	if missing == 0 {
		return nil
	}
	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonGenerationState,
		"Documents that were added, replaced or reprocessed since the reindex, and have no vectors of %s: %d. "+
			"The server cannot compute these vectors. Delete the documents and add them again after the rollback, "+
			"or import all into a new knowledge base with that model.", model, missing)
}
