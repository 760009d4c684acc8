package drafts

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"sync"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
)

// Reader parses the sources of drafts as runs parse documents: with the same parser, and with a permit and
// a slot of the tenant. Its work may outlive its call. The results are saved with the draft for the next
// call.
type Reader struct {
	Session
	job       ingest.Job // template for parsing and forecasting
	newPermit func(lost func()) *sched.Permit
	overrides settings.ChunkingConfig // chunking settings of the call
	resolve   func(settings.Config) settings.Effective
	maxRuns   int // sources read at a time

	maxDescriptions int           // for estimates only: a draft never calls the LLM
	vision          ingest.Vision // likewise

	judge   func(context.Context, []*kb.DraftSource) (*DryRun, error)
	started sync.WaitGroup
}

// reading is the parsing of one source. Concurrent calls share it.
type reading struct {
	done   chan struct{}
	source *kb.DraftSource  // with its Reading set
	parsed *pipeline.Parsed // nil if the source is unreadable
	err    error            // a failure that is not the source's fault
}

// ReaderOptions is what a [Reader] needs of its knowledge base.
type ReaderOptions struct {
	Model     *models.Model
	PermitKey sched.PermitKey
	MaxRuns   int                     // sources read at a time
	MaxSlots  int                     // the tenant's concurrency limit
	Chunking  settings.ChunkingConfig // settings to try
	// Resolve applies the configuration layers below those of a call.
	Resolve func(settings.Config) settings.Effective
	// Judge asks the knowledge base what committing these sources would do.
	Judge func(ctx context.Context, sources []*kb.DraftSource) (*DryRun, error)

	MaxDescriptions int // as in [ingest.Job]
	Vision          ingest.Vision
	OnlyScans       bool
}

// NewReader returns a reader for one call. Call [Reader.Finish] after the reply.
func (m Session) NewReader(o ReaderOptions) *Reader {
	return &Reader{
		Session:   m,
		overrides: o.Chunking,
		resolve:   o.Resolve,
		maxRuns:   o.MaxRuns,
		judge:     o.Judge,

		maxDescriptions: o.MaxDescriptions,
		vision:          o.Vision,

		job: ingest.Job{
			Pipeline:  m.cfg.Pipeline,
			Model:     o.Model,
			Scope:     m.scope,
			KB:        m.id.ID,
			MaxSlots:  o.MaxSlots,
			OnlyScans: o.OnlyScans,
			Report:    func(any) {},

			CountsHardPages: true,
		},
		newPermit: func(lost func()) *sched.Permit {
			return m.cfg.Permits.NewPermit(o.PermitKey, m.id.ID, kb.PendingKeywordIndex, o.MaxRuns, lost)
		},
	}
}

// Finish waits for the readings that outlived the reply, and saves their results.
func (r *Reader) Finish() {
	r.started.Wait()
	r.saveAllReadings()
}

// OverrideChunking returns own with the fields that are set in overrides replaced. own may be nil.
func OverrideChunking(own *settings.ChunkingConfig, overrides settings.ChunkingConfig) settings.ChunkingConfig {
	if own == nil {
		return overrides
	}
	out := *own
	out.TargetWords = cmp.Or(overrides.TargetWords, own.TargetWords)
	out.MaxWords = cmp.Or(overrides.MaxWords, own.MaxWords)
	out.OverlapSentences = cmp.Or(overrides.OverlapSentences, own.OverlapSentences)
	return out
}

// chunkOptions resolves and validates the chunking settings of a source, which those of the call override.
func (r *Reader) chunkOptions(s *kb.DraftSource) (chunk.Options, error) {
	eff := r.resolve(settings.Config{Chunking: OverrideChunking(s.Chunking, r.overrides)})
	return ingest.ChunkOptions(eff), kb.ConfigError(eff.Violations())
}

// startReading starts reading a source, or joins a reading that is in progress.
func (r *Reader) startReading(draft string, s *kb.DraftSource) *reading {
	key := draft + "/" + s.ID + "/" + cmp.Or(s.Source.Blob, s.Source.URL)
	r.mu.Lock()
	defer r.mu.Unlock()
	if existing := r.readings[key]; existing != nil {
		return existing
	}
	x := &reading{done: make(chan struct{})}
	r.readings[key] = x
	r.started.Go(func() {
		x.source, x.err = grain.Guard(r.cfg.Logger, "draft", func() (source *kb.DraftSource, err error) {
			source, x.parsed, err = r.read(draft, s)
			return source, err
		})
		r.mu.Lock()
		delete(r.readings, key)
		r.mu.Unlock()
		close(x.done)
	})
	return x
}

// read returns a source with its parsed text, from the stored copy or else from the parser.
func (r *Reader) read(draft string, s *kb.DraftSource) (*kb.DraftSource, *pipeline.Parsed, error) {
	if known := s.Reading; known != nil {
		if known.Error != nil && !known.Error.Retryable {
			return s, nil, nil
		}
		if parsed, err := r.loadParsed(s); err == nil {
			return s, parsed, nil
		}
	}
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	permit := r.newPermit(cancel)
	if err := permit.Acquire(ctx); err != nil {
		return nil, nil, err
	}
	defer permit.Release()
	after := *s
	after.Reading = &kb.ParseResult{}
	parsed, err := r.parse(ctx, &after)
	if ctx.Err() != nil {
		return nil, nil, ctx.Err()
	}
	if errors.Is(err, storeapi.ErrBucketUnavailable) { // not a result to remember
		return nil, nil, err
	}
	if err != nil {
		e := ingest.DocumentError(err)
		after.Reading.Error = &e
	} else {
		after.Reading.Content, after.Reading.Text = ingest.ContentOf(parsed), int64(len(parsed.Text))
		after.Reading.Blob = r.storeParsed(ctx, parsed)
	}
	return &after, parsed, r.recordReading(draft, s, &after)
}

// parse fetches the source if it is a URL that was not fetched yet, then parses it and records the cost.
func (r *Reader) parse(ctx context.Context, s *kb.DraftSource) (*pipeline.Parsed, error) {
	if s.Source.Blob == "" {
		if err := r.fetch(ctx, s); err != nil {
			return nil, err
		}
	}
	opt, err := r.chunkOptions(s)
	if err != nil {
		return nil, err
	}
	j := r.job
	j.Doc, j.Options = &kb.Document{Name: s.Name, MediaType: s.MediaType}, opt
	parsed, chunks, cost, err := j.MeasureParse(ctx, s.Source)
	s.Reading.Took = cost
	if err == nil {
		r.cacheChunks(s, opt, chunks, parsed)
	}
	return parsed, err
}

// fetch downloads a source's URL into a blob. The commit gives that blob to the document.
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
	s.Source = kb.Source{
		Blob:         info.ID,
		Size:         info.Size,
		SHA256:       info.SHA256,
		URL:          s.Source.URL,
		MediaType:    got.MediaType,
		ETag:         got.ETag,
		LastModified: got.LastModified,
		FinalURL:     r.cfg.Pipeline.FinalURL(s.Source.URL, got),
	}
	s.MediaType, s.Name = cmp.Or(s.MediaType, got.MediaType), cmp.Or(s.Name, got.FileName)
	return nil
}

// storeParsed stores a parsed source in a blob that belongs to the draft. It returns "" if that fails, and
// the source is then parsed again when it is needed.
func (r *Reader) storeParsed(ctx context.Context, parsed *pipeline.Parsed) (blob string) {
	w, err := r.cfg.Blobs.CreateBlob(ctx, r.scope.Tenant)
	if err == nil {
		defer w.Abort()
		if err = gob.NewEncoder(w).Encode(parsed); err == nil {
			info, failed := w.Commit(ctx)
			blob, err = info.ID, failed
		}
	}
	if err != nil {
		r.cfg.Logger.Warn("failed to store the parsed text of a draft source", "grain", r.id.String(), "error", err)
		return ""
	}
	return blob
}

// loadParsed reads what storeParsed stored.
func (r *Reader) loadParsed(s *kb.DraftSource) (*pipeline.Parsed, error) {
	if s.Reading.Blob == "" {
		return nil, errors.New("no parsed text is stored")
	}
	body, info, err := r.cfg.Blobs.OpenBlob(r.ctx, r.scope.Tenant, s.Reading.Blob)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }() // closing a reader loses nothing
	var buf bytes.Buffer
	buf.Grow(int(info.Size) + bytes.MinRead)
	if _, err := buf.ReadFrom(body); err != nil {
		return nil, err
	}
	parsed := new(pipeline.Parsed)
	if err := gob.NewDecoder(&buf).Decode(parsed); err != nil {
		return nil, fmt.Errorf("decode parsed draft source: %w", err)
	}
	return parsed, nil
}

// saveInterval is how often results are saved while more sources are being read.
const saveInterval = time.Second

// recordReading records the result of a reading in the draft. If the source was removed or replaced
// meanwhile, the new blobs become garbage.
func (r *Reader) recordReading(draft string, before, after *kb.DraftSource) error {
	unlock, err := r.lock(r.ctx)
	if err != nil {
		return err
	}
	defer unlock()
	d, err := r.find(r.ctx, draft)
	switch {
	case apierror.Is(err, apierror.ReasonDraftNotFound):
		return err
	case err != nil:
		return nil // the store is unavailable, but the caller can still use the result
	case !d.ReplaceSource(before, after):
		orphan := *after
		if before.Source.Blob != "" {
			orphan.Source.Blob = "" // the call that removed the source has handled this blob
		}
		r.markGarbage(&orphan)
		return nil
	}
	since, isDirty := r.dirty[draft]
	if at := time.Now(); !isDirty {
		r.dirty[draft] = at
	} else if at.Sub(since) > saveInterval {
		r.saveReadings(d)
	}
	return nil
}

// saveReadings saves a draft's readings. The caller holds the write lock. Unsaved sources are read again
// later.
func (r *Reader) saveReadings(d *kb.Draft) {
	delete(r.dirty, d.ID)
	if err := r.store.save(r.ctx, d); err != nil && r.ctx.Err() == nil {
		r.cfg.Logger.Warn("failed to save the parse results of a draft", "grain", r.id.String(), "error", err)
	}
}

// saveAllReadings saves every draft that has unsaved readings.
func (r *Reader) saveAllReadings() {
	unlock, err := r.lock(r.ctx)
	if err != nil {
		return
	}
	defer unlock()
	for id := range r.dirty {
		if d := r.open[id]; d != nil {
			r.saveReadings(d)
		}
	}
	clear(r.dirty)
}
