package kbgrain

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/quality/searchlog"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// hourlyBuckets is how many hours of searches the analytics show by the hour.
	hourlyBuckets = 48
	// drainSearchLogTimeout is how long a drain may delay the next owner to save the latest counts.
	drainSearchLogTimeout = time.Second
)

// searchLog owns the recorder that counts searches and unanswered queries.
type searchLog struct {
	part
	current *searchlog.Recorder // nil until needed
}

// recorder returns the recorder. The creation of the knowledge base must be committed.
func (l *searchLog) recorder() *searchlog.Recorder {
	if l.current == nil {
		fence := l.Fence()
		l.current = searchlog.New(searchlog.Config{
			TTLStore: l.cfg.TTLStore,
			Scope:    l.scope(),
			Now:      l.cfg.Now,
			MayWrite: func(ctx context.Context) error { return l.checkWritable(ctx, fence) },
			Due:      func() { l.tasks.post(func() { l.save(grain.CommitTimeout, func() {}) }) },
		})
	}
	return l.current
}

// checkWritable returns why the log may not be stored now, or nil. It runs off the mailbox.
func (l *searchLog) checkWritable(ctx context.Context, fence storeapi.Fence) error {
	switch {
	case !l.cfg.Allows(kb.FeatureSearchAnalytics):
		return kb.UpgradeUnfinished() // the previous release would not erase the log
	case l.cfg.Full():
		return apierror.StoreFullError()
	}
	return l.cfg.VerifyFence(ctx, fence)
}

// save stores the unsaved counts and calls done, even on failure: counts are no reason to keep a grain active.
func (l *searchLog) save(timeout time.Duration, done func()) {
	recorder := l.current
	if recorder == nil || !recorder.Unsaved() {
		done()
		return
	}
	l.tasks.run(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return recorder.Save(ctx)
	}, func(err error) {
		if err != nil && !apierror.Is(err, apierror.ReasonUpgradeUnfinished) &&
			!apierror.Is(err, apierror.ReasonStoreFull) {
			l.Log().Warn("failed to save the search log", "error", err)
		}
		done()
	})
}

// detach closes the recorder of a deleted knowledge base, and returns it for erasure.
func (l *searchLog) detach() *searchlog.Recorder {
	recorder := l.recorder()
	recorder.Close()
	l.current = nil
	return recorder
}

func (l *searchLog) close() {
	if l.current != nil {
		l.current.Close()
	}
}

// getAnalytics reports the content and the use of the knowledge base. It does not load the index.
func (g *kbGrain) getAnalytics(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	var out *granaryv1.GetAnalyticsResponse
	searches := g.ensureWork().searchLog.recorder()
	g.asCaller(m, func() {
		out = g.countContent()
		if out.Ratings = g.kb.Evaluation.Ratings(); !g.kb.Access.IsRestricted() {
			g.work.index.ReportHealth(out.GetIndex())
		}
	})
	g.readAsync(c, func(ctx context.Context, _ storeapi.Scope) (*nodev1.KnowledgeBaseReply, error) {
		l, err := searches.Read(ctx)
		now := g.cfg.Now()
		out.Hours = searchCounts(&l, now, time.Hour, hourlyBuckets)
		out.Days = searchCounts(&l, now, 24*time.Hour, searchlog.Days)
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Analytics{Analytics: out}}, err
	})
}

func (b *base) countContent() *granaryv1.GetAnalyticsResponse {
	var states [kb.StateDeleting + 1]granaryv1.StateCount
	model := b.cfg.Models.Of(b.kb)
	health := &granaryv1.IndexHealth{Model: model.Name()}
	for g := range b.kb.Access.VisibleGroups {
		d := g.Sample
		s := &states[d.State]
		s.Documents += int64(g.Documents)
		s.SourceBytes += g.SourceBytes
		if !retrieval.IsSearchable(d) {
			if d.State != kb.StateDeleting {
				health.UnsearchableDocuments += int64(g.Documents)
			}
			continue
		}
		chunks := g.Chunks
		s.Chunks += chunks
		if model.IsInterim(d) {
			health.InterimChunks += chunks
		}
		if !model.IsNone() && kbindex.HasVectors(d, model) {
			health.EmbeddedChunks += chunks
		} else {
			health.KeywordOnlyChunks += chunks
		}
	}
	out := &granaryv1.GetAnalyticsResponse{Index: health}
	for _, state := range kb.States() {
		if s := &states[state]; s.GetDocuments() > 0 {
			s.State = granaryv1.DocumentState(state)
			out.States = append(out.States, s)
		}
	}
	return out
}

// searchCounts returns n buckets of the given length. The last one contains now.
func searchCounts(l *searchlog.Log, now time.Time, step time.Duration, n int) []*granaryv1.SearchCount {
	out := make([]*granaryv1.SearchCount, n)
	for i := range out {
		start := now.Truncate(step).Add(time.Duration(i+1-n) * step)
		sum := l.Sum(start, step)
		out[i] = &granaryv1.SearchCount{
			StartTime:  wire.Timestamp(start),
			Searches:   sum.Searches,
			Unanswered: sum.Unanswered,
		}
		if sum.Searches > 0 {
			out[i].MeanLatency = durationpb.New(sum.Took / time.Duration(sum.Searches))
		}
	}
	return out
}

func readsSharedQueries(h *nodev1.Header) bool {
	return tenant.AllowsTenant(wire.GrantsOf(h), tenant.RoleAdmin)
}

// readQueries returns the log with the queries that a caller may read.
func readQueries(ctx context.Context, searches *searchlog.Recorder, h *nodev1.Header) (searchlog.Log, error) {
	l, err := searches.Read(ctx)
	if readsSharedQueries(h) {
		l.IncludeShared()
	}
	return l, err
}

func (g *kbGrain) listUnanswered(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	searches := g.ensureWork().searchLog.recorder()
	g.readAsync(c, func(ctx context.Context, _ storeapi.Scope) (*nodev1.KnowledgeBaseReply, error) {
		l, err := readQueries(ctx, searches, m.GetHeader())
		out := &granaryv1.ListUnansweredQuestionsResponse{}
		for _, q := range l.Unanswered() {
			out.Questions = append(out.Questions, unansweredProto(q))
		}
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Unanswered{Unanswered: out}}, err
	})
}

func unansweredProto(q searchlog.Question) *granaryv1.UnansweredQuestion {
	return &granaryv1.UnansweredQuestion{
		Query:    q.Query,
		Searches: q.Searches,
		Reports:  q.Reports,
		LastTime: wire.Timestamp(q.Last),

		PartialAnswers: q.Partial,
		OpenPart:       q.OpenPart,
	}
}

func listFrequent(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	searches := g.ensureWork().searchLog.recorder()
	g.readAsync(c, func(ctx context.Context, _ storeapi.Scope) (*nodev1.KnowledgeBaseReply, error) {
		l, err := readQueries(ctx, searches, m.GetHeader())
		out := &granaryv1.ListFrequentQueriesResponse{}
		for _, q := range l.Frequent() {
			out.Queries = append(out.Queries, &granaryv1.FrequentQuery{
				Query:    q.Query,
				Searches: q.Searches,
				LastTime: wire.Timestamp(q.Last),
			})
		}
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Frequent{Frequent: out}}, err
	})
}

// memberOf returns the subject of the member who calls, or "" for an application or a visitor.
func memberOf(h *nodev1.Header) string {
	if h.GetByMember() {
		return h.GetPrincipal()
	}
	return ""
}

// searchCounter is the [searchlog.Recorder] of an owner, or a replica's way to it.
type searchCounter interface {
	Searched(member, query string, took time.Duration, answered bool)
}

// callLog counts the search of one call.
type callLog struct {
	counter searchCounter
	header  *nodev1.Header
}

// Searched implements [retrieval.SearchLog].
func (l callLog) Searched(query string, took time.Duration, answered bool) {
	if l.header.GetForAnswer() { // its question is left to [recordQuestion]
		query, answered = "", true
	}
	l.counter.Searched(memberOf(l.header), query, took, answered)
}

func recordQuestion(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	r := m.GetRecordQuestion()
	asked := searchlog.Asked{
		Question:   r.GetQuestion(),
		Unanswered: r.GetUnanswered(),
		Shared:     r.GetShared(),
		Member:     memberOf(m.GetHeader()),
	}
	if g.cfg.Allows(kb.FeaturePartialAnswers) {
		asked.PartlyAnswered, asked.OpenPart = r.GetPartlyAnswered(), r.GetOpenPart()
	}

	g.ensureWork().searchLog.recorder().RecordAsked(asked)
	g.reply(c, wire.DoneReply())
}

func recordDeclined(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	g.ensureWork().searchLog.recorder().RecordAsked(searchlog.Asked{Unanswered: m.GetRecordDeclined().GetQuestion()})
	g.reply(c, wire.DoneReply())
}

func (g *kbGrain) deleteUnanswered(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	searches := g.ensureWork().searchLog.recorder()
	g.readAsync(c, func(ctx context.Context, _ storeapi.Scope) (*nodev1.KnowledgeBaseReply, error) {
		err := searches.Save(ctx, m.GetDeleteUnanswered().GetQueries()...)
		if apierror.Is(err, apierror.ReasonUpgradeUnfinished) || apierror.Is(err, apierror.ReasonStoreFull) {
			return wire.ErrorReply(err), nil
		}
		return wire.DoneReply(), err
	})
}
