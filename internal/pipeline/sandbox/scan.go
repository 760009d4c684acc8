package sandbox

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/parse/core"
)

const (
	// A job that finds no free turn may still begin pictures for spareTime, and each may take spareCallTime. So a
	// receipt or a report with a chart needs no turn. If others wait for its worker, it stops after sparePictures.
	spareTime     = 20 * time.Second
	spareCallTime = 15 * time.Second
	sparePictures = 2

	// A turn lasts for minTurn, and for turnPerReplay times as long as the job took to get back to where it was
	// suspended. That bounds the share of the work that is repeated.
	minTurn       = 20 * time.Second
	turnPerReplay = 4
)

// errSuspended ends an attempt of a job that must wait for a turn.
var errSuspended = errors.New("the scan is suspended")

// scan runs the OCR of one job, and decides before each picture whether the job may go on.
//
// A parser's state cannot be saved. So a suspended job loses its process, and with it its memory. Its next attempt
// replays the file: it draws the same pictures, whose text is known, until it reaches a new one.
type scan struct {
	claim     *claim           // nil if the job takes no turns
	engine    parse.Recognizer // nil if there are only stored results
	isService bool
	programs  chan struct{} // see Pool.programs
	timeLimit time.Duration

	done     transcripts // of this attempt and earlier ones
	results  ocrResults
	spent    time.Duration // by the engine, outside of replays
	furthest int           // the most pictures that an attempt has got through

	// Of the current attempt:
	began       time.Time
	caughtUp    time.Time // when it reached its first new picture
	position    int       // the pictures that it has got through
	interrupted bool      // by a failure that is retried
}

func (p *Pool) newScan(r Request, c *claim) *scan {
	return &scan{
		claim:     c,
		engine:    r.OCR,
		isService: r.OCRIsService,
		programs:  p.programs,
		timeLimit: p.cfg.OCRTime,
		spent:     r.Scan.Known.OCRTime,
		results:   ocrResults{stored: r.StoredOCR},
	}
}

func (s *scan) beginAttempt() {
	s.began, s.caughtUp = time.Now(), time.Time{}
	s.position, s.interrupted = 0, false
}

func (s *scan) isReplaying() bool { return s.position < s.furthest }

// Recognize implements parse.Recognizer.
func (s *scan) Recognize(ctx context.Context, p parse.Picture) (pages []parse.Recognized, err error) {
	if s.caughtUp.IsZero() && !s.isReplaying() {
		s.caughtUp = time.Now()
	}

	switch {
	case s.claim == nil:
		pages, err = s.read(ctx, p)
	case s.claim.tryTurn():
		pages, err = s.readInTurn(ctx, p)
	default:
		pages, err = s.readOutOfTurn(ctx, p)
	}

	if !errors.Is(err, errSuspended) {
		s.position++
		s.furthest = max(s.furthest, s.position)
	}
	return pages, err
}

func (s *scan) readInTurn(ctx context.Context, p parse.Picture) (pages []parse.Recognized, err error) {
	if s.hasHadItsTurn() && s.claim.offerTurn() {
		return nil, errSuspended
	}

	// A local engine needs the processing slot, but lets those go first who have used less.
	if !s.isService {
		if err := s.claim.yield(func() error { return nil }); err != nil {
			return nil, err
		}
		return s.read(ctx, p)
	}

	// The parser goes on after an unreadable picture, so the slot is taken back after an error too.
	if lost := s.claim.yield(func() error { pages, err = s.read(ctx, p); return nil }); lost != nil {
		return nil, lost
	}
	return pages, err
}

func (s *scan) hasHadItsTurn() bool {
	return !s.isReplaying() && time.Since(s.caughtUp) >= max(minTurn, turnPerReplay*s.caughtUp.Sub(s.began))
}

func (s *scan) readOutOfTurn(job context.Context, p parse.Picture) ([]parse.Recognized, error) {
	isInTheWay := s.position >= sparePictures && s.claim.limit.isContended()
	if isInTheWay || time.Since(s.caughtUp) >= spareTime || s.claim.tenantHasScans() {
		return nil, errSuspended
	}

	ctx, stop := withTimeLimit(job, spareCallTime)
	defer stop()

	pages, err := s.read(ctx, p)
	if ctx.Err() != nil {
		return nil, errSuspended
	}
	return pages, err
}

// read returns the known text of a picture, or asks the engine.
func (s *scan) read(ctx context.Context, p parse.Picture) ([]parse.Recognized, error) {
	key := sha256.Sum256(p.Data)
	hash := hex.EncodeToString(key[:])
	if pages, ok := s.results.find(hash); ok {
		return pages, nil
	}
	if pages, ok := s.done.pages[key]; ok {
		s.results.add(hash, pages)
		return pages, nil
	}
	if s.engine == nil {
		return nil, parseError(core.ReasonUnsupported, core.NeedsOCR, false, nil)
	}

	if !s.isService {
		if err := s.awaitProgram(ctx); err != nil {
			return nil, err
		}
		defer func() { <-s.programs }()
	}

	// An engine that is interrupted may return the first of several readings, which must not be kept.
	pages, err := s.callEngine(ctx, p)
	if err == nil && ctx.Err() == nil {
		s.done.add(key, pages)
		s.results.add(hash, pages)
	}
	return pages, err
}

// awaitProgram takes a token for a call of a local engine.
func (s *scan) awaitProgram(ctx context.Context) error {
	select {
	case s.programs <- struct{}{}:
		return nil
	default:
	}

	if s.claim != nil {
		defer s.claim.beginWait(ctx, s.claim.isRequest())()
	}
	select {
	case s.programs <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// callEngine enforces the job's time limit. Waits and replays do not count, so that neighbors cost a scan no pages.
func (s *scan) callEngine(job context.Context, p parse.Picture) ([]parse.Recognized, error) {
	if s.spent < s.timeLimit {
		ctx, stop := withTimeLimit(job, s.timeLimit-s.spent)
		pages, err := s.engine.Recognize(ctx, p)
		wasStopped := ctx.Err() != nil

		if took := stop(); !s.isReplaying() {
			s.spent += took
		}
		if err == nil || !wasStopped {
			return pages, err
		}
	}

	message := fmt.Sprintf("OCR exceeded the time limit of %v (ocr.document_time); split the file", s.timeLimit)
	return nil, parseError(parse.OCRTimeUsedUp, message, false, nil)
}
