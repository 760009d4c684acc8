package drafts

import (
	"context"
	"errors"
	"sync"
	"time"

	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// estimated is what is known of the sources of a draft. Those that are still being read
// have no cut and no error.
type estimated struct {
	draft   string
	mu      sync.Mutex
	sources []*kb.DraftSource
	cuts    []*cut
	todo    []*toDo // nil: nothing, or not known
	err     error   // why something cannot be known
}

// Estimate tells what committing a draft would come to. What is not read in time is read
// on behind the answer.
func (r *Reader) Estimate(ctx context.Context, q *granaryv1.EstimateDraftRequest) (*nodev1.KnowledgeBaseReply, error) {
	id := ID(q.GetName())
	give, err := r.take(ctx)
	if err != nil {
		return nil, err
	}
	d, err := r.find(ctx, id)
	give()
	if err != nil {
		return nil, err
	}
	e := &estimated{draft: id, sources: append([]*kb.DraftSource(nil), d.Sources...), cuts: make([]*cut, len(d.Sources)), todo: make([]*toDo, len(d.Sources))}
	enough := time.NewTimer(patience(ctx))
	defer enough.Stop()
	select {
	case <-r.cutAll(id, e):
	case <-enough.C:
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
	out := r.sum(id, e, j)
	if err := r.askRoom(ctx, j, out); err != nil {
		return nil, err
	}
	r.time(ctx, e, j, out)
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_DraftEstimate{DraftEstimate: out}}, nil
}

// cutAll reads and cuts all sources, some at a time. The channel is closed when that is done.
func (r *Reader) cutAll(draft string, e *estimated) <-chan struct{} {
	all := make(chan struct{})
	todo := make(chan int, len(e.sources))
	for i := range e.sources {
		todo <- i
	}
	close(todo)
	sources := e.sources
	var workers sync.WaitGroup
	for range min(r.most, len(sources)) {
		workers.Go(func() {
			for i := range todo {
				if r.ctx.Err() != nil {
					return
				}
				s, c, err := r.cut(draft, sources[i])
				e.mu.Lock()
				if err != nil {
					e.err = err
				} else {
					e.sources[i], e.cuts[i] = s, c
				}
				e.mu.Unlock()
			}
		})
	}
	r.started.Go(func() {
		workers.Wait()
		close(all)
	})
	return all
}

// cut gives what is embedded of a source; nil when it cannot be read.
func (r *Reader) cut(draft string, s *kb.DraftSource) (*kb.DraftSource, *cut, error) {
	opt, err := r.options(s)
	if err != nil {
		return s, nil, err
	}
	if c := r.knownCut(s, opt); c != nil && s.Reading != nil {
		return s, c, nil
	}
	x := r.begin(draft, s)
	<-x.done
	if x.err != nil {
		return s, nil, x.err
	}
	if x.parsed == nil {
		return x.source, nil, nil
	}
	_, err = r.split(r.ctx, x.source, x.parsed, opt)
	return x.source, r.knownCut(x.source, opt), err
}

// Judgement is what the rules say of a draft.
type Judgement struct {
	Effects []granaryv1.DraftEffect
	Live    []string // attempts of the documents that would change
	Grows   int64    // bytes
	Refusal *kb.Error
	Limits  kb.Limits
}

// sum counts what all sources come to together. A text that several have is embedded once.
func (r *Reader) sum(draft string, e *estimated, j *Judgement) *granaryv1.EstimateDraftResponse {
	out := &granaryv1.EstimateDraftResponse{StorageBytes: j.Grows}
	seen := make(map[uint64]bool)
	for i, s := range e.sources {
		p, c := r.sourceProto(draft, s), e.cuts[i]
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
			r.seeLive(j.Live[i], seen)
		default:
			out.NewCount++
		}
		p.ChunkCount = int32(c.chunks)
		out.ChunkCount += int64(c.chunks)
		fresh := c.fresh(seen)
		out.WordCount += fresh.words
		out.VectorOperations += int64(fresh.batches)
		e.todo[i] = &toDo{chunks: c.chunks, pieces: fresh.tokens, batches: int64(fresh.batches)}
	}
	return out
}

// seeLive notes the texts of a document that are embedded already.
func (r *Reader) seeLive(attempt string, seen map[uint64]bool) {
	if attempt == "" {
		return
	}
	rows, err := storeio.ReadChunks(r.ctx, r.cfg.Chunks, r.scope, attempt)
	if err != nil {
		return // it is an estimate
	}
	for _, row := range rows {
		seen[pieceHash(row.Hash)] = true
	}
}

// fresh is what is to be embedded of a cut.
type fresh struct {
	words, tokens int64
	batches       int
}

// fresh leaves out what was seen, and notes the rest.
func (c *cut) fresh(seen map[uint64]bool) (f fresh) {
	if c.pieces == nil {
		return fresh{c.words, c.tokens, (c.chunks + ingest.EmbedBatch - 1) / ingest.EmbedBatch}
	}
	for from := 0; from < len(c.pieces); from += ingest.EmbedBatch {
		some := false
		for _, p := range c.pieces[from:min(from+ingest.EmbedBatch, len(c.pieces))] {
			if !seen[p.hash] {
				seen[p.hash], some = true, true
				f.words, f.tokens = f.words+int64(p.words), f.tokens+int64(p.tokens)
			}
		}
		if some {
			f.batches++
		}
	}
	return f
}

// askRoom has the tenant say whether it has room for what the draft adds.
func (r *Reader) askRoom(ctx context.Context, j *Judgement, out *granaryv1.EstimateDraftResponse) error {
	if j.Refusal == nil && j.Grows > 0 {
		_, refusal, err := r.cfg.AskTenant(ctx, r.id.Tenant, &nodev1.TenantCall{
			Operation: &nodev1.TenantCall_CheckStorage{CheckStorage: &nodev1.CheckStorage{Bytes: j.Grows}}})
		if err != nil {
			return err
		}
		j.Refusal, _ = errors.AsType[*kb.Error](refusal)
	}
	if j.Refusal != nil {
		out.Refused, out.RefusalReason, out.RefusalMessage = true, j.Refusal.Reason, j.Refusal.Message
	}
	return nil
}
