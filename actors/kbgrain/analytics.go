package kbgrain

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/quality/searchlog"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// hoursShown is for how long searches are told by the hour.
const hoursShown = 48

// getAnalytics tells what the knowledge base has and how it is used. It loads no index.
func (g *kbGrain) getAnalytics(c grain.Call) {
	out, searches := g.countContent(), g.searchLog()
	out.Ratings = g.kb.Ratings()
	ix := g.work.index
	if ix != nil && ix.ready {
		stats, h := ix.idx.View().Stats(), out.GetIndex()
		h.Loaded, h.MemoryBytes, h.Segments, h.DeadChunks = true, stats.Bytes, int32(stats.Segments), int64(stats.DeadChunks)
	}
	g.readAside(c, func(ctx context.Context, _ journal.Scope) (*nodev1.KnowledgeBaseReply, error) {
		l, err := searches.Read(ctx)
		now := g.cfg.Now()
		out.Hours, out.Days = searchCounts(&l, now, time.Hour, hoursShown), searchCounts(&l, now, 24*time.Hour, searchlog.Days)
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Analytics{Analytics: out}}, err
	})
}

func (g *kbGrain) countContent() *granaryv1.GetAnalyticsResponse {
	var states [kb.StateDeleting + 1]granaryv1.StateCount
	health := &granaryv1.IndexHealth{Model: g.servingModel()}
	for d := range g.kb.All {
		s := &states[d.State]
		s.Documents++
		s.SourceBytes += d.Source.Size
		if !retrieval.Searchable(d) {
			if d.State != kb.StateDeleting {
				health.UnsearchableDocuments++
			}
			continue
		}
		chunks := int64(d.Live.Chunks)
		s.Chunks += chunks
		if keyOf(d, health.GetModel()).embedded {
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

// searchCounts gives n steps of time, of which the last has begun.
func searchCounts(l *searchlog.Log, now time.Time, step time.Duration, n int) []*granaryv1.SearchCount {
	out := make([]*granaryv1.SearchCount, n)
	for i := range out {
		start := now.Truncate(step).Add(time.Duration(i+1-n) * step)
		sum := l.Sum(start, step)
		out[i] = &granaryv1.SearchCount{StartTime: wire.Timestamp(start), Searches: sum.Searches, Unanswered: sum.Unanswered}
		if sum.Searches > 0 {
			out[i].MeanLatency = durationpb.New(sum.Took / time.Duration(sum.Searches))
		}
	}
	return out
}
