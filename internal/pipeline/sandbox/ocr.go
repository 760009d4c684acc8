package sandbox

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"time"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
)

// replyFrame is the parent's reply to a picture.
type replyFrame struct {
	Pages []parse.Recognized `json:"pages"`
	Error *errorFrame        `json:"error,omitempty"`
}

// parent is how a worker has pictures recognised.
type parent struct {
	id uint64 // of the job
	r  io.Reader
	w  *bufio.Writer
}

// Recognize implements parse.Recognizer.
func (p parent) Recognize(_ context.Context, picture parse.Picture) ([]parse.Recognized, error) {
	if err := errors.Join(
		writeJSON(p.w, answerFrame{ID: p.id, Pages: picture.Pages}),
		writeFrame(p.w, picture.Data),
		p.w.Flush(),
	); err != nil {
		return nil, err
	}
	raw, err := readFrame(p.r, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	var reply replyFrame
	if err := json.Unmarshal(raw, &reply); err != nil {
		return nil, err
	}
	if reply.Error != nil {
		return nil, reply.Error.toError()
	}
	return reply.Pages, nil
}

// recognition is the parent's side of that, for one attempt.
type recognition struct {
	scan   *scan
	worker *process
	cfg    Config
	pages  int // asked for
	more   grace
}

// drawTime is what a worker gets for each picture that it has drawn.
const drawTime = 10 * time.Second

// reply reads a picture and answers with its text. A failure that may pass ends the job here,
// whatever a parser would make of it.
func (r *recognition) reply(ctx context.Context, pages int) (failed, broken error) {
	data, err := readFrame(r.worker.stdout, int(max(r.cfg.Limits.WholeBytes, parse.DefaultLimits().WholeBytes)))
	if err != nil {
		return nil, err
	}
	if parse.PictureType(data) == "" {
		return nil, fmt.Errorf("%w: no image", errProtocol)
	}
	r.pages += pages

	var reply replyFrame
	resume := r.more.pause(drawTime, r.cfg.OCRTime)
	reply.Pages, err = r.scan.Recognize(ctx, parse.Picture{Data: data, Pages: pages})
	resume()

	switch e, known := errors.AsType[*pipeline.Error](err); {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case known && !e.Retryable:
		r.cfg.Logger.Debug("OCR failed on an image", "err", err)
		reply.Error = toErrorFrame(err)
	case err != nil:
		r.scan.interrupted = true
		return err, err
	}
	return nil, writeJSON(r.worker.stdin, reply)
}

// grace is the time that a job has beyond its limits.
type grace struct {
	mu     sync.Mutex
	work   time.Duration // of the worker
	waited time.Duration
	since  time.Time // while it waits
}

// pause stops the clock until resume is called, and grants time for work, up to most in all.
func (g *grace) pause(work, most time.Duration) (resume func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.work, g.since = min(g.work+work, most), time.Now()
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.waited, g.since = g.waited+time.Since(g.since), time.Time{}
	}
}

func (g *grace) granted() (cpu, wall time.Duration, isWaiting bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	wall = g.work + g.waited
	if !g.since.IsZero() {
		wall += time.Since(g.since)
	}
	return g.work, wall, !g.since.IsZero()
}
