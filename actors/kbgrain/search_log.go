package kbgrain

import (
	"context"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/quality/searchlog"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// handOffSearches is how long the next owner is kept waiting for the last minute's counts.
const handOffSearches = time.Second

// searchLog gives the recorder of this knowledge base, whose creation must be committed.
func (g *kbGrain) searchLog() *searchlog.Recorder {
	w := g.ensureWork()
	if w.searches == nil {
		fence := g.Fence()
		w.searches = searchlog.New(searchlog.Config{Shelf: g.cfg.Shelf, Scope: g.scope(), Now: g.cfg.Now,
			MayWrite: func(ctx context.Context) error { return g.cfg.mayLogSearches(ctx, fence) },
			Due:      func() { g.Tell(&backgroundMsg{of: w, done: g.searchesDue}) }})
	}
	return w.searches
}

// searchLogFor gives where a search is noted; nil for a test, and for what does not serve.
func (g *kbGrain) searchLogFor(c grain.Call) *searchlog.Recorder {
	m, _ := c.Request().(*nodev1.KnowledgeBaseCall)
	if r := m.GetSearch(); m.GetTrial() || r.GetTrial() || r.GetAsOfRevision() != 0 || r.GetGeneration() != 0 {
		return nil
	}
	return g.searchLog()
}

func (d *Config) mayLogSearches(ctx context.Context, fence journal.Fence) error {
	switch {
	case !d.Upgraded():
		return kb.UpgradeUnfinished() // the release before would not erase the log
	case d.Full():
		return kb.StoreFullError()
	case d.SingleNode:
		return nil
	}
	return d.Store.Verify(ctx, fence)
}

func (g *kbGrain) searchesDue() { g.saveSearches(grain.CommitTimeout, func() {}) }

// saveSearches stores what was noted of searches, and goes on also if that fails: counts are
// no reason to stay.
func (g *kbGrain) saveSearches(timeout time.Duration, then func()) {
	w := g.work
	if w == nil || w.searches == nil || !w.searches.Unsaved() {
		then()
		return
	}
	searches := w.searches
	g.inBackground(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return searches.Save(ctx)
	}, func(err error) {
		if err != nil && !kb.Is(err, kb.ReasonUpgradeUnfinished) && !kb.Is(err, kb.ReasonStoreFull) {
			g.Log().Warn("counts of searches not saved", "error", err)
		}
		then()
	})
}

// saveForRest stores what an idle knowledge base has in memory only.
func (g *kbGrain) saveForRest(then func()) {
	g.saveSearches(grain.CommitTimeout, func() { g.saveIndex(indexSaveTimeout, then) })
}

// endSearchLog takes the recorder from a deleted knowledge base, for who erases it.
func (g *kbGrain) endSearchLog() *searchlog.Recorder {
	searches := g.searchLog()
	searches.Close()
	g.work.searches = nil
	return searches
}

func (g *kbGrain) listUnanswered(c grain.Call) {
	searches := g.searchLog()
	g.readAside(c, func(ctx context.Context, _ journal.Scope) (*nodev1.KnowledgeBaseReply, error) {
		l, err := searches.Read(ctx)
		out := &granaryv1.ListUnansweredQuestionsResponse{}
		for _, q := range l.Unanswered() {
			out.Questions = append(out.Questions, &granaryv1.UnansweredQuestion{Query: q.Query, Searches: q.Searches, Reports: q.Reports, LastTime: wire.Timestamp(q.Last)})
		}
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Unanswered{Unanswered: out}}, err
	})
}

func (g *kbGrain) deleteUnanswered(c grain.Call, queries []string) {
	searches := g.searchLog()
	g.readAside(c, func(ctx context.Context, _ journal.Scope) (*nodev1.KnowledgeBaseReply, error) {
		err := searches.Save(ctx, queries...)
		if kb.Is(err, kb.ReasonUpgradeUnfinished) || kb.Is(err, kb.ReasonStoreFull) {
			return wire.ErrorReply(err), nil
		}
		return wire.DoneReply(), err
	})
}
