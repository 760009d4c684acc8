package kbgrain

import (
	"context"

	"granary.dev/granary/actors/drafts"
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Drafts are not part of the knowledge base's state. They are kept in the TTL store, and the node that owns the
// knowledge base works on them off the mailbox. Only committing a draft is a write.

// draftsHost is what the draft sessions need of the grain.
type draftsHost interface {
	judgeDraft(sources []*kb.DraftSource) (*drafts.DryRun, error)
}

// draftSessions runs the work on drafts. The grain is not idle during that work, and an erasure waits for it.
type draftSessions struct {
	part
	host      draftsHost
	settings  *tenantSettings
	collector *collector

	manager *drafts.Manager // nil until a draft is used
}

func draftsOf(g *kbGrain) *draftSessions { return &g.ensureWork().drafts }

// draftTask is one call's work on drafts. It runs off the mailbox.
type draftTask func(context.Context, drafts.Session) (*nodev1.KnowledgeBaseReply, error)

// open returns the draft manager of this activation.
func (s *draftSessions) open() *drafts.Manager {
	if s.manager == nil || s.manager.Context().Err() != nil {
		s.manager = drafts.NewManager(s.tasks.ctx, s.cfg.Drafts, s.ID(), s.scope())
	}
	return s.manager
}

// openFor returns the drafts as a caller sees them.
func (s *draftSessions) openFor(m *nodev1.KnowledgeBaseCall) drafts.Session {
	return s.open().As(s.kb.Access.Policy(), s.readerOf(m.GetHeader()))
}

// close cancels all work on drafts. Waiting callers learn that the knowledge base has moved or is gone.
func (s *draftSessions) close() {
	if s.manager != nil {
		s.manager.Close()
	}
}

// run runs a task and replies with its result. It then calls cleanup, unless that is nil.
func (s *draftSessions) run(c grain.Call, m *nodev1.KnowledgeBaseCall, task draftTask, cleanup func()) {
	d, revision := s.openFor(m), s.Committed()
	s.tasks.begin()
	ended := s.cfg.Pipeline.Runs.Begin(s.scope(), "drafts")
	go func() {
		defer s.tasks.finish(func() { s.discardGarbage(d.Manager) })
		defer ended()
		ctx, cancel := d.WithCaller(c.Context())
		defer cancel()
		r, err := grain.Guard(s.cfg.Logger, "draft", func() (*nodev1.KnowledgeBaseReply, error) { return task(ctx, d) })
		if r, err = d.ReplyFor(c, r, err); r != nil {
			r.Revision = revision
		}
		c.Reply(r, err)
		if cleanup != nil {
			cleanup()
		}
	}()
}

// discardGarbage deletes the blobs that drafts no longer need. It skips those that a document has claimed,
// which happens if a draft outlives its commit.
func (s *draftSessions) discardGarbage(d *drafts.Manager) {
	if blobs := d.TakeGarbage(); len(blobs) > 0 {
		s.collector.discardUnlessIn(s.kb.Documents.View(), blobs)
	}
}

// read runs a task that parses a draft's sources, with the current settings and an optional chunking override.
func (s *draftSessions) read(
	c grain.Call,
	m *nodev1.KnowledgeBaseCall,
	chunking *granaryv1.ChunkingConfig,
	task func(context.Context, *drafts.Reader) (*nodev1.KnowledgeBaseReply, error),
) {
	override, err := s.settings.chunkingOverride(chunking)
	if err != nil {
		s.reply(c, wire.ErrorReply(err))
		return
	}
	o := drafts.ReaderOptions{
		Model:     s.cfg.Models.Of(s.kb).Ingest(),
		PermitKey: s.permitKey(),
		MaxRuns:   s.settings.maxRuns(),
		MaxSlots:  int(s.settings.limits().ConcurrentProcessing),
		Resolve:   s.settings.resolver(),
		Judge:     s.judge,

		MaxDescriptions: s.settings.maxDescriptions(),
		OnlyScans:       s.settings.readsOnlyScans(),
		Vision:          s.settings.vision(),
	}
	if override != nil {
		o.Chunking = *override
	}
	reader := s.openFor(m).NewReader(o)
	s.run(c, m, func(ctx context.Context, _ drafts.Session) (*nodev1.KnowledgeBaseReply, error) {
		return task(ctx, reader)
	}, reader.Finish)
}

// judge runs judgeDraft on the mailbox and waits for the result. It runs off the mailbox.
func (s *draftSessions) judge(ctx context.Context, sources []*kb.DraftSource) (*drafts.DryRun, error) {
	var j *drafts.DryRun
	done := make(chan error, 1)
	s.tasks.post(func() {
		var err error
		j, err = s.host.judgeDraft(sources)
		done <- err
	})
	select {
	case err := <-done:
		return j, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// draftAccess guards the operations that read or shrink drafts.
func draftAccess(next handler) handler { return onceCreated(withSettings(next)) }

// draftWork guards the operations that store or parse something. They need an active tenant. They also need a
// finished upgrade, because the first release does not know drafts and could become the next owner.
func draftWork(next handler) handler {
	return draftAccess(func(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
		settings := &g.work.settings
		settings.recheckState(m, grain.OrReply(c, func() {
			switch err := settings.checkState(m); {
			case err != nil:
				g.reply(c, wire.ErrorReply(err))
			case !g.cfg.Allows(kb.FeatureDrafts):
				g.reply(c, wire.ErrorReply(kb.UpgradeUnfinished()))
			default:
				next(g, c, m)
			}
		}))
	})
}

func (s *draftSessions) get(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	s.run(c, m, func(ctx context.Context, d drafts.Session) (*nodev1.KnowledgeBaseReply, error) {
		return d.Get(ctx, m.GetGetDraft())
	}, nil)
}

func (s *draftSessions) list(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	s.run(c, m, func(ctx context.Context, d drafts.Session) (*nodev1.KnowledgeBaseReply, error) {
		return d.List(ctx)
	}, nil)
}

func (s *draftSessions) removeSource(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	s.run(c, m, func(ctx context.Context, d drafts.Session) (*nodev1.KnowledgeBaseReply, error) {
		return d.Remove(ctx, m.GetRemoveDraftSource())
	}, nil)
}

func (s *draftSessions) delete(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	s.run(c, m, func(ctx context.Context, d drafts.Session) (*nodev1.KnowledgeBaseReply, error) {
		return d.Delete(ctx, m.GetDeleteDraft())
	}, nil)
}

func (s *draftSessions) create(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	s.run(c, m, func(ctx context.Context, d drafts.Session) (*nodev1.KnowledgeBaseReply, error) {
		return d.Create(ctx, m.GetCreateDraft(), m.GetHeader().GetPrincipal(), m.GetHeader().GetIdempotencyKey())
	}, nil)
}

func (g *kbGrain) addDraftSource(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	r := m.GetAddDraftSource()
	q, err := g.admitAddition(&nodev1.AddDocument{Spec: r.GetSpec(), Source: r.GetSource()})
	var source *kb.DraftSource
	if err == nil {
		source, err = kb.NewDraftSource(q)
	}
	if err != nil {
		g.reply(c, wire.ErrorReply(err))
		return
	}
	g.work.drafts.run(c, m, func(ctx context.Context, d drafts.Session) (*nodev1.KnowledgeBaseReply, error) {
		return d.Add(ctx, drafts.ID(r.GetParent()), source, q.Limits.StorageBytes)
	}, nil)
}

func (s *draftSessions) preview(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	s.read(
		c,
		m,
		m.GetPreviewDraft().GetChunking(),
		func(ctx context.Context, r *drafts.Reader) (*nodev1.KnowledgeBaseReply, error) {
			return r.Preview(ctx, m.GetPreviewDraft())
		},
	)
}

func (s *draftSessions) estimate(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	s.read(
		c,
		m,
		m.GetEstimateDraft().GetChunking(),
		func(ctx context.Context, r *drafts.Reader) (*nodev1.KnowledgeBaseReply, error) {
			return r.Estimate(ctx, m.GetEstimateDraft())
		},
	)
}
