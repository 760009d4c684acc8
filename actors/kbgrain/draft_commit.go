package kbgrain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/drafts"
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// judgeDraft decides as a commit would, and commits nothing. What the limits refuse is
// looked at again without them: people want to know what it is that does not fit.
func (g *kbGrain) judgeDraft(sources []*kb.DraftSource) (*drafts.Judgement, error) {
	if err := g.kb.Exists(); err != nil {
		return nil, err
	}
	j := &drafts.Judgement{Effects: make([]granaryv1.DraftEffect, len(sources)), Live: make([]string, len(sources)), Limits: g.work.settings.limits}
	list, err := g.additions(sources, kb.ChunkingConfig{})
	if err != nil {
		return nil, err
	}
	for i := range list {
		list[i].Granted = nil // the tenant is asked, not the grant
	}
	added, err := g.kb.AddAll(list)
	if err != nil {
		j.Refusal, _ = errors.AsType[*kb.Error](notAdded(sources, err))
		for i := range list {
			list[i].Limits = kb.Limits{DocumentsPerKB: kb.Unlimited, StorageBytes: 1 << 60}
		}
		added, _ = g.kb.AddAll(list) // none if it is not the limits that refuse
	}
	for i, a := range added {
		there := g.kb.Document(a.ID)
		j.Effects[i] = granaryv1.DraftEffect_DRAFT_EFFECT_NEW
		switch {
		case a.There:
			j.Effects[i] = granaryv1.DraftEffect_DRAFT_EFFECT_UNCHANGED
			continue
		case there != nil:
			j.Effects[i], j.Grows = granaryv1.DraftEffect_DRAFT_EFFECT_CHANGED, j.Grows-there.Source.Size
			if there.Live != nil {
				j.Live[i] = there.Live.Attempt
			}
		}
		j.Grows += sources[i].Source.Size
	}
	return j, nil
}

// draftCommit is a call that commits a draft. From when the draft is read until the caller
// is answered nobody else changes it; when the answer is that it is committed, it is gone.
type draftCommit struct {
	grain.Call
	desk *drafts.Manager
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
		c.Call.Reply(m, err)
		return
	}
	reply, _ := m.(*nodev1.KnowledgeBaseReply)
	go func() {
		if err == nil && reply.GetDraftCommitted() != nil {
			c.desk.RemoveCommitted(c.id)
		}
		done() // before the next one has its turn
		give()
		c.Call.Reply(m, err)
	}()
}

// commitDraft reads a draft beside the mailbox and then has its commit decided as any write.
func (g *kbGrain) commitDraft(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	dc := &draftCommit{Call: c, id: drafts.ID(m.GetCommitDraft().GetName())}
	g.ServeOnce(dc, m.GetHeader(), func() string { return requestHash(m) }, func(c grain.Call) {
		if err := g.kb.Exists(); err != nil {
			g.answer(c, wire.ErrorReply(err))
			return
		}
		w, d := g.ensureWork(), g.openDesk()
		dc.desk = d
		w.background++
		ended := g.cfg.Pipeline.Runs.Begin(g.scope(), "drafts")
		go func() {
			draft, give, err := d.LockForCommit(c.Context(), dc.id)
			if err != nil {
				ended()
				g.Tell(&backgroundMsg{of: w, done: func() { w.background-- }})
				c.Reply(d.ReplyFor(c, nil, err))
				return
			}
			dc.mu.Lock()
			dc.give, dc.done = give, func() {
				ended()
				g.Tell(&backgroundMsg{of: w, done: func() {
					w.background--
					w.committing = nil
					g.clearDesk(d)
				}})
			}
			dc.mu.Unlock()
			// If the activation ends before it is decided, so does the desk, and the caller hears of it.
			stop := context.AfterFunc(d.Context(), func() { c.Reply(nil, grain.MovedError()) })
			g.Tell(&backgroundMsg{of: w, done: func() {
				if stop() {
					w.committing = draft
					g.write(c, m)
				}
			}})
		}()
	})
}

// additions are the requests that a draft stands for, as of now.
func (g *kbGrain) additions(sources []*kb.DraftSource, tried kb.ChunkingConfig) ([]kb.AddRequest, error) {
	out := make([]kb.AddRequest, len(sources))
	for i, s := range sources {
		if out[i] = g.onTop(s.Request()); tried == (kb.ChunkingConfig{}) {
			continue
		}
		c := drafts.OverrideChunking(s.Chunking, tried)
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
	e.Message = fmt.Sprintf("nothing was added, because of source %d of %d (%s): %s", refused.Index+1, len(sources), cmp.Or(s.Name, s.Source.URL), own.Message)
	return &e
}
