package actors

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// draftCommit is a call that commits a draft. From when the draft is read until the caller
// is answered nobody else changes it; when the answer is that it is committed, it is gone.
type draftCommit struct {
	call
	g    *kbGrain
	desk *desk
	id   string

	mu   sync.Mutex
	give func() // the turn; nil: this call does not have it
	done func() // tells the knowledge base that it is over
}

// Reply implements call, on any goroutine.
func (c *draftCommit) Reply(m proto.Message, err error) {
	c.mu.Lock()
	give, done := c.give, c.done
	c.give, c.done = nil, nil
	c.mu.Unlock()
	if give == nil {
		c.call.Reply(m, err)
		return
	}
	reply, _ := m.(*nodev1.KnowledgeBaseReply)
	go func() {
		if err == nil && reply.GetDraftCommitted() != nil {
			c.desk.committed(c.id)
		}
		done() // before the next one has its turn
		give()
		c.call.Reply(m, err)
	}()
}

// committed removes a draft that has become documents. What is left of it ends with its time.
func (d *desk) committed(id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(d.ctx), commitTimeout) // the knowledge base may be leaving
	defer cancel()
	draft, err := d.find(ctx, id)
	if err == nil {
		d.leave(draft.Sources...)
		err = d.forget(ctx, draft)
	}
	if err != nil {
		d.deps.Logger.Warn("a draft that is committed is still there", "grain", d.id.String(), "error", err)
	}
}

// commitDraft reads a draft beside the mailbox and then has its commit decided as any write.
func (g *kbGrain) commitDraft(c call, m *nodev1.KnowledgeBaseCall) {
	dc := &draftCommit{call: c, g: g, id: draftID(m.GetCommitDraft().GetName())}
	g.once(dc, m.GetHeader(), func() string { return requestHash(m) }, func(c call) {
		if err := g.kb.Exists(); err != nil {
			g.answer(c, errorReply(err))
			return
		}
		w, d := g.busy(), g.openDesk()
		dc.desk = d
		w.background++
		ended := g.deps.runs.begin(d.scope, "drafts")
		go func() {
			draft, give, err := d.forCommit(c.Context(), dc.id)
			if err != nil {
				ended()
				g.tell(&backgroundMsg{of: w, done: func() { w.background-- }})
				c.Reply(d.answer(c, nil, err))
				return
			}
			dc.mu.Lock()
			dc.give, dc.done = give, func() {
				ended()
				g.tell(&backgroundMsg{of: w, done: func() {
					w.background--
					w.committing = nil
					g.clearDesk(d)
				}})
			}
			dc.mu.Unlock()
			// If the activation ends before it is decided, so does the desk, and the caller hears of it.
			stop := context.AfterFunc(d.ctx, func() { c.Reply(nil, movedError()) })
			g.tell(&backgroundMsg{of: w, done: func() {
				if stop() {
					w.committing = draft
					g.write(c, m)
				}
			}})
		}()
	})
}

// forCommit reads a draft and makes sure that its sources are there, so that no commit of
// the knowledge base fails for them. Who gets it has the turn.
func (d *desk) forCommit(caller context.Context, id string) (draft *kb.Draft, give func(), err error) {
	ctx, cancel := d.asLongAs(caller)
	defer cancel()
	if give, err = d.take(ctx); err != nil {
		return nil, nil, err
	}
	if draft, err = d.find(ctx, id); err == nil {
		err = d.checkSources(ctx, draft)
	}
	if err != nil {
		give()
		return nil, nil, err
	}
	return draft, give, nil
}

func (d *desk) checkSources(ctx context.Context, draft *kb.Draft) error {
	if len(draft.Sources) == 0 {
		return kb.Errorf(kb.CodeFailedPrecondition, kb.ReasonDraftEmpty, "draft %q has no sources", draft.ID)
	}
	loose, err := pages(func(after string) ([]string, error) {
		return d.deps.Blobs.ClaimedBlobs(ctx, journal.Identity{Tenant: d.id.Tenant}, after, blobPage)
	})
	if err != nil {
		return err
	}
	there := setOf(loose)
	for _, s := range draft.Sources {
		if s.Source.Blob == "" || there[s.Source.Blob] {
			continue
		}
		// A document may have it, whose commit the draft outlived.
		body, _, err := d.deps.Blobs.OpenBlob(ctx, d.id.Tenant, s.Source.Blob)
		if errors.Is(err, journal.ErrNotFound) {
			return kb.Errorf(kb.CodeFailedPrecondition, kb.ReasonDraftUnreadable, "the bytes of %s are gone; add the source again",
				firstOf(s.Name, "source "+s.ID)).With("cause", "SOURCE_MISSING")
		}
		if err == nil {
			err = body.Close()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// additions are the requests that a draft stands for, as of now.
func (g *kbGrain) additions(sources []*kb.DraftSource, tried kb.ChunkingConfig) ([]kb.AddRequest, error) {
	out := make([]kb.AddRequest, len(sources))
	for i, s := range sources {
		if out[i] = g.onTop(s.Request()); tried == (kb.ChunkingConfig{}) {
			continue
		}
		c := tryChunking(s.Chunking, tried)
		if err := g.checkConfig(g.kb.Config(), kb.Config{Chunking: c}); err != nil {
			return nil, err
		}
		out[i].Chunking = &c
	}
	return out, nil
}

// decideCommitDraft adds all documents of a draft, or none.
func (g *kbGrain) decideCommitDraft(r *granaryv1.CommitDraftRequest) (decision, error) {
	tried, err := g.chunkingOverride(r.GetChunking())
	if err != nil {
		return decision{}, err
	}
	if tried == nil {
		tried = &kb.ChunkingConfig{}
	}
	sources := g.work.committing.Sources
	list, err := g.additions(sources, *tried)
	if err != nil {
		return decision{}, err
	}
	added, err := g.kb.AddAll(list)
	if err != nil {
		return decision{}, notAdded(sources, err)
	}
	d := decision{record: true}
	for _, a := range added {
		d.events = append(d.events, a.Events...)
	}
	d.reply = func() *nodev1.KnowledgeBaseReply {
		out := &granaryv1.CommitDraftResponse{}
		for _, a := range added {
			out.Documents = append(out.Documents, &granaryv1.CommittedSource{Document: g.document(g.kb.Document(a.ID)), Duplicate: a.There, Updated: a.Updated})
		}
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_DraftCommitted{DraftCommitted: out}}
	}
	return d, nil
}

// notAdded says which source of a draft keeps all of them out.
func notAdded(sources []*kb.DraftSource, err error) error {
	refused, ok := errors.AsType[*kb.NotAdded](err)
	own, told := errors.AsType[*kb.Error](err)
	if !ok || !told {
		return err
	}
	s, e := sources[refused.Index], *own
	e.Message = fmt.Sprintf("nothing was added, because of source %d of %d (%s): %s", refused.Index+1, len(sources), firstOf(s.Name, s.Source.URL), own.Message)
	return &e
}
