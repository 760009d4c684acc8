package drafts

import (
	"context"
	"errors"
	"sync"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/vision"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// estimate collects the results for the sources of a draft, by index. A source that is still being read
// has neither a summary nor an error.
type estimate struct {
	draft     string
	mu        sync.Mutex
	sources   []*kb.DraftSource
	summaries []*chunkSummary
	workloads []*ingest.Workload // nil for a source that needs no processing or is not read yet
	err       error              // a failure that prevents the estimate
}

// Estimate predicts the effects, cost and duration of committing a draft. Sources that are not read in
// time are reported as pending, and reading continues after the reply.
func (r *Reader) Estimate(ctx context.Context, q *granaryv1.EstimateDraftRequest) (*nodev1.KnowledgeBaseReply, error) {
	id := ID(q.GetName())
	unlock, err := r.lock(ctx)
	if err != nil {
		return nil, err
	}
	d, err := r.findWhole(ctx, id)
	unlock()
	if err != nil {
		return nil, err
	}
	e := &estimate{
		draft:     id,
		sources:   append([]*kb.DraftSource(nil), d.Sources...),
		summaries: make([]*chunkSummary, len(d.Sources)),
		workloads: make([]*ingest.Workload, len(d.Sources)),
	}
	timeout := time.NewTimer(readTimeout(ctx))
	defer timeout.Stop()
	select {
	case <-r.summarizeAll(id, e):
	case <-timeout.C:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.err != nil {
		return nil, e.err
	}
	j, err := r.judge(ctx, e.sources)
	if err != nil {
		return nil, err
	}
	out := r.total(id, e, j)
	if err := r.checkQuota(ctx, j, out); err != nil {
		return nil, err
	}
	r.estimateTime(ctx, e, j, out)
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_DraftEstimate{DraftEstimate: out}}, nil
}

// summarizeAll reads and chunks all sources, maxRuns at a time. It closes the channel when it is done.
func (r *Reader) summarizeAll(draft string, e *estimate) <-chan struct{} {
	done := make(chan struct{})
	todo := make(chan int, len(e.sources))
	for i := range e.sources {
		todo <- i
	}
	close(todo)
	sources := e.sources
	var workers sync.WaitGroup
	for range min(r.maxRuns, len(sources)) {
		workers.Go(func() {
			for i := range todo {
				if r.ctx.Err() != nil {
					return
				}
				s, c, err := r.summarize(draft, sources[i])
				e.mu.Lock()
				if err != nil {
					e.err = err
				} else {
					e.sources[i], e.summaries[i] = s, c
				}
				e.mu.Unlock()
			}
		})
	}
	r.started.Go(func() {
		workers.Wait()
		close(done)
	})
	return done
}

// summarize reads and chunks a source. The summary is nil if the source is unreadable.
func (r *Reader) summarize(draft string, s *kb.DraftSource) (*kb.DraftSource, *chunkSummary, error) {
	opt, err := r.chunkOptions(s)
	if err != nil {
		return s, nil, err
	}
	if c := r.cachedSummary(s, opt); c != nil && s.Reading != nil {
		return s, c, nil
	}
	x := r.startReading(draft, s)
	<-x.done
	if x.err != nil {
		return s, nil, x.err
	}
	if x.parsed == nil {
		return x.source, nil, nil
	}
	_, err = grain.Guard(r.cfg.Logger, "draft", func() (any, error) { return r.split(r.ctx, x.source, x.parsed, opt) })
	return x.source, r.cachedSummary(x.source, opt), err
}

// DryRun is the result of a dry run of a draft's commit.
type DryRun struct {
	Effects    []granaryv1.DraftEffect
	Live       []string // live attempts of the documents that would change, by source
	AddedBytes int64    // additional storage in bytes
	Refusal    *apierror.Error
	Limits     settings.Limits
}

// total adds up all sources. A chunk that occurs in several sources is embedded, and counted, once.
func (r *Reader) total(draft string, e *estimate, j *DryRun) *granaryv1.EstimateDraftResponse {
	out := &granaryv1.EstimateDraftResponse{StorageBytes: j.AddedBytes}
	seen := make(map[uint64]bool)
	for i, s := range e.sources {
		p, c := r.sourceProto(draft, s), e.summaries[i]
		p.Effect = j.Effects[i]
		out.Sources = append(out.Sources, p)
		switch {
		case j.Effects[i] == granaryv1.DraftEffect_DRAFT_EFFECT_UNCHANGED:
			out.UnchangedCount++
			continue
		case c == nil && (s.Reading == nil || s.Reading.Error == nil):
			out.PendingCount++
			continue
		case c == nil:
			out.FailedCount++
			continue
		case j.Effects[i] == granaryv1.DraftEffect_DRAFT_EFFECT_CHANGED:
			out.ChangedCount++
			r.markEmbedded(j.Live[i], seen)
		default:
			out.NewCount++
		}
		p.ChunkCount = int32(c.chunks)
		out.ChunkCount += int64(c.chunks)
		c.addDescriptions(out, r.maxDescriptions)
		c.addVision(out, r.vision)
		load := c.unembedded(seen)
		if r.job.Model.IsNone() {
			load.tokens, load.batches = 0, 0
		}
		out.WordCount += load.words
		out.VectorOperations += int64(load.batches)
		e.workloads[i] = &ingest.Workload{
			ParseCost: s.Reading.Took,
			Chunks:    c.chunks,
			Tokens:    load.tokens,
			Batches:   int64(load.batches),
		}
	}
	return out
}

// markEmbedded adds the chunks of a live attempt to seen, because their vectors are reused.
func (r *Reader) markEmbedded(attempt string, seen map[uint64]bool) {
	if attempt == "" {
		return
	}
	rows, err := storeio.ReadChunks(r.ctx, r.cfg.Chunks, r.scope, attempt)
	if err != nil {
		return // the estimate is merely too high
	}
	for _, row := range rows {
		seen[shortHash(row.Hash)] = true
	}
}

// addDescriptions adds the cost of describing up to limit of the source's figures to an estimate.
func (c *chunkSummary) addDescriptions(out *granaryv1.EstimateDraftResponse, limit int) {
	for _, tokens := range c.figureTokens[:min(len(c.figureTokens), limit)] {
		out.DescriptionCount++
		out.LlmInputTokens += int64(tokens)
		out.LlmOutputTokens += vision.TypicalDescriptionTokens
	}
}

// addVision adds the cost of having the LLM read the source's pages to an estimate.
func (c *chunkSummary) addVision(out *granaryv1.EstimateDraftResponse, reading ingest.Vision) {
	pages := c.hardPages
	if reading.AllPages {
		pages += c.otherPages
	}
	pages = min(pages, reading.MaxPages)

	out.VisionPageCount += int32(pages)
	out.LlmInputTokens += int64(pages * vision.PageInputTokens())
	out.LlmOutputTokens += int64(pages * vision.TypicalPageTokens)
}

// embeddingLoad is the part of a source that must be embedded.
type embeddingLoad struct {
	words, tokens int64
	batches       int
}

// unembedded counts the chunks that are not in seen, and adds them to it.
func (c *chunkSummary) unembedded(seen map[uint64]bool) (f embeddingLoad) {
	if c.stats == nil {
		return embeddingLoad{c.words, c.tokens, (c.chunks + ingest.EmbedBatch - 1) / ingest.EmbedBatch}
	}
	for from := 0; from < len(c.stats); from += ingest.EmbedBatch {
		embeds := false
		for _, p := range c.stats[from:min(from+ingest.EmbedBatch, len(c.stats))] {
			if !seen[p.hash] {
				seen[p.hash], embeds = true, true
				f.words, f.tokens = f.words+int64(p.words), f.tokens+int64(p.tokens)
			}
		}
		if embeds {
			f.batches++
		}
	}
	return f
}

// checkQuota asks the tenant whether the draft fits into its storage quota, and records any refusal in
// out.
func (r *Reader) checkQuota(ctx context.Context, j *DryRun, out *granaryv1.EstimateDraftResponse) error {
	if j.Refusal == nil && j.AddedBytes > 0 {
		_, refusal, err := r.cfg.AskTenant(ctx, r.id.Tenant, &nodev1.TenantCall{
			Operation: &nodev1.TenantCall_CheckStorage{CheckStorage: &nodev1.CheckStorage{Bytes: j.AddedBytes}}})
		if err != nil {
			return err
		}
		j.Refusal, _ = errors.AsType[*apierror.Error](refusal)
	}
	if j.Refusal != nil {
		out.Refused, out.RefusalReason, out.RefusalMessage = true, j.Refusal.Reason, j.Refusal.Message
	}
	return nil
}
