package drafts

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
)

// Reader reads sources of drafts as runs read documents: by the same parser, with a place
// and a slot of their tenant. It outlives the call that it is for: what it reads is kept
// with the draft, and the next call finds it.
type Reader struct {
	*Manager
	job     ingest.Job // what runs share
	place   func(lost func()) *sched.Permit
	tried   kb.ChunkingConfig // settings of the call
	settled func(kb.Config) kb.Effective
	most    int // sources read at a time

	judge   func(context.Context, []*kb.DraftSource) (*Judgement, error)
	started sync.WaitGroup
}

// reading is a source that is being read, for all who wait for it.
type reading struct {
	done   chan struct{}
	source *kb.DraftSource  // with what came of it
	parsed *pipeline.Parsed // nil when it cannot be read
	err    error            // why that is not known
}

// ReaderOptions is what a [Reader] needs of its knowledge base.
type ReaderOptions struct {
	Model     *models.Model
	PermitKey sched.PermitKey
	MaxRuns   int               // sources read at a time
	MaxSlots  int               // the tenant's concurrency limit
	Chunking  kb.ChunkingConfig // settings to try
	// Resolve applies the configuration layers below those of a call.
	Resolve func(kb.Config) kb.Effective
	// Judge asks the knowledge base what committing these sources would do.
	Judge func(ctx context.Context, sources []*kb.DraftSource) (*Judgement, error)
}

// NewReader returns a reader for one call. Call [Reader.Finish] after the reply.
func (d *Manager) NewReader(o ReaderOptions) *Reader {
	return &Reader{Manager: d, tried: o.Chunking, settled: o.Resolve, most: o.MaxRuns, judge: o.Judge,
		job: ingest.Job{Pipeline: d.cfg.Pipeline, Model: o.Model, Scope: d.scope, KB: d.id.ID, MaxSlots: o.MaxSlots, Report: func(any) {}},
		place: func(lost func()) *sched.Permit {
			return d.cfg.Permits.NewPermit(o.PermitKey, d.id.ID, kb.NeedWords, o.MaxRuns, lost)
		}}
}

// Finish waits for what was begun and is not needed for the answer any more, and keeps it.
func (r *Reader) Finish() {
	r.started.Wait()
	r.keepReadings()
}

// chunking is how a source is cut: by the settings that are tried, else by its own, else by
// those of the knowledge base.
func (r *Reader) chunking(s *kb.DraftSource) kb.ChunkingConfig {
	return OverrideChunking(s.Chunking, r.tried)
}

func OverrideChunking(own *kb.ChunkingConfig, tried kb.ChunkingConfig) kb.ChunkingConfig {
	if own == nil {
		return tried
	}
	out := *own
	for _, f := range []struct{ to, from **int }{{&out.TargetWords, &tried.TargetWords}, {&out.MaxWords, &tried.MaxWords},
		{&out.OverlapSentences, &tried.OverlapSentences}} {
		if *f.from != nil {
			*f.to = *f.from
		}
	}
	return out
}

// options checks the settings of a source and gives them as the cutter wants them.
func (r *Reader) options(s *kb.DraftSource) (chunk.Options, error) {
	eff := r.settled(kb.Config{Chunking: r.chunking(s)})
	return ingest.ChunkOptions(eff), eff.ValidateEffective()
}

// begin has a source read, unless somebody has it read already.
func (r *Reader) begin(draft string, s *kb.DraftSource) *reading {
	key := draft + "/" + s.ID + "/" + cmp.Or(s.Source.Blob, s.Source.URL)
	r.mu.Lock()
	defer r.mu.Unlock()
	if there := r.readings[key]; there != nil {
		return there
	}
	x := &reading{done: make(chan struct{})}
	r.readings[key] = x
	r.started.Go(func() {
		defer func() {
			if p := recover(); p != nil {
				r.cfg.Logger.Error("reading a source of a draft crashed", "reason", p, "stack", string(debug.Stack()))
				x.err = grain.InternalError()
			}
			r.mu.Lock()
			delete(r.readings, key)
			r.mu.Unlock()
			close(x.done)
		}()
		x.source, x.parsed, x.err = r.read(draft, s)
	})
	return x
}

// read gives a source with its text: what is kept of it, or else what the parser makes of it.
func (r *Reader) read(draft string, s *kb.DraftSource) (*kb.DraftSource, *pipeline.Parsed, error) {
	if known := s.Reading; known != nil {
		if known.Error != nil && !known.Error.Retryable {
			return s, nil, nil
		}
		if parsed, err := r.kept(s); err == nil {
			return s, parsed, nil
		}
	}
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	place := r.place(cancel)
	if err := place.Acquire(ctx); err != nil {
		return nil, nil, err
	}
	defer place.Release()
	now := *s
	now.Reading = &kb.Reading{}
	parsed, err := r.parse(ctx, &now)
	if ctx.Err() != nil {
		return nil, nil, ctx.Err()
	}
	if err != nil {
		e := ingest.DocumentError(err)
		now.Reading.Error = &e
	} else {
		now.Reading.Content, now.Reading.Text = ingest.ContentOf(parsed), int64(len(parsed.Text))
		now.Reading.Blob = r.keep(ctx, parsed)
	}
	return &now, parsed, r.learn(draft, s, &now)
}

// readAgain is how long the first file of its kind may take to be read a second time. Of longer
// ones, what the parser loads is a small part; that of PDFs takes some 4 s where it was never used.
const readAgain = 20 * time.Second

// parse fetches a page that was not, and then does what a run does with a source.
func (r *Reader) parse(ctx context.Context, s *kb.DraftSource) (*pipeline.Parsed, error) {
	if s.Source.Blob == "" {
		if err := r.fetch(ctx, s); err != nil {
			return nil, err
		}
	}
	opt, err := r.options(s)
	if err != nil {
		return nil, err
	}
	j := r.job
	j.Doc, j.Options = &kb.Document{Name: s.Name, MediaType: s.MediaType}, opt
	release, err := j.Pipeline.Slots.Acquire(ctx, j.Scope.Tenant, j.KB, j.MaxSlots, sched.Work{Stage: sched.StageParse, Bytes: s.Source.Size})
	if err != nil {
		return nil, err
	}
	defer release()
	w := ingest.Stopwatch{Of: &j.Pipeline.Paces.Work}
	w.Start()
	defer w.Stop()
	parsed, chunks, err := j.ParseAndChunk(ctx, s.Source)
	took := w.Next()
	if err == nil && !j.Pipeline.Paces.Loaded(parsed.MediaType) && took.Wall < readAgain {
		// What the parser had to load may have taken longer than the file does. Its document will find
		// it there.
		_, _, _ = j.ParseAndChunk(ctx, s.Source) // for the time only
		took = w.Next()
	}
	s.Reading.Took = took.Cost(j.Pipeline.AtATime())
	if err == nil {
		r.noteChunks(s, opt, chunks, ingest.ContentOf(parsed).Title)
	}
	return parsed, err
}

// fetch stores what the URL of a source delivers. It is what the document will have.
func (r *Reader) fetch(ctx context.Context, s *kb.DraftSource) error {
	w, err := r.cfg.Blobs.CreateBlob(ctx, r.scope.Tenant)
	if err != nil {
		return err
	}
	defer w.Abort()
	got, err := r.cfg.Pipeline.Fetcher.Fetch(ctx, kb.Source{URL: s.Source.URL}, w)
	if err != nil {
		return err
	}
	info, err := w.Commit(ctx)
	if err != nil {
		return err
	}
	s.Source = kb.Source{Blob: info.ID, Size: info.Size, SHA256: info.SHA256, URL: s.Source.URL,
		MediaType: got.MediaType, ETag: got.ETag, LastModified: got.LastModified}
	s.MediaType, s.Name = cmp.Or(s.MediaType, got.MediaType), cmp.Or(s.Name, got.FileName)
	return nil
}

// keep stores the text of a source with its structure, as a blob that goes with the draft;
// "" when the store does not take it: then it is parsed again when it is next asked for.
func (r *Reader) keep(ctx context.Context, parsed *pipeline.Parsed) (blob string) {
	w, err := r.cfg.Blobs.CreateBlob(ctx, r.scope.Tenant)
	if err == nil {
		defer w.Abort()
		if err = gob.NewEncoder(w).Encode(parsed); err == nil {
			info, failed := w.Commit(ctx)
			blob, err = info.ID, failed
		}
	}
	if err != nil {
		r.cfg.Logger.Warn("the text of a draft's source is not kept", "grain", r.id.String(), "error", err)
		return ""
	}
	return blob
}

// kept reads what keep has stored.
func (r *Reader) kept(s *kb.DraftSource) (*pipeline.Parsed, error) {
	if s.Reading.Blob == "" {
		return nil, errors.New("actors: nothing is kept")
	}
	body, info, err := r.cfg.Blobs.OpenBlob(r.ctx, r.scope.Tenant, s.Reading.Blob)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }() // of a reader: nothing is lost
	var buf bytes.Buffer
	buf.Grow(int(info.Size) + bytes.MinRead)
	if _, err := buf.ReadFrom(body); err != nil {
		return nil, err
	}
	parsed := new(pipeline.Parsed)
	if err := gob.NewDecoder(&buf).Decode(parsed); err != nil {
		return nil, fmt.Errorf("actors: text of a draft's source: %w", err)
	}
	return parsed, nil
}

// saveEvery is how often readings are saved while there are more.
const saveEvery = time.Second

// learn notes in the draft what came of a source.
func (r *Reader) learn(draft string, was, now *kb.DraftSource) error {
	give, err := r.take(r.ctx)
	if err != nil {
		return err
	}
	defer give()
	d, err := r.find(r.ctx, draft)
	switch {
	case kb.Is(err, kb.ReasonDraftNotFound):
		return err
	case err != nil:
		return nil // the shelf is away: who asked gets an answer all the same
	case !d.Learn(was, now):
		made := *now
		if was.Source.Blob != "" {
			made.Source.Blob = "" // who took it out has seen to it
		}
		r.leave(&made)
		return nil
	}
	saved, waits := r.dirty[draft]
	if at := time.Now(); !waits {
		r.dirty[draft] = at
	} else if at.Sub(saved) > saveEvery {
		r.saveReadings(d)
	}
	return nil
}

// saveReadings is for who has the turn. What is not saved is read again some day.
func (r *Reader) saveReadings(d *kb.Draft) {
	delete(r.dirty, d.ID)
	if err := r.store.save(r.ctx, d); err != nil && r.ctx.Err() == nil {
		r.cfg.Logger.Warn("what was read for a draft is not saved", "grain", r.id.String(), "error", err)
	}
}

// keepReadings saves all there are.
func (r *Reader) keepReadings() {
	give, err := r.take(r.ctx)
	if err != nil {
		return
	}
	defer give()
	for id := range r.dirty {
		if d := r.open[id]; d != nil {
			r.saveReadings(d)
		}
	}
	clear(r.dirty)
}
