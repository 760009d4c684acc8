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
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// commitDraft locks and reads a draft off the mailbox, and then decides its commit like any other write.
func (g *kbGrain) commitDraft(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	dc := &draftCommit{Call: c, id: drafts.ID(m.GetCommitDraft().GetName())}
	g.ServeOnce(dc, m.GetHeader(), func() string { return requestHash(m) }, func(c grain.Call) {
		if !g.requireExists(c) {
			return
		}
		g.ensureWork().drafts.lockForCommit(c, m, dc, func(draft *kb.Draft) {
			g.write(c, m, func(g *kbGrain, m *nodev1.KnowledgeBaseCall) (decision, error) {
				return g.decideCommitDraft(m.GetCommitDraft(), draft.Sources)
			})
		})
	})
}

// draftCommit is a call that commits a draft. It holds the draft's lock from the read until the reply. A
// successful reply deletes the draft.
type draftCommit struct {
	grain.Call
	manager *drafts.Manager
	id      string

	mu     sync.Mutex
	unlock func() // nil unless this call holds the lock
	done   func() // ends the grain's task
}

// Reply implements [grain.Call]. It is safe on any goroutine.
func (c *draftCommit) Reply(m proto.Message, err error) {
	c.mu.Lock()
	unlock, done := c.unlock, c.done
	c.unlock, c.done = nil, nil
	c.mu.Unlock()
	if unlock == nil {
		c.Call.Reply(m, err)
		return
	}
	reply, _ := m.(*nodev1.KnowledgeBaseReply)
	go func() {
		if err == nil && reply.GetDraftCommitted() != nil {
			c.manager.RemoveCommitted(c.id)
		}
		done() // before the next call gets the lock
		unlock()
		c.Call.Reply(m, err)
	}()
}

// lockForCommit locks and reads the draft of dc, and then calls next on the mailbox. c is the call to reply to,
// and wraps dc.
func (s *draftSessions) lockForCommit(
	c grain.Call,
	m *nodev1.KnowledgeBaseCall,
	dc *draftCommit,
	next func(*kb.Draft),
) {
	d := s.openFor(m)
	dc.manager = d.Manager
	s.tasks.begin()
	ended := s.cfg.Pipeline.Runs.Begin(s.scope(), "drafts")
	go func() {
		draft, unlock, err := d.LockForCommit(c.Context(), dc.id)
		if err != nil {
			ended()
			s.tasks.finish(func() {})
			c.Reply(d.ReplyFor(c, nil, err))
			return
		}
		dc.mu.Lock()
		dc.unlock, dc.done = unlock, func() {
			ended()
			s.tasks.finish(func() { s.discardGarbage(d.Manager) })
		}
		dc.mu.Unlock()
		// If the activation ends first, the posted function never runs, but the manager's context ends.
		stop := context.AfterFunc(d.Context(), func() { c.Reply(nil, grain.MovedError()) })
		s.tasks.post(func() {
			if stop() {
				next(draft)
			}
		})
	}()
}

// decideCommitDraft adds all documents of a draft, or none.
func (g *kbGrain) decideCommitDraft(r *granaryv1.CommitDraftRequest, sources []*kb.DraftSource) (decision, error) {
	override, err := g.work.settings.chunkingOverride(r.GetChunking())
	if err != nil {
		return decision{}, err
	}
	if override == nil {
		override = &settings.ChunkingConfig{}
	}
	list, err := g.draftAdditions(sources, *override)
	if err != nil {
		return decision{}, err
	}
	added, err := g.kb.AddAll(list)
	if err != nil {
		return decision{}, withSourceName(sources, err)
	}
	d := decision{record: true}
	for _, a := range added {
		d.events = append(d.events, a.Events...)
	}
	d.reply = func() *nodev1.KnowledgeBaseReply {
		out := &granaryv1.CommitDraftResponse{}
		for _, a := range added {
			out.Documents = append(out.Documents, &granaryv1.CommittedSource{
				Document:  g.documentProto(g.kb.Document(a.ID)),
				Duplicate: a.Exists,
				Updated:   a.Updated,
			})
		}
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_DraftCommitted{DraftCommitted: out}}
	}
	return d, nil
}

// judgeDraft predicts the effect of committing the sources, and changes nothing. If a limit refuses them, it
// decides again without limits, so that the user sees what does not fit.
func (g *kbGrain) judgeDraft(sources []*kb.DraftSource) (*drafts.DryRun, error) {
	if err := g.kb.Exists(); err != nil {
		return nil, err
	}
	j := &drafts.DryRun{
		Effects: make([]granaryv1.DraftEffect, len(sources)),
		Live:    make([]string, len(sources)),
		Limits:  g.work.settings.limits(),
	}
	list, err := g.draftAdditions(sources, settings.ChunkingConfig{})
	if err != nil {
		return nil, err
	}
	for i := range list {
		list[i].Granted = nil // check against the tenant's quota, not against the current grant
	}
	added, err := g.kb.AddAll(list)
	if err != nil {
		j.Refusal, _ = errors.AsType[*apierror.Error](withSourceName(sources, err))
		for i := range list {
			list[i].Limits = settings.Limits{DocumentsPerKB: settings.Unlimited, StorageBytes: 1 << 60}
		}
		added, _ = g.kb.AddAll(list) // empty if something other than a limit refuses
	}
	for i, a := range added {
		existing := g.kb.Document(a.ID)
		j.Effects[i] = granaryv1.DraftEffect_DRAFT_EFFECT_NEW
		switch {
		case a.Exists:
			j.Effects[i] = granaryv1.DraftEffect_DRAFT_EFFECT_UNCHANGED
			continue
		case existing != nil:
			j.Effects[i], j.AddedBytes = granaryv1.DraftEffect_DRAFT_EFFECT_CHANGED, j.AddedBytes-existing.Source.Size
			if existing.Live != nil {
				j.Live[i] = existing.Live.Attempt
			}
		}
		j.AddedBytes += sources[i].Source.Size
	}
	return j, nil
}

// draftAdditions returns the requests that would add a draft's sources now.
func (g *kbGrain) draftAdditions(sources []*kb.DraftSource, override settings.ChunkingConfig) ([]kb.AddRequest, error) {
	out := make([]kb.AddRequest, len(sources))
	for i, s := range sources {
		if out[i] = g.work.quota.completeRequest(s.Request()); override == (settings.ChunkingConfig{}) {
			continue
		}
		c := drafts.OverrideChunking(s.Chunking, override)
		if err := g.work.settings.checkConfig(g.kb.Config(), settings.Config{Chunking: c}); err != nil {
			return nil, err
		}
		out[i].Chunking = &c
	}
	return out, nil
}

// withSourceName adds to an error which source caused a draft to be refused.
func withSourceName(sources []*kb.DraftSource, err error) error {
	refused, ok := errors.AsType[*kb.BatchAddError](err)
	cause, hasCause := errors.AsType[*apierror.Error](err)
	if !ok || !hasCause {
		return err
	}
	s, e := sources[refused.Index], *cause
	e.Message = fmt.Sprintf("nothing was added, because of source %d of %d (%s): %s",
		refused.Index+1, len(sources), cmp.Or(s.Name, s.Source.URL), cause.Message)
	return &e
}
