package actors

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// reader reads sources of drafts as runs read documents: by the same parser, with a place
// and a slot of their tenant. It outlives the call that it is for: what it reads is kept
// with the draft, and the next call finds it.
type reader struct {
	*desk
	job     job // what runs share
	place   func(lost func()) *place
	tried   kb.ChunkingConfig // settings of the call
	settled func(kb.Config) kb.Effective
	most    int // sources read at a time

	started sync.WaitGroup
}

// reading is a source that is being read, for all who wait for it.
type reading struct {
	done   chan struct{}
	source *kb.DraftSource  // with what came of it
	parsed *pipeline.Parsed // nil when it cannot be read
	err    error            // why that is not known
}

// newReader takes what runs have now, and settings to try.
func (g *kbGrain) newReader(c *granaryv1.ChunkingConfig) (*reader, error) {
	tried, err := g.chunkingOverride(c)
	if err != nil {
		return nil, err
	}
	r := &reader{desk: g.openDesk(), settled: g.settled(), most: g.mostRuns(), job: job{deps: g.deps.of(g.kb), scope: g.scope(), kbID: g.id.ID,
		slots: int(g.work.settings.limits.ConcurrentProcessing), report: func(any) {}}}
	if tried != nil {
		r.tried = *tried
	}
	key := g.placeKey()
	r.place = func(lost func()) *place {
		return &place{of: r.deps.places, key: key, kb: r.id.ID, most: r.most, need: kb.NeedWords, lost: lost}
	}
	return r, nil
}

// rest waits for what was begun and is not needed for the answer any more, and keeps it.
func (r *reader) rest() {
	r.started.Wait()
	r.keepReadings()
}

// chunking is how a source is cut: by the settings that are tried, else by its own, else by
// those of the knowledge base.
func (r *reader) chunking(s *kb.DraftSource) kb.ChunkingConfig {
	return tryChunking(s.Chunking, r.tried)
}

func tryChunking(own *kb.ChunkingConfig, tried kb.ChunkingConfig) kb.ChunkingConfig {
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
func (r *reader) options(s *kb.DraftSource) (chunk.Options, error) {
	eff := r.settled(kb.Config{Chunking: r.chunking(s)})
	return optionsOf(eff), eff.ValidateEffective()
}

// begin has a source read, unless somebody has it read already.
func (r *reader) begin(draft string, s *kb.DraftSource) *reading {
	key := draft + "/" + s.ID + "/" + firstOf(s.Source.Blob, s.Source.URL)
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
				r.deps.Logger.Error("reading a source of a draft crashed", "reason", p, "stack", string(debug.Stack()))
				x.err = internalError()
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
func (r *reader) read(draft string, s *kb.DraftSource) (*kb.DraftSource, *pipeline.Parsed, error) {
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
	if err := place.enter(ctx); err != nil {
		return nil, nil, err
	}
	defer place.release()
	now := *s
	now.Reading = &kb.Reading{}
	parsed, err := r.parse(ctx, &now)
	if ctx.Err() != nil {
		return nil, nil, ctx.Err()
	}
	if err != nil {
		e := documentError(err)
		now.Reading.Error = &e
	} else {
		now.Reading.Content, now.Reading.Text = contentOf(parsed), int64(len(parsed.Text))
		now.Reading.Blob = r.keep(ctx, parsed)
	}
	return &now, parsed, r.learn(draft, s, &now)
}

// readAgain is how long the first file of its kind may take to be read a second time. Of longer
// ones, what the parser loads is a small part; that of PDFs takes some 4 s where it was never used.
const readAgain = 20 * time.Second

// parse fetches a page that was not, and then does what a run does with a source.
func (r *reader) parse(ctx context.Context, s *kb.DraftSource) (*pipeline.Parsed, error) {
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
	j.doc, j.options = &kb.Document{Name: s.Name, MediaType: s.MediaType}, opt
	release, err := j.deps.Slots.Acquire(ctx, j.scope.Tenant, j.kbID, j.slots, Work{Stage: StageParse, Bytes: s.Source.Size})
	if err != nil {
		return nil, err
	}
	defer release()
	w := stopwatch{of: &j.deps.paces.work}
	w.start()
	defer w.stop()
	parsed, chunks, err := j.read(ctx, s.Source)
	took := w.next()
	if err == nil && !j.deps.paces.loaded(parsed.MediaType) && took.wall < readAgain {
		// What the parser had to load may have taken longer than the file does. Its document will find
		// it there.
		_, _, _ = j.read(ctx, s.Source) // for the time only
		took = w.next()
	}
	s.Reading.Took = took.cost(j.deps.atATime())
	if err == nil {
		r.noteChunks(s, opt, chunks, contentOf(parsed).Title)
	}
	return parsed, err
}

// fetch stores what the URL of a source delivers. It is what the document will have.
func (r *reader) fetch(ctx context.Context, s *kb.DraftSource) error {
	w, err := r.deps.Blobs.CreateBlob(ctx, r.scope.Tenant)
	if err != nil {
		return err
	}
	defer w.Abort()
	got, err := r.deps.Fetcher.Fetch(ctx, kb.Source{URL: s.Source.URL}, w)
	if err != nil {
		return err
	}
	info, err := w.Commit(ctx)
	if err != nil {
		return err
	}
	s.Source = kb.Source{Blob: info.ID, Size: info.Size, SHA256: info.SHA256, URL: s.Source.URL,
		MediaType: got.MediaType, ETag: got.ETag, LastModified: got.LastModified}
	s.MediaType, s.Name = firstOf(s.MediaType, got.MediaType), firstOf(s.Name, got.FileName)
	return nil
}

// keep stores the text of a source with its structure, as a blob that goes with the draft;
// "" when the store does not take it: then it is parsed again when it is next asked for.
func (r *reader) keep(ctx context.Context, parsed *pipeline.Parsed) (blob string) {
	w, err := r.deps.Blobs.CreateBlob(ctx, r.scope.Tenant)
	if err == nil {
		defer w.Abort()
		if err = gob.NewEncoder(w).Encode(parsed); err == nil {
			info, failed := w.Commit(ctx)
			blob, err = info.ID, failed
		}
	}
	if err != nil {
		r.deps.Logger.Warn("the text of a draft's source is not kept", "grain", r.id.String(), "error", err)
		return ""
	}
	return blob
}

// kept reads what keep has stored.
func (r *reader) kept(s *kb.DraftSource) (*pipeline.Parsed, error) {
	if s.Reading.Blob == "" {
		return nil, errors.New("actors: nothing is kept")
	}
	body, info, err := r.deps.Blobs.OpenBlob(r.ctx, r.scope.Tenant, s.Reading.Blob)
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
func (r *reader) learn(draft string, was, now *kb.DraftSource) error {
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
func (r *reader) saveReadings(d *kb.Draft) {
	delete(r.dirty, d.ID)
	if err := r.store.save(r.ctx, d); err != nil && r.ctx.Err() == nil {
		r.deps.Logger.Warn("what was read for a draft is not saved", "grain", r.id.String(), "error", err)
	}
}

// keepReadings saves all there are.
func (r *reader) keepReadings() {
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
