package kbgrain

import (
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// A knowledge base may end after a time without use. The last use is a counter beside the
// journal, written at most once for each step of [kb.KB.UseNoted], and ahead: what is noted is
// never before a use that was answered.

const usedCounter = "used"

// NeedsCounters is true if the knowledge base expires when idle: its last use is a counter.
func (s kbState) NeedsCounters() bool { return s.Idle() > 0 }

func usedOf(counters []journal.Counter) time.Time {
	for _, c := range counters {
		if c.Name == usedCounter {
			return time.UnixMicro(c.Value).UTC()
		}
	}
	return time.Time{}
}

// isUse reports whether a client uses the knowledge base by a call: not who only looks at what
// there is, or at how far it has come.
func isUse(m *nodev1.KnowledgeBaseCall) bool {
	switch m.GetOperation().(type) {
	case *nodev1.KnowledgeBaseCall_Search, *nodev1.KnowledgeBaseCall_GetText, *nodev1.KnowledgeBaseCall_ListChunks, *nodev1.KnowledgeBaseCall_FindSource,
		*nodev1.KnowledgeBaseCall_AddDocument, *nodev1.KnowledgeBaseCall_AddDocuments, *nodev1.KnowledgeBaseCall_UpdateDocument,
		*nodev1.KnowledgeBaseCall_DeleteDocument, *nodev1.KnowledgeBaseCall_BatchChange, *nodev1.KnowledgeBaseCall_BatchDelete, *nodev1.KnowledgeBaseCall_ReprocessDocument,
		*nodev1.KnowledgeBaseCall_CommitDraft, *nodev1.KnowledgeBaseCall_Restore:
		return !m.GetHeader().GetInternal() && !m.GetTrial()
	}
	return false
}

// noteUse notes a use. While the disk is full nothing is written for it.
func (g *kbGrain) noteUse(m *nodev1.KnowledgeBaseCall) {
	if g.kb.Idle() == 0 || !isUse(m) || !g.CanDecide() || g.kb.Phase() != kb.PhaseActive {
		return
	}
	now := g.cfg.Now()
	if end := g.kb.IdleUntil(g.used); !end.After(now) {
		return // it is over
	}
	noted := g.kb.UseNoted(now)
	if !noted.After(g.used) {
		return
	}
	g.used = noted
	if g.cfg.Full() {
		return
	}
	if w, err := g.EnqueueCounters([]journal.Counter{{Name: usedCounter, Value: noted.UnixMicro()}}); err == nil {
		g.noting = true
		w.Done = func(error) { g.noting = false }
		g.Flush()
	}
}

// whenNoted goes on when the last use is stored, so that none is answered that a crash could
// take away. Searches, which wait for no commit otherwise, need it once an hour.
func (g *kbGrain) whenNoted(c grain.Call, then func()) {
	if !g.noting {
		then()
		return
	}
	g.AfterCommitted(grain.OrReply(c, then))
}

// endIdle deletes the knowledge base if nobody used it for its time.
func (g *kbGrain) endIdle(now time.Time) bool {
	events := g.kb.EndIdle(g.used, now)
	if len(events) == 0 {
		return false
	}
	g.Log().Info("the knowledge base was not used for its time and is deleted")
	then := g.unregister(g.kb.UID())
	g.record(events, func(err error) {
		if err == nil {
			then(func() {})
		}
	})
	return true
}

// lastUse is when the knowledge base was used last. What is noted may be ahead of it.
func (g *kbGrain) lastUse() time.Time {
	if now := g.cfg.Now(); g.used.After(now) {
		return now
	}
	return g.kb.LastUse(g.used)
}
